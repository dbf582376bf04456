# A headless Service: its name resolves to the ready pods of both roles.
apiVersion: v1
kind: Service
metadata:
  name: pages-members
spec:
  clusterIP: None
  selector: { app: pages }
---
apiVersion: v1
kind: Service
metadata:
  name: pages
spec:
  selector: { app: pages, role: gateway }
  ports: [{ port: 8300 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gateway
spec:
  replicas: 3
  selector:
    matchLabels: { app: pages, role: gateway }
  template:
    metadata:
      labels: { app: pages, role: gateway }
    spec:
      containers:
        - name: pages
          image: localhost/pages:1
          env:
            - { name: ROLE, value: gateway }
            - { name: PEERS, value: pages-members }
            - name: NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: CLUSTER_KEY
              valueFrom: { secretKeyRef: { name: pages, key: key } }
          readinessProbe:
            httpGet: { path: /ready, port: 8300 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 3
  selector:
    matchLabels: { app: pages, role: worker }
  template:
    metadata:
      labels: { app: pages, role: worker }
    spec:
      containers:
        - name: pages
          image: localhost/pages:1
          env:
            - { name: ROLE, value: worker }
            - { name: PEERS, value: pages-members }
            - name: NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: CLUSTER_KEY
              valueFrom: { secretKeyRef: { name: pages, key: key } }
          readinessProbe:
            httpGet: { path: /ready, port: 8300 }
