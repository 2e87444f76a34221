"""Reads lines `KEY VALUE`, sends each as RPUSH through a cluster client, and prints OK or the error.

usage: writer.py redis-py|valkey-glide PORT...
"""

import sys
import traceback
from collections.abc import Callable

import glide_sync as glide
import redis
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode
from redis.exceptions import RedisClusterException
from redis.retry import Retry

HOST = "127.0.0.1"


def connect(library: str, ports: list[int]) -> Callable[[str, str], object]:
    """Returns the client's RPUSH. Each library gets enough time for its own retries to outlast a failover."""
    if library == "redis-py":
        nodes = [ClusterNode(HOST, port) for port in ports]
        # Its cluster mode takes only the count, and retries without a pause.
        return redis.RedisCluster(startup_nodes=nodes, retry=Retry(NoBackoff(), 10_000)).rpush
    # It would log to the standard output.
    glide.Logger.set_logger_config(glide.LogLevel.OFF)
    settings = glide.GlideClusterClientConfiguration(
        [glide.NodeAddress(HOST, port) for port in ports],
        request_timeout=20_000,
        advanced_config=glide.AdvancedGlideClusterClientConfiguration(connection_timeout=20_000),
    )
    client = glide.GlideClusterClient.create(settings)
    return lambda key, value: client.rpush(key, [value])


def main(library: str, *ports: str) -> None:
    append = connect(library, [int(port) for port in ports])
    for line in sys.stdin:
        try:
            append(*line.split())
            print("OK", flush=True)
        except (redis.RedisError, RedisClusterException, glide.GlideError) as error:
            traceback.print_exc()
            print(f"{type(error).__name__}: {str(error)!r}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
