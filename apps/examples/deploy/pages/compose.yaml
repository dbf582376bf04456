# The name of a service resolves to all its containers.
services:
  gateway:
    image: localhost/pages:1
    environment: { ROLE: gateway, PEERS: 'gateway,worker', CLUSTER_KEY: '${CLUSTER_KEY:?}' }
    ports: ['127.0.0.1::8300']
    deploy: { replicas: 3 }
  worker:
    image: localhost/pages:1
    environment: { ROLE: worker, PEERS: 'gateway,worker', CLUSTER_KEY: '${CLUSTER_KEY:?}' }
    deploy: { replicas: 3 }
