"""Running programs, waiting for conditions, and talking to the server."""

import subprocess
from pathlib import Path

import pykit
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
    return pykit.wait_for(condition, what, seconds=90, pause=0.1, passing=(OSError, redis.ConnectionError))


def client(host="127.0.0.1", **options):
    return redis.Redis(host, decode_responses=True, socket_timeout=90, retry=Retry(NoBackoff(), 0), **options)


def only(items):
    (item,) = items
    return item
