"""What the Python applications share: their way to the servers, and the runner's requests on standard input."""

import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any

from redis import Redis, RedisCluster, Sentinel
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode
from redis.retry import Retry

ACCESS = json.loads(os.environ["ACCESS"])
# The time-outs are those of docs/operators/groups.md.
TIME_OUTS = {"socket_timeout": 1, "socket_connect_timeout": 1}


def login() -> dict[str, Any]:
    names = {"username": ACCESS["username"], "password": ACCESS["password"]}
    return names | {"ssl": True, "ssl_ca_certs": ACCESS["authority"]}


def sentinel_options() -> dict[str, Any]:
    return login() | {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": Retry(NoBackoff(), 0)}


def connect() -> Any:
    options: dict[str, Any] = TIME_OUTS | {"protocol": 2, "decode_responses": True}
    ports = ACCESS["ports"]
    if ACCESS["kind"] == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", port) for port in ports], **options)
    if ACCESS["kind"] == "group":
        sentinel = Sentinel([("localhost", port) for port in ports], sentinel_kwargs=sentinel_options())
        return sentinel.master_for("mymaster", **login(), **options)
    return Redis("127.0.0.1", ports[0], **options)


def serve(*functions: Callable[..., object]) -> None:
    """A request is a line of JSON, with the name of a function and its arguments."""
    by_name = {function.__name__: function for function in functions}
    for line in sys.stdin:
        name, *arguments = json.loads(line)
        begin = time.perf_counter()
        try:
            answer = {"result": by_name[name](*arguments), "milliseconds": (time.perf_counter() - begin) * 1000}
        except Exception as error:
            answer = {"error": f"{type(error).__name__}: {error}"}
            print(time.strftime("%T"), name, answer["error"], file=sys.stderr, flush=True)
        print(json.dumps(answer), flush=True)
