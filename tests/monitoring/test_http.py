"""The HTTP port: its protocol, limits, access rules and health checks."""
import contextlib
import json
import re
import resource
import select
import ssl
import subprocess
import sys

import pytest
import redis
from pykit import REPOSITORY, free_port, wait_for

LIVE = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n"


def exchange(node, *parts):
    with node.open_socket() as connection:
        for part in parts:
            connection.sendall(part)
        return connection.makefile("rb").read()


def test_the_port_is_off_unless_set_and_on_loopback_by_default(start):
    assert "serving http" not in start("--http-port 0").output()
    node = start()
    assert node.get("/livez").text == node.get("/readyz?verbose").text == "ok\n"
    assert set(re.findall(r"serving http://(.*):", node.output())) - {"[::1]"} == {"127.0.0.1"}
    with node.open_socket():
        node.process.terminate()
        assert node.process.wait(60) == 0


def test_an_unusable_port_stops_the_start(start):
    taken, same = start().http_port, free_port()
    for options in f"--http-port {taken}", f"--port {same} --http-port {same}", "--http-bind ''":
        node = start(options)
        assert node.process.wait(60) == 1 and "Set http-port to a free port" in node.output()


def test_pipelined_and_split_requests_are_answered_in_order(start):
    requests = LIVE + b"\r\nHEAD /livez HTTP/1.1\r\n\r\nGET /none HTTP/1.0\r\nHost: localhost\r\n\r\n"
    node = start()
    for parts in [requests], [bytes([byte]) for byte in requests]:
        responses = exchange(node, *parts)
        assert re.findall(rb"HTTP/1.1 (\d+)", responses) == [b"200", b"200", b"404"]
        assert responses.count(b"Content-Length: 3\r\n") == 2 and responses.count(b"\r\nok\n") == 1


def test_a_bad_request_gets_one_response_and_is_closed(start):
    node = start()
    for status, request in [
        (b"400", b"*1\r\n$4\r\nPING\r\n"),
        (b"400", b"\x16\x03\x01\x02\x00"),
        (b"400", b"PRI * HTTP/2.0\r\n\r\n"),
        (b"400", LIVE + b"Host: other\r\n\r\n"),
        (b"405", b"POST /metrics HTTP/1.1\r\n\r\n"),
        (b"413", LIVE + b"Content-Length: 0\r\nContent-Length: 99999999999999999999\r\n\r\n"),
        (b"413", LIVE + b"Transfer-Encoding: chunked\r\n\r\n"),
        (b"431", LIVE + b"A: b\r\n" * 64 + b"\r\n"),
        (b"431", b"GET /" + b"a" * 20_000),
    ]:
        assert re.findall(rb"HTTP/1.1 (\d+)", exchange(node, request + LIVE + b"\r\n")) == [status]


def test_the_longest_idle_connection_makes_room_for_a_health_check(start):
    node = start()
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(node.open_socket()) for _ in range(128)]
        for connection in idle:
            connection.sendall(LIVE + b"\r\n")
            assert connection.recv(1000).startswith(b"HTTP/1.1 200")
        assert node.get("/livez").status == 200
        assert select.select(idle, [], [], 60)[0] == idle[:1] and idle[0].recv(1) == b""
    assert node.metrics()["simurgh_http_rejections_total"] >= 1


@pytest.mark.parametrize("sent", [b"", b"GET /liv", b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n" * 300])
def test_silent_trickling_and_deaf_connections_make_room_too(start, sent):
    node = start("--http-maxclients 2 --http-timeout 600")
    with contextlib.ExitStack() as stack:
        for _ in range(2):
            stack.enter_context(node.open_socket()).sendall(sent)
        wait_for(lambda: node.get("/livez").status == 200, seconds=60 if len(sent) > 100 else 0)


def test_options_asks_for_health_and_reveals_nothing_else(start):
    node = start("--requirepass secret")
    for path, body in [(b"/", b"ok"), (b"*", b"ok"), (b"/readyz", b"ok"), (b"/livez", b"ok"), (b"/metrics", b"GET, HEAD, OPTIONS")]:
        response = exchange(node, b"OPTIONS %s HTTP/1.0\r\n\r\n" % path)
        assert response.startswith(b"HTTP/1.1 200") and response.endswith(b"\r\n\r\n%s\n" % body)
        assert b"Access-Control" not in response


def test_idle_and_trickling_connections_are_closed(start):
    node = start("--http-timeout 1")
    with node.open_socket() as idle, node.open_socket() as trickling:
        trickling.sendall(b"GET /")
        wait_for(lambda: select.select([trickling], [], [], 0)[0] or trickling.sendall(b"a"))
        assert idle.recv(1) == b""


def test_metrics_follow_the_acl_and_refusals_are_recorded(start):
    node = start("--requirepass secret --audit-file audit")
    admin = node.client(password="secret")
    admin.execute_command("ACL", "SETUSER", "scraper", "on", ">a:b", "+info")
    admin.execute_command("ACL", "SETUSER", "app", "on", ">app", "+get")
    assert node.get("/metrics").headers["WWW-Authenticate"].startswith("Basic")
    assert node.get("/readyz").status == 200
    for header in "Basic", "Basic !", "Basic c2VjcmV0", "Bearer OnNlY3JldA==":
        assert node.get("/metrics", {"Authorization": header}).status == 401
    statuses = {"default:secret": 200, ":secret": 200, "scraper:a:b": 200, "scraper:mistyped": 401, "app:app": 403}
    assert {user: node.get("/metrics", user=user).status for user in statuses} == statuses
    logged = [(entry["username"], entry["reason"], entry["context"]) for entry in admin.acl_log()]
    assert logged == [("app", "command", "http"), ("scraper", "auth", "http")]
    trail = (node.folder / "audit").read_text
    wait_for(lambda: trail().count('"protocol":"http"}') == 2)
    assert [line["user"] for line in map(json.loads, trail().splitlines()) if line["event"] == "denied"] == ["scraper", "app"]
    assert "mistyped" not in trail()
    admin.execute_command("ACL", "SETUSER", "scraper", "maxops=1")
    wait_for(lambda: node.get("/metrics", user="scraper:a:b").status == 429)
    admin.execute_command("ACL", "SETUSER", "scraper", "off")
    assert node.get("/metrics", user="scraper:a:b").status == 401


def test_only_known_host_names_are_served(start):
    node = start("--http-hosts cache.test")
    status = lambda host, path="/metrics": node.get(path, {"Host": host}).status
    assert set(map(status, ["localhost", "127.0.0.1:1", "[::1]", "[::1]:1", "CACHE.test:9121", "cache.test.:9121"])) == {200}
    assert set(map(status, ["", "other.test", "localhost.other.test", "127.0.0.1.other.test:1", "a.cache.test"])) == {421}
    assert status("other.test", "/readyz") == 200
    node.client().config_set("http-hosts", "*")
    assert status("other.test") == 200


def test_requests_from_other_websites_are_refused(start):
    node = start()
    for status, headers in [
        (200, {"Origin": f"http://127.0.0.1:{node.http_port}", "Sec-Fetch-Site": "same-origin"}),
        (200, {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "document"}),
        (403, {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "script"}),
        (403, {"Sec-Fetch-Site": "same-site", "Sec-Fetch-Dest": "iframe"}),
        (403, {"Origin": "http://127.0.0.1:1"}),
        (403, {"Origin": "null"}),
    ]:
        assert node.get("/metrics", headers).status == status, headers


def test_protected_mode_leaves_only_health_checks_to_other_machines(tmp_path):
    script = REPOSITORY / "tests/monitoring/other_machine.py"
    subprocess.run(["unshare", "--map-root-user", "--net", sys.executable, "-B", script, tmp_path], check=True)


def test_https_takes_a_password_or_a_certificate(start, tmp_path):
    subprocess.run([REPOSITORY / "tests/tls/certificates", tmp_path], check=True)
    files = f"--tls-cert-file {tmp_path}/server.crt --tls-key-file {tmp_path}/server.key --tls-ca-cert-file {tmp_path}/ca.crt"
    node = start(f"{files} --http-tls yes --tls-auth-clients optional --tls-auth-clients-user CN --requirepass secret")
    node.client(password="secret").execute_command("ACL", "SETUSER", "Client-only", "on", "+info")
    context = ssl.create_default_context(cafile=tmp_path / "ca.crt")
    assert node.get("/metrics", context=context).status == 401
    assert node.get("/metrics", context=context, user=":secret").status == 200
    context.load_cert_chain(tmp_path / "client.crt", tmp_path / "client.key")
    assert node.metrics(context=context)["simurgh_tls_certificate_expiry_timestamp_seconds{certificate=server}"] > 1.7e9


def wait_until_unready(node, check, serves_reads=False):
    wait_for(lambda: node.get("/readyz/writes").text.startswith(check))
    statuses = [node.get(path).status for path in ("/readyz/writes", "/readyz", "/livez")]
    assert statuses == [503, 200 if serves_reads else 503, 200]
    assert node.metrics()[f"simurgh_ready{{check={check}}}"] == 0


def test_a_loading_node_is_alive_but_not_ready(start):
    first = start("--appendonly no")
    first.client().mset({str(key): 1 for key in range(5000)})
    first.client().shutdown(save=True)
    first.process.wait(60)
    wait_until_unready(start(f"--dir {first.folder} --appendonly no --key-load-delay 50000", until="serving"), "loading")


def test_a_node_is_ready_only_for_reads_while_its_disk_is_full(start):
    node = start()
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (100_000, resource.RLIM_INFINITY))
    with node.open_socket(node.port) as writer:
        writer.sendall(b"SET key %s\r\n" % (b"v" * 50_000) * 3)
        wait_until_unready(node, "aof", serves_reads=True)
        assert node.client().get("other") is None
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    wait_for(lambda: node.get("/readyz/writes").status == 200)


def test_a_node_is_ready_only_for_reads_while_a_failed_save_stops_writes(start):
    node = start("--appendonly no --save '3600 1'")
    (node.folder / "dump.rdb").mkdir()
    node.client().bgsave()
    wait_until_unready(node, "snapshot", serves_reads=True)
    assert node.client().get("key") is None
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        node.client().set("key", 1)


def test_a_replica_is_ready_while_its_link_is_up(start):
    primary = start()
    replica = start(f"--replicaof '127.0.0.1 {primary.port}'")
    wait_for(lambda: replica.get("/readyz").status == 200)
    assert replica.client().info()["master_link_status"] == "up"
    primary.process.kill()
    wait_until_unready(replica, "primary")
