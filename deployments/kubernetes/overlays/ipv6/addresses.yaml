apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: engram
spec:
  template:
    spec:
      containers:
        - name: engram
          env:
            # Kubernetes fills in $(POD_IP) below only if it stands before.
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: ENGRAM_CLUSTER_SWIM_BIND
              value: "[$(POD_IP)]:7946"
            - name: ENGRAM_SERVER_HTTP_BIND
              value: "[::]:7432"
            - name: ENGRAM_SERVER_GRPC_BIND
              value: "[::]:50051"
