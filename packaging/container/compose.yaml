# SIMURGH_REQUIREPASS=SECRET docker compose -f packaging/container/compose.yaml up --detach
name: simurgh

services:
  simurgh:
    build:
      context: ../..
      dockerfile: packaging/container/Dockerfile
    environment:
      SIMURGH_REQUIREPASS: ${SIMURGH_REQUIREPASS:?set it to the password for clients}
      SIMURGH_HTTP_PORT: "9121"
      SIMURGH_HTTP_HOSTS: simurgh
      SIMURGH_HTTP_BIND: "*"
    ports:
      - 127.0.0.1:6379:6379
      - 127.0.0.1:9121:9121
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    # The last snapshot can take longer than the default of 10 seconds.
    stop_grace_period: 5m

volumes:
  data:
