"""Running programs, waiting for conditions, and talking to the server."""

import subprocess
import time
from pathlib import Path

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

ROOT = Path(__file__).resolve().parents[2]
PACKAGING = ROOT / "packaging"


def attempt(*words, **options):
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "timeout": 300} | options
    return subprocess.run([str(word) for word in words], text=True, **options)


def run(*words, **options):
    done = attempt(*words, **options)
    assert done.returncode == 0, f"{words} printed:\n{done.stdout}"
    return done.stdout.strip()


def wait_until(what, condition):
    deadline = time.monotonic() + 90
    while True:
        try:
            if result := condition():
                return result
        except (OSError, redis.ConnectionError) as error:
            result = error
        assert time.monotonic() < deadline, f"waited in vain for {what}: {result}"
        time.sleep(0.1)


def client(**options):
    return redis.Redis("127.0.0.1", decode_responses=True, socket_timeout=90, retry=Retry(NoBackoff(), 0), **options)


def only(items):
    (item,) = items
    return item
