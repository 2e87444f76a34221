"""Appends numbers to a list through redis-py or glide, and prints each that is acknowledged. `clients` starts it.

usage: writer.py redis-py|haproxy|redis-py-cluster|glide-cluster KEY SETTINGS_JSON HOST:PORT...
"""

import itertools
import json
import sys
import time
from collections.abc import Callable
from typing import Any

import glide_sync as glide
import redis
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode
from redis.exceptions import RedisClusterException
from redis.retry import Retry


def with_retry(settings: dict[str, Any]) -> dict[str, Any]:
    """JSON gives `retry` as a count."""
    return settings | {"retry": Retry(NoBackoff(), settings["retry"])} if "retry" in settings else settings


def connect(library: str, settings: dict[str, Any], addresses: list[tuple[str, int]]) -> Callable[[str, int], object]:
    """Returns the client's RPUSH."""
    if library == "haproxy":
        return redis.Redis(*addresses[0], **settings).rpush
    if library == "redis-py-cluster":
        return redis.RedisCluster(startup_nodes=[ClusterNode(*address) for address in addresses], **settings).rpush
    if library == "glide-cluster":
        # It would log to the standard output.
        glide.Logger.set_logger_config(glide.LogLevel.OFF)
        nodes = [glide.NodeAddress(*address) for address in addresses]
        client = glide.GlideClusterClient.create(glide.GlideClusterClientConfiguration(nodes, **settings))
        return lambda key, number: client.rpush(key, [str(number)])
    return redis.Sentinel(addresses, **settings).master_for("mymaster").rpush


def main(library: str, key: str, settings: str, *addresses: str) -> None:
    pairs = [(host, int(port)) for host, port in (address.split(":") for address in addresses)]
    append = connect(library, json.loads(settings, object_hook=with_retry), pairs)
    for number in itertools.count():
        try:
            append(key, number)
            print(number, flush=True)
        except (redis.RedisError, RedisClusterException, glide.GlideError) as error:
            print(repr(error), file=sys.stderr, flush=True)
        time.sleep(0.02)


if __name__ == "__main__":
    main(*sys.argv[1:])
