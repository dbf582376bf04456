# One node with its data in a volume, reachable from this machine only.
#   docker compose -f deployments/docker/compose.yaml up --build
services:
  engram:
    image: localhost/engram:latest
    build:
      context: ../..
      dockerfile: deployments/docker/Dockerfile
    environment:
      # Without keys, because the ports below are open to this machine only. See docs/operations/keys.md for others.
      ENGRAM_SERVER_ALLOW_UNAUTHENTICATED: "true"
    ports:
      - "127.0.0.1:7432:7432"
      - "127.0.0.1:50051:50051"
    volumes:
      - engram-data:/data
    restart: unless-stopped
    stop_grace_period: 15s

volumes:
  engram-data:
