# Three nodes that form one cluster, each with its data in a volume, reachable from this machine only. Run in this directory:
#   docker compose up --detach --wait
#   docker compose --profile monitoring up --detach     adds Prometheus (port 9090) and Grafana (port 3000)
# How to go on, with keys and TLS, is in docs/operations/containers.md.
name: engram

x-node: &node
  image: localhost/engram:latest
  # The image contains the health check.
  build:
    context: ../../..
    dockerfile: deployments/docker/Dockerfile
  read_only: true
  tmpfs: /tmp
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  # A node hands over within server.shutdown_timeout_ms, which is 10 s.
  stop_grace_period: 15s

x-settings: &settings
  ENGRAM_CLUSTER_ENABLED: "true"
  ENGRAM_CLUSTER_NAME: compose
  ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: "3"
  ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: engram-node1:7946,engram-node2:7946,engram-node3:7946
  ENGRAM_CLUSTER_SWIM_PRESET: fast
  # Without keys and TLS, because only this machine reaches the ports below and the network of the containers.
  ENGRAM_SERVER_ALLOW_UNAUTHENTICATED: "true"
  ENGRAM_CLUSTER_ALLOW_KEYLESS: "true"

services:
  engram-node1:
    <<: *node
    container_name: engram-node1
    environment:
      <<: *settings
      ENGRAM_NODE_ID: engram-node1
      ENGRAM_CLUSTER_SWIM_BIND: engram-node1:7946
    ports: ["127.0.0.1:7432:7432", "127.0.0.1:50051:50051"]
    volumes: ["node1:/data"]

  engram-node2:
    <<: *node
    container_name: engram-node2
    environment:
      <<: *settings
      ENGRAM_NODE_ID: engram-node2
      ENGRAM_CLUSTER_SWIM_BIND: engram-node2:7946
    ports: ["127.0.0.1:7433:7432", "127.0.0.1:50052:50051"]
    volumes: ["node2:/data"]

  engram-node3:
    <<: *node
    container_name: engram-node3
    environment:
      <<: *settings
      ENGRAM_NODE_ID: engram-node3
      ENGRAM_CLUSTER_SWIM_BIND: engram-node3:7946
    ports: ["127.0.0.1:7434:7432", "127.0.0.1:50053:50051"]
    volumes: ["node3:/data"]

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    command: ["--config.file=/etc/prometheus/cluster.yml", "--storage.tsdb.path=/prometheus"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ../../prometheus:/etc/prometheus:ro
      - prometheus:/prometheus

  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.1.1
    environment:
      GF_PATHS_PROVISIONING: /etc/grafana/engram/provisioning
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-admin}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ../../grafana:/etc/grafana/engram:ro
      - grafana:/var/lib/grafana

volumes:
  node1:
  node2:
  node3:
  prometheus:
  grafana:
