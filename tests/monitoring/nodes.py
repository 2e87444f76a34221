"""A server with an HTTP port, and a reader for its metrics."""
import base64
import http.client
import re
import socket

import redis
from pykit import Node, free_port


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


class HttpNode(Node):
    def __init__(self, program, folder, *options, **settings):
        self.http_port = free_port()
        base = ["--http-port", self.http_port, "--threads", 2, "--enable-debug-command", "yes"]
        # With SIGXFSZ ignored, a limit on the size of files acts like a full disk.
        launcher = ["sh", "-c", 'trap "" XFSZ; exec "$0" "$@"']
        super().__init__(program, folder, *base, *options, launcher=launcher, **settings)

    def start(self, until="Ready to accept", may_fail=True):
        return super().start(until, may_fail)

    def client(self, **options):
        return redis.Redis("127.0.0.1", self.port, socket_timeout=60, retry=None, decode_responses=True, **options)

    def open_socket(self, port=None):
        return socket.create_connection(("127.0.0.1", port or self.http_port), 60)

    def get(self, path, *headers, **options):
        return get(self.http_port, path, *headers, **options)

    def metrics(self, **options):
        return series(self.get("/metrics", **options).text)
