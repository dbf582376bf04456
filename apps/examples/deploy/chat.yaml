# An ordinary Deployment. PEERS and CLUSTER_KEY make its pods clients of the nodes.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chat
spec:
  replicas: 8
  selector:
    matchLabels: { app: chat }
  template:
    metadata:
      labels: { app: chat }
    spec:
      containers:
        - name: chat
          # It runs ../src/serve-chat.ts.
          image: localhost/chat:1
          env:
            - { name: PEERS, value: store }
            - name: CLUSTER_KEY
              valueFrom: { secretKeyRef: { name: store, key: key } }
            - { name: HOST, value: 0.0.0.0 }
          readinessProbe:
            httpGet: { path: /, port: 8300 }
---
apiVersion: v1
kind: Service
metadata:
  name: chat
spec:
  selector: { app: chat }
  ports: [{ port: 8300 }]
