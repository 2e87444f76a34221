"""The examples of docs/operators/monitoring.md, with Debian's nginx and HAProxy."""

import re
import socket
import ssl
import subprocess

from nodes import get
from pykit import ORACLES, REPOSITORY, Connection, free_port, wait_for

NAME = "cache.example.com"


def example(language, replacements):
    manual = (REPOSITORY / "docs/operators/monitoring.md").read_text()
    text = re.search(rf"```{language}\n(.*?)```", manual, re.S)[1]
    for old, new in replacements.items():
        assert old in text
        text = text.replace(old, new)
    return text


def start_nginx(spawn, folder, node):
    """Returns its port, and a context that trusts it."""
    subprocess.run([REPOSITORY / "tests/tls/certificates", folder], check=True)
    port = free_port()
    places = {"443": f"127.0.0.1:{port}", "9121": str(node.http_port), "/etc/nginx/cache": f"{folder}/server"}
    temporary = "".join(f"{kind}_temp_path {folder};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    # In a user namespace, nginx can give its temporary folders to no other user.
    main = f"daemon off; master_process off; user root root; pid {folder}/pid; events {{}}"
    (folder / "nginx.conf").write_text(f"{main} http {{ access_log off; {temporary} {example('nginx', places)} }}")
    spawn(ORACLES / "proxies/nginx", "-e", "stderr", "-c", folder / "nginx.conf")
    context = ssl.create_default_context(cafile=folder / "ca.crt")
    wait_for(lambda: get(port, "/readyz", context=context).status == 200, "nginx")
    return port, context


def test_the_nginx_example_serves_metrics_and_the_console(start, spawn, tmp_path):
    port, context = start_nginx(spawn, tmp_path, start(f"--http-hosts {NAME} --requirepass secret"))
    host = {"Host": f"{NAME}:{port}"}
    assert get(port, "/metrics", host, context=context).status == 401
    assert "redis_up 1" in get(port, "/metrics", host, user=":secret", context=context).text
    assert "<html" in get(port, "/", host, context=context).text

    handshake = (
        f"GET /console/socket HTTP/1.1\r\nHost: {NAME}:{port}\r\nOrigin: https://{NAME}:{port}\r\n"
        "Connection: Upgrade\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    )
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 60), server_hostname="localhost") as stream:
        stream.sendall(handshake.encode())
        reader = stream.makefile("rb")
        head = list(iter(lambda: reader.readline().strip(), b""))
        assert head[0].startswith(b"HTTP/1.1 101"), head
        # One binary frame, with a mask of zeros.
        request = b"AUTH secret\r\n"
        stream.sendall(bytes([0x82, 0x80 | len(request), 0, 0, 0, 0]) + request)
        assert reader.read(7) == b"\x82\x05+OK\r\n"


def test_the_haproxy_example_follows_readiness(start, spawn, tmp_path):
    node, port = start(), free_port()
    places = {
        ":6380": f"127.0.0.1:{port}",
        "10.0.0.5:6379 check port 9121": f"127.0.0.1:{node.port} check port {node.http_port} inter 50ms",
    }
    (tmp_path / "haproxy.cfg").write_text("global\n    maxconn 50\n" + example("haproxy", places))
    haproxy = spawn(ORACLES / "proxies/haproxy", "-db", "-f", tmp_path / "haproxy.cfg")

    # A replica without a link is not ready. Its primary is a socket that never answers.
    with socket.create_server(("127.0.0.1", 0)) as silent:
        node.client().execute_command("REPLICAOF", *silent.getsockname())
        wait_for(lambda: "is DOWN, reason: Layer7 wrong status, code: 503" in haproxy.output())
        node.client().execute_command("REPLICAOF", "NO", "ONE")
    wait_for(lambda: "is UP, reason: Layer7 check passed, code: 200" in haproxy.output())
    with Connection(port) as through:
        assert through.command("PING") == b"PONG"
