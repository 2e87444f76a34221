"""A server with an HTTP port, and a reader for its metrics."""
import base64
import http.client
import re
import shlex
import socket

import redis
from pykit import free_port, wait_for


def get(port, path, headers=(), user=None, host="127.0.0.1", **tls):
    headers = dict(headers, **({"Authorization": "Basic " + base64.b64encode(user.encode()).decode()} if user else {}))
    connection = (http.client.HTTPSConnection if tls else http.client.HTTPConnection)(host, port, timeout=60, **tls)
    try:
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        response.text = response.read().decode()
        return response
    finally:
        connection.close()


def series(page):
    """Values by names such as `redis_db_keys{db=db0}`, with sorted labels. An empty label is no label, as in Prometheus."""
    found = {}
    for name, labels, value in re.findall(r"^(\w+)(\{.*\})? (\S+)$", page, re.M):
        labels = ",".join(sorted(f"{key}={text}" for key, text in re.findall(r'(\w+)="((?:\\.|[^"\\])*)"', labels) if text))
        key = f"{name}{{{labels}}}" if labels else name
        assert key not in found
        found[key] = float(value)
    return found


class Node:
    def __init__(self, spawn, program, options, until="Ready to accept", port=None):
        self.port, self.http_port = port or free_port(), free_port()
        base = f"--bind 127.0.0.1 --port {self.port} --http-port {self.http_port} --threads 2 --save '' --enable-debug-command yes"
        self.process = spawn(program, *shlex.split(f"{base} {options}"))
        wait_for(lambda: self.process.poll() is not None or until in self.process.output())

    def client(self, **options):
        return redis.Redis("127.0.0.1", self.port, socket_timeout=60, retry=None, decode_responses=True, **options)

    def connect(self, port=None):
        return socket.create_connection(("127.0.0.1", port or self.http_port), 60)

    def get(self, path, *headers, **options):
        return get(self.http_port, path, *headers, **options)

    def metrics(self, **options):
        return series(self.get("/metrics", **options).text)
