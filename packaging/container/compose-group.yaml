# Three nodes that elect their primary:
#   SIMURGH_REQUIREPASS=SECRET SIMURGH_GROUP_SECRET=OTHER_SECRET \
#     docker compose -f packaging/container/compose-group.yaml up --detach
# Clients in this project's network ask any node's port 26379 for the primary, as they would ask Sentinel for mymaster.
name: simurgh-group

x-node: &node
  build:
    context: ../..
    dockerfile: packaging/container/Dockerfile
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Also after exit code 0, which `simurgh group restart` relies on.
  restart: unless-stopped
  # The last snapshot can take longer than the default of 10 seconds.
  stop_grace_period: 5m

x-environment: &environment
  SIMURGH_REQUIREPASS: &password ${SIMURGH_REQUIREPASS:?set it to the password for clients}
  SIMURGH_HTTP_PORT: "9121"
  SIMURGH_HTTP_BIND: "*"
  SIMURGH_GROUP_PEERS: node-1:6379 node-2:6379 node-3:6379
  SIMURGH_GROUP_SECRET: ${SIMURGH_GROUP_SECRET:?set it to a secret that only the nodes know}
  SIMURGH_GROUP_SENTINEL_PORT: "26379"
  SIMURGH_GROUP_SENTINEL_PASSWORD: *password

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

volumes:
  data-1:
  data-2:
  data-3:
