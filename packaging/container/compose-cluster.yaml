# A cluster of three groups, each a primary and a replica:
#   SIMURGH_REQUIREPASS=SECRET SIMURGH_GROUP_SECRET=OTHER_SECRET \
#     docker compose -f packaging/container/compose-cluster.yaml up --detach
# Clients in this project's network use their cluster mode, and begin at any node's port 6379.
name: simurgh-cluster

x-node: &node
  build:
    context: ../..
    dockerfile: packaging/container/Dockerfile
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Also after exit code 0, which `simurgh cluster restart` relies on.
  restart: unless-stopped
  # The last snapshot can take longer than the default of 10 seconds.
  stop_grace_period: 5m

x-environment: &environment
  SIMURGH_REQUIREPASS: ${SIMURGH_REQUIREPASS:?set it to the password for clients}
  SIMURGH_HTTP_PORT: "9121"
  SIMURGH_HTTP_BIND: "*"
  SIMURGH_GROUP_PEERS: node-1:6379 node-2:6379 node-3:6379 node-4:6379 node-5:6379 node-6:6379
  SIMURGH_GROUP_SECRET: ${SIMURGH_GROUP_SECRET:?set it to a secret that only the nodes know}
  SIMURGH_CLUSTER_ENABLED: "yes"
  SIMURGH_CLUSTER_GROUPS: "3"

# Each node announces its service's name, because a container's IP address may change at a restart.
services:
  node-1:
    <<: *node
    environment:
      <<: *environment
      SIMURGH_GROUP_NODE_NAME: node-1
      SIMURGH_REPLICA_ANNOUNCE_IP: node-1
    ports: ["127.0.0.1:7000:6379", "127.0.0.1:9121:9121"]
    volumes: ["data-1:/data"]

  node-2:
    <<: *node
    environment:
      <<: *environment
      SIMURGH_GROUP_NODE_NAME: node-2
      SIMURGH_REPLICA_ANNOUNCE_IP: node-2
    ports: ["127.0.0.1:7001:6379", "127.0.0.1:9122:9121"]
    volumes: ["data-2:/data"]

  node-3:
    <<: *node
    environment:
      <<: *environment
      SIMURGH_GROUP_NODE_NAME: node-3
      SIMURGH_REPLICA_ANNOUNCE_IP: node-3
    ports: ["127.0.0.1:7002:6379", "127.0.0.1:9123:9121"]
    volumes: ["data-3:/data"]

  node-4:
    <<: *node
    environment:
      <<: *environment
      SIMURGH_GROUP_NODE_NAME: node-4
      SIMURGH_REPLICA_ANNOUNCE_IP: node-4
    ports: ["127.0.0.1:7003:6379", "127.0.0.1:9124:9121"]
    volumes: ["data-4:/data"]

  node-5:
    <<: *node
    environment:
      <<: *environment
      SIMURGH_GROUP_NODE_NAME: node-5
      SIMURGH_REPLICA_ANNOUNCE_IP: node-5
    ports: ["127.0.0.1:7004:6379", "127.0.0.1:9125:9121"]
    volumes: ["data-5:/data"]

  node-6:
    <<: *node
    environment:
      <<: *environment
      SIMURGH_GROUP_NODE_NAME: node-6
      SIMURGH_REPLICA_ANNOUNCE_IP: node-6
    ports: ["127.0.0.1:7005:6379", "127.0.0.1:9126:9121"]
    volumes: ["data-6:/data"]

volumes:
  data-1:
  data-2:
  data-3:
  data-4:
  data-5:
  data-6:
