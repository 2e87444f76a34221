"""Debian's prometheus-redis-exporter: whatever metric it gets from Valkey it has to get from the server too.

usage: exporter.py PORT ORACLES
"""
import pathlib
import re
import socket
import subprocess
import sys
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from pykit import Server, free_port, wait_for

# Named metrics that Valkey has and the server has not, with the reason.
EXCLUDED = {}
COMMANDS = [b"SET a 1", b"SET b 2 EX 1000", b"GET a", b"GET missing", b"RPUSH l a b", b"HSET h f v", b"SADD s 1", b"ZADD z 1 a",
            b"XADD st * f v", b"NOSUCH", b"HGET a f"]


def use(port):
    """The same commands, so that both have the same things to tell."""
    with socket.create_connection(("127.0.0.1", port)) as server:
        for command in COMMANDS:
            server.sendall(command + b"\r\n")
            server.recv(1000)


def metrics(program, server_port):
    port = free_port()
    exporter = subprocess.Popen([str(program), "--redis.addr", f"redis://127.0.0.1:{server_port}",
                                 "--web.listen-address", f"127.0.0.1:{port}"], stderr=subprocess.DEVNULL)
    try:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        text = wait_for(lambda: opener.open(f"http://127.0.0.1:{port}/metrics"), "the exporter", passing=(OSError,)).read().decode()
    finally:
        exporter.terminate()
        exporter.wait()
    values = {}
    for match in re.finditer(r"^(redis_\w+)(?:\{.*\})? (\S+)$", text, re.M):
        values[match[1]] = max(float(match[2]), values.get(match[1], 0.0))
    return values


def main():
    ours_port, oracles = int(sys.argv[1]), pathlib.Path(sys.argv[2])
    program = oracles / "exporter/usr/bin/prometheus-redis-exporter"
    with Server(oracles / "valkey-9.1.2/valkey-server", "--appendonly", "yes") as valkey:
        use(ours_port)
        use(valkey.port)
        ours, theirs = metrics(program, ours_port), metrics(program, valkey.port)
    if not theirs or theirs.get("redis_up") != 1:
        sys.exit("the exporter gets nothing from Valkey")
    missing = sorted(set(theirs) - set(ours) - set(EXCLUDED))
    for name in missing:
        print(f"FAILED {name} is missing (Valkey: {theirs[name]})")
    for name in sorted(set(EXCLUDED) & set(ours)):
        print(f"EXCLUDED BUT PASSES {name}")
    bad = [name for name in ("redis_up", "redis_db_keys") if ours.get(name) in (None, 0)]
    for name in bad:
        print(f"FAILED {name} is {ours.get(name)}")
    print(f"{len(set(theirs) & set(ours))} passed, {len(missing) + len(bad)} failed")
    return 1 if missing or bad else 0


sys.exit(main())
