"""How six projects run their Redis or Valkey: commands, health checks, users and mounts.

The scripts of Nextcloud and Bitnami are not copied. Ours call the server and the client with the same arguments.
"""

from dataclasses import replace

from engine import Service

PASSWORD = "se cret"

# immich-app/immich, docker/docker-compose.yml
IMMICH = Service(checks=["redis-cli ping || exit 1"])

# goauthentik/authentik, docker-compose.yml of 2025.6
AUTHENTIK = Service(command=["--save", "60", "1", "--loglevel", "warning"], checks=["redis-cli ping | grep PONG"])

# getsentry/self-hosted, docker-compose.yml
SENTRY = Service(
    command=["valkey-server", "/usr/local/etc/redis/redis.conf"],
    checks=["valkey-cli ping | grep PONG"],
    files={"/usr/local/etc/redis/redis.conf": "maxmemory 0\nmaxmemory-policy volatile-lru\n"},
    limits=["prlimit", "--nofile=10032"],
)

# nextcloud/all-in-one, Containers/redis
NEXTCLOUD_START = """#!/bin/bash
exec redis-server --loglevel warning --save "" --maxmemory-policy allkeys-lru --lazyfree-lazy-eviction yes \\
  --lazyfree-lazy-expire yes --lazyfree-lazy-server-del yes --replica-lazy-flush yes --activedefrag yes --hz 15 \\
  --requirepass "$REDIS_HOST_PASSWORD"
"""
NEXTCLOUD = Service(
    entrypoint=["/start.sh"],
    checks=['redis-cli -a "$REDIS_HOST_PASSWORD" PING || exit 1'],
    environment={"REDIS_HOST_PASSWORD": PASSWORD},
    user=999,
    files={"/start.sh": NEXTCLOUD_START},
)

# sameersbn/docker-gitlab, docker-compose.yml. The option and its value are one word. Root owns the volume.
GITLAB = Service(command=["--loglevel warning"], checks=[], volumes={"/data": 0})

# bitnami/charts, bitnami/redis
BITNAMI_START = """#!/bin/bash
etc=/opt/bitnami/redis/etc
cp /opt/bitnami/redis/mounted-etc/{redis,master}.conf $etc
exec redis-server --port "$REDIS_PORT" "$@" --requirepass "$REDIS_PASSWORD" --masterauth "$REDIS_PASSWORD" \\
  --include $etc/redis.conf --include $etc/master.conf
"""
BITNAMI_PROBE = """#!/bin/bash
export REDISCLI_AUTH=$REDIS_PASSWORD
[[ $(timeout -s 15 "$1" redis-cli -h localhost -p "$REDIS_PORT" ping | head -n1 | awk '{print $1}') = PONG ]]
"""
BITNAMI_MASTER = 'dir /data\nrename-command FLUSHDB ""\nrename-command FLUSHALL ""\n'
BITNAMI = Service(
    entrypoint=["/bin/bash"],
    command=["-c", "/opt/bitnami/scripts/start-scripts/start-master.sh"],
    checks=["/health/ping_liveness_local.sh 5", "/health/ping_readiness_local.sh 1"],
    environment={"REDIS_PORT": "6379", "REDIS_PASSWORD": PASSWORD},
    user=1001,
    volumes={"/data": 1001, "/opt/bitnami/redis/etc": 1001, "/tmp": 1001},
    files={
        "/opt/bitnami/scripts/start-scripts/start-master.sh": BITNAMI_START,
        "/opt/bitnami/redis/mounted-etc/redis.conf": 'appendonly yes\nsave ""\n',
        "/opt/bitnami/redis/mounted-etc/master.conf": BITNAMI_MASTER,
        "/health/ping_liveness_local.sh": BITNAMI_PROBE,
        "/health/ping_readiness_local.sh": BITNAMI_PROBE,
    },
)

ALL = {
    "immich": IMMICH,
    "authentik": AUTHENTIK,
    "sentry": SENTRY,
    "nextcloud": NEXTCLOUD,
    "bitnami": BITNAMI,
    "gitlab": GITLAB,
}
CACHES = {"nextcloud"}


def bitnami_replica(primary: str) -> Service:
    return replace(BITNAMI, command=["-c", f"{BITNAMI.command[1]} --slaveof {primary} 6379"])
