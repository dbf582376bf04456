# Three plain nodes, which hold the data.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: store
spec:
  replicas: 3
  serviceName: store
  # No node is ready without a majority, so none can wait for the one before it.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: store }
  template:
    metadata:
      labels: { app: store }
    spec:
      securityContext: { runAsUser: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: store }
      containers:
        - name: store
          # Any image with @engram/cluster installed in its working directory. Change it only to upgrade Engram.
          image: localhost/chat:1
          command: [node_modules/.bin/engram-cluster]
          args: [node, --directory, /data/store, --http, '0.0.0.0:9464']
          env:
            - { name: PEERS, value: store }
            - name: CLUSTER_KEY
              valueFrom: { secretKeyRef: { name: store, key: key } }
          readinessProbe:
            httpGet: { path: /readyz, port: 9464 }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 5Gi }
---
# Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: store
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: store }
  ports: [{ port: 7946 }]
---
# The drain of a machine evicts one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: store
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: store }
