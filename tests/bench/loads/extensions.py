"""A plug-in beside the script that it replaces, and sketches and arrays. Each row has a fresh server."""

import hashlib
from argparse import Namespace
from collections.abc import Iterator

from pykit import REPOSITORY

from .figures import CPU, Figures
from .generators import benchmark
from .subject import ALL_PROCESSORS, Request, Subject

LIMITER = REPOSITORY / "plugins/limiter"

# The example's algorithm, as people write it for EVALSHA.
SCRIPT = """
local capacity, period_ms = tonumber(ARGV[1]), tonumber(ARGV[2])
local token_us = math.floor(period_ms * 1000 / capacity)
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local full_at = math.max(tonumber(redis.call('GET', KEYS[1])) or 0, now) + token_us
local spare_us = token_us * capacity - (full_at - now)
if spare_us < 0 then
  return {0, 0, math.ceil(-spare_us / 1000)}
end
redis.call('SET', KEYS[1], full_at, 'PXAT', math.floor(full_at / 1000) + 1)
return {1, math.floor(spare_us / token_us), 0}
"""


def _rows(has_plugins: bool) -> Iterator[tuple[str, Request, str, int]]:
    """A title, the request that prepares, the measured one, and how many numbers its `__rand_int__` stands for."""
    if has_plugins:
        take = "user:__rand_int__ 1000 10000000"
        digest = hashlib.sha1(SCRIPT.encode()).hexdigest()
        yield "limiter by EVALSHA", ("SCRIPT", "LOAD", SCRIPT), f"EVALSHA {digest} 1 {take}", 10_000
        wasm = b"#!wasm name=limiter\n" + (LIMITER / "limiter.wasm").read_bytes()
        for language, library in ("WebAssembly", wasm), ("Lua", (LIMITER / "limiter.lua").read_bytes()):
            yield f"limiter in {language}", ("FUNCTION", "LOAD", library), f"LIMIT.TAKE {take}", 10_000
    for setup, request in [
        ("BF.RESERVE k 0.01 1000000", "BF.ADD k __rand_int__"),
        ("CMS.INITBYDIM k 100000 5", "CMS.INCRBY k __rand_int__ 1"),
        ("ARSET k 0 v", "ARINSERT k __rand_int__"),
    ]:
        yield request.split()[0], setup.split(), request, 1_000_000


def extensions(name: str, options: Namespace) -> Figures:
    for title, setup, request, spread in _rows(name.startswith("ours")):
        with Subject(name, "--enable-module-command", "yes") as server:
            server.send([setup])
            words = ["-c", 8, "-P", 64, "-r", spread, *request.split()]
            yield CPU, title, benchmark(server, options.requests, *words, processors=ALL_PROCESSORS)
