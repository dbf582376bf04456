# Each pod has a new name and an empty disk, so one that stops hands over all that it has.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: blobs
spec:
  # There is no `replicas`, so applying this file again keeps the size that `kubectl scale` has set.
  strategy:
    # An old pod stops only when a new one is ready.
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: blobs }
  template:
    metadata:
      labels: { app: blobs }
    spec:
      # Longer than the five minutes after which leave() gives up. A pod ends as soon as it has left.
      terminationGracePeriodSeconds: 330
      securityContext: { runAsUser: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: blobs }
      containers:
        - name: blobs
          image: localhost/blobs:1
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: CLUSTER_KEY
              valueFrom: { secretKeyRef: { name: blobs, key: cluster-key } }
            # This ConfigMap exists only until the cluster has formed.
            - name: FOUNDING_NODES
              valueFrom: { configMapKeyRef: { name: blobs-founding, key: nodes, optional: true } }
            - { name: PEERS, value: blobs-peers }
            - { name: DATA, value: /data }
          readinessProbe:
            httpGet: { path: /ready, port: 8080 }
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, emptyDir: {} }]
