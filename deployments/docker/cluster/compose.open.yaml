# Undoes compose.tls.yaml. Once a cluster has client keys, it serves requests without one only with this file:
#   docker compose -f compose.yaml -f compose.open.yaml up --detach --wait
x-node: &node
  environment:
    ENGRAM_SERVER_AUTH_MODE: none

services:
  engram-node1: *node
  engram-node2: *node
  engram-node3: *node
