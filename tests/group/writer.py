"""Appends numbers to a list through redis-py, and prints each that is acknowledged. `clients` starts it.

usage: writer.py redis-py|haproxy KEY SETTINGS_JSON HOST:PORT...
"""

import itertools
import json
import sys
import time
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def with_retry(settings: dict[str, Any]) -> dict[str, Any]:
    """JSON gives `retry` as a count."""
    return settings | {"retry": Retry(NoBackoff(), settings["retry"])} if "retry" in settings else settings


def connect(library: str, settings: dict[str, Any], addresses: list[tuple[str, int]]) -> redis.Redis:
    if library == "haproxy":
        return redis.Redis(*addresses[0], **settings)
    return redis.Sentinel(addresses, **settings).master_for("mymaster")


def main(library: str, key: str, settings: str, *addresses: str) -> None:
    pairs = [(host, int(port)) for host, port in (address.split(":") for address in addresses)]
    client = connect(library, json.loads(settings, object_hook=with_retry), pairs)
    for number in itertools.count():
        try:
            client.rpush(key, number)
            print(number, flush=True)
        except redis.RedisError as error:
            print(repr(error), file=sys.stderr, flush=True)
        time.sleep(0.02)


if __name__ == "__main__":
    main(*sys.argv[1:])
