# For clients.
apiVersion: v1
kind: Service
metadata:
  name: blobs
spec:
  selector: { app: blobs }
  ports: [{ name: http, port: 8080 }]
---
# Nodes must find each other before they are ready, and while they leave.
apiVersion: v1
kind: Service
metadata:
  name: blobs-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: blobs }
  ports: [{ name: membership, port: 7946 }]
---
# The drain of a machine evicts one pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: blobs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: blobs }
