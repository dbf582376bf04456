apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: engram
  labels:
    app: engram
spec:
  serviceName: engram-headless
  replicas: 3
  # No node is ready before all of them have formed the cluster, so none can wait for the one before it.
  podManagementPolicy: Parallel
  # Between two restarts of an upgrade, the copies on the first node catch up.
  minReadySeconds: 15
  selector:
    matchLabels:
      app: engram
  template:
    metadata:
      labels:
        app: engram
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # preStop, then server.shutdown_timeout_ms, in which a node hands over what it leads.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: engram
      containers:
        - name: engram
          image: localhost/engram:latest
          imagePullPolicy: IfNotPresent
          env:
            - name: ENGRAM_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # For IPv6, see overlays/ipv6.
            - name: ENGRAM_CLUSTER_SWIM_BIND
              value: $(POD_IP):7946
            # Its own directory, because that of the volume belongs to root.
            - name: ENGRAM_NODE_DATA_DIR
              value: /data/engram
            # On the same volume, so a backup is safe only once it was copied away.
            - name: ENGRAM_BACKUP_DIRECTORY
              value: /data/backups
            - name: ENGRAM_CLUSTER_ENABLED
              value: "true"
            - name: ENGRAM_CLUSTER_NAME
              value: kubernetes
            # The nodes that form the cluster. It stays 3 when more are added.
            - name: ENGRAM_CLUSTER_BOOTSTRAP_EXPECT
              value: "3"
            - name: ENGRAM_CLUSTER_DISCOVERY_SOURCES
              value: dns
            - name: ENGRAM_CLUSTER_DISCOVERY_DNS_NAME
              value: engram-headless
            # Without keys and TLS, because the network policy keeps other namespaces out. overlays/three-nodes has both.
            - name: ENGRAM_SERVER_ALLOW_UNAUTHENTICATED
              value: "true"
            - name: ENGRAM_CLUSTER_ALLOW_KEYLESS
              value: "true"
          ports:
            - name: http
              containerPort: 7432
            - name: grpc
              containerPort: 50051
            - name: swim
              containerPort: 7946
            - name: swim-udp
              containerPort: 7946
              protocol: UDP
          # A node answers once it has read its log. After a crash with many memories this takes minutes.
          startupProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          # Fails only if a restart can help: after a disk error, but not without a majority.
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            # Clients still reach the pod until its removal from the services has spread.
            preStop:
              exec:
                command: [sleep, "5"]
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
