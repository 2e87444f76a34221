"""TLS as OpenSSL's clients see it. Run with: .oracles/venv/bin/pytest tests/tls"""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import threading

import pytest
import redis
from pykit import ORACLES, OURS, REPOSITORY, Server, free_port, kill_all, program, wait_for

HERE = pathlib.Path(__file__).resolve().parent
REDIS = program("redis-8.8.0")
FILES = "--tls-cert-file server.crt --tls-key-file server.key --tls-ca-cert-file ca.crt"
VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]


def context(identity="client", version=ssl.TLSVersion.TLSv1_3):
    made = ssl.create_default_context(cafile="ca.crt")
    made.minimum_version = made.maximum_version = version
    if identity:
        made.load_cert_chain(f"{identity}.crt", f"{identity}.key")
    return made


def ask(connection, request):
    connection.sendall(request + b"\r\n")
    return connection.recv(1000)


class TlsServer(Server):
    """A server in the test's folder that serves only TLS."""

    def connect(self, made=None, session=None):
        plain = socket.create_connection(("127.0.0.1", self.port), 60)
        return (made or context()).wrap_socket(plain, server_hostname="localhost", session=session, suppress_ragged_eofs=False)

    def serves(self, made):
        try:
            with self.connect(made) as connection:
                return ask(connection, b"PING") == b"+PONG\r\n"
        except (ssl.SSLError, ConnectionError):
            return False

    def presents(self, name):
        with self.connect() as connection:
            return connection.getpeercert(True) == ssl.PEM_cert_to_DER_cert(pathlib.Path(f"{name}.crt").read_text())

    def client(self, identity="client"):
        files = dict(ssl_certfile=f"{identity}.crt", ssl_keyfile=f"{identity}.key") if identity else {}
        return redis.Redis("127.0.0.1", self.port, ssl=True, ssl_ca_certs="ca.crt", socket_timeout=60, retry=None, **files)


@pytest.fixture(scope="session")
def certificates(tmp_path_factory):
    folder = tmp_path_factory.mktemp("certificates")
    subprocess.run([HERE / "certificates", folder], check=True)
    return folder


@pytest.fixture
def start(certificates, tmp_path, monkeypatch):
    shutil.copytree(certificates, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    servers = []

    def start_server(options="", base=f"{FILES} --appendonly no", program=OURS):
        port = free_port()
        # The port comes last, so that it overrides the one in an included file.
        words = f"{base} {options} --tls-port {port}".split()
        servers.append(server := TlsServer(program, *words, folder=tmp_path, port=port, tls=True, may_fail=True))
        return server

    yield start_server
    for server in servers:
        print(server.output())
    kill_all(servers)


@pytest.mark.parametrize("identity", ["client", None])
def test_clients_connect_with_and_without_a_certificate(start, identity):
    server = start("" if identity else "--tls-auth-clients no")
    assert server.client(identity).ping()
    own = ["--cert", "client.crt", "--key", "client.key"] if identity else []
    words = ["-p", str(server.port), "--tls", "--cacert", "ca.crt", *own, "PING"]
    for cli in [ORACLES / "redis-7.0.15/redis-cli"], [OURS, "cli"]:
        assert subprocess.check_output([*cli, *words], timeout=60) == b"PONG\n"
    subprocess.run(["node", HERE / "clients.mjs", ORACLES / "node", str(server.port), *own[1::2]], check=True, timeout=60)
    assert subprocess.check_output([ORACLES / "rust/debug/redis-rs-tls", str(server.port), *own[1::2]], timeout=60) == b"PONG\n"


@pytest.mark.parametrize("files", [["client.crt", "client.key"], []])
def test_go_redis_connects_with_and_without_a_certificate(start, files):
    """Needs `tests/oracles/install --with-go`."""
    server = start("" if files else "--tls-auth-clients no")
    assert subprocess.check_output([ORACLES / "go-redis/go-redis-tls", str(server.port), *files], timeout=60) == b"PONG\n"


@pytest.mark.parametrize("mode, served", [("yes", ["client"]), ("optional", ["client", None])])
def test_only_valid_client_certificates_are_accepted(start, mode, served):
    server = start(f"--tls-auth-clients {mode}")
    for version in VERSIONS:
        assert [name for name in ["client", None, "stranger", "expired", "server"] if server.serves(context(name, version))] == served


@pytest.mark.parametrize("version", VERSIONS)
def test_a_late_reader_gets_every_byte_and_a_clean_end(start, version):
    value = os.urandom(1_000_003)
    bulk = b"$%d\r\n%b\r\n" % (len(value), value)
    with start().connect(context(version=version)) as connection:
        connection.sendall((b"*2\r\n$4\r\nECHO\r\n" + bulk) * 20 + b"PING\r\n" * 9000 + b"QUIT\r\n")
        is_whole = connection.makefile("rb").read() == bulk * 20 + b"+PONG\r\n" * 9000 + b"+OK\r\n"
        assert is_whole


def test_a_hundred_certificate_changes_under_load_drop_no_connection(start):
    server, done = start(), threading.Event()
    admin = server.client()

    def count(connection, key):
        number = 0
        while not done.wait(0.001):
            number += 1
            assert ask(connection, b"INCR %d" % key) == b":%d\r\n" % number
        return number

    with concurrent.futures.ThreadPoolExecutor() as pool:
        counts = [pool.submit(count, server.connect(), key) for key in range(4)]
        try:
            for name in ["redis", "server"] * 50:
                admin.config_set("tls-cert-file", f"{name}.crt", "tls-key-file", f"{name}.key")
                assert server.presents(name)
        finally:
            done.set()
        assert all(count.result() > 0 for count in counts)


def test_changed_files_are_taken_once_key_and_certificate_match(start):
    server = start("--tls-auto-reload-interval 1")
    shutil.copy("server.crt", "old.crt")
    shutil.copy("redis.crt", "server.crt")
    wait_for(lambda: "not the key of server.crt" in server.output())
    assert server.presents("old")
    shutil.copy("redis.key", "server.key")
    wait_for(lambda: server.presents("redis"))


def test_setting_the_same_path_reloads_and_a_failed_change_changes_nothing(start):
    server = start("--tls-auto-reload-interval 0")
    admin = server.client()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for port in taken.getsockname()[1], server.port:
            with pytest.raises(redis.ResponseError, match="Unable to listen"):
                admin.config_set("tls-cert-file", "redis.crt", "tls-key-file", "redis.key", "port", port)
    assert server.presents("server")
    shutil.copy("redis.crt", "server.crt")
    shutil.copy("redis.key", "server.key")
    admin.config_set("tls-cert-file", "server.crt")
    assert server.presents("redis")


def test_versions_and_ciphers_follow_the_configuration(start):
    small, large = "ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-RSA-AES256-GCM-SHA384"
    server = start(f"--tls-ciphers {small}:{large} --tls-ciphersuites TLS_CHACHA20_POLY1305_SHA256")
    admin, old = server.client(), context(version=VERSIONS[0])
    old.set_ciphers(f"ECDHE-RSA-CHACHA20-POLY1305:{large}:{small}")
    assert server.connect().cipher()[0] == "TLS_CHACHA20_POLY1305_SHA256"
    assert server.connect(old).cipher()[0] == large
    admin.config_set("tls-prefer-server-ciphers", "yes")
    assert server.connect(old).cipher()[0] == small
    for name, served in ("TLSv1.2", [True, False]), ("TLSv1.3", [False, True]):
        admin.config_set("tls-protocols", name)
        assert [server.serves(context(version=version)) for version in VERSIONS] == served


@pytest.mark.parametrize("options, resumes", [("", True), ("--tls-session-caching no", False), ("--tls-session-cache-timeout 0", False)])
def test_a_resumed_session_keeps_its_user(start, options, resumes):
    server = start(f"{options} --tls-auth-clients-user CN --user Client-only on +@all")
    for version in VERSIONS:
        made, session = context(version=version), None
        for expected in False, resumes:
            connection = server.connect(made, session)
            assert b"Client-only" in ask(connection, b"ACL WHOAMI")
            assert connection.session_reused == expected
            session = connection.session


@pytest.mark.parametrize("options, advice", [
    ("--tls-key-file client.key", "client.key: not the key of server.crt"),
    ("--tls-cert-file missing", "missing: No such file"),
    ("--tls-ca-cert-file ca.key", "ca.key: no certificate"),
    ("--tls-ca-cert-dir .", "openssl rehash"),
    ("--tls-protocols TLSv1.1", "use TLSv1.2"),
    ("--tls-ciphers RC4", "selects no supported cipher"),
])
def test_an_unusable_configuration_stops_the_start(start, options, advice):
    server = start(options)
    assert server.process.poll() == 1 and advice in server.output()


def test_an_unfinished_handshake_takes_a_place_and_can_be_killed(start):
    server = start("--maxclients 2")
    admin = server.client()
    assert admin.ping()
    with socket.create_connection(("127.0.0.1", server.port), 60) as silent:
        wait_for(lambda: len(admin.client_list()) == 2)
        assert not server.serves(context())
        admin.client_kill_filter(_type="normal")
        silent.makefile("rb").read()
    wait_for(lambda: server.serves(context()))


@pytest.mark.parametrize("programs", [(OURS, OURS), (OURS, REDIS), (REDIS, OURS)], ids=["ours", "to-redis", "from-redis"])
def test_a_replica_follows_over_tls_until_its_user_is_deleted(start, programs):
    primary = start("--user copier on >pw +psync +replconf +ping --repl-diskless-sync-delay 0", program=programs[0])
    source, value = primary.client(), os.urandom(3_000_000)
    source.set("before", value)
    copy = start_replica(start, primary, "--masteruser copier --masterauth pw --user default on nopass %R~* +@all", programs[1]).client()
    wait_for(lambda: copy.info()["master_link_status"] == "up")
    source.set("after", value)
    wait_for(lambda: copy.mget("before", "after") == [value, value])
    source.acl_deluser("copier")
    wait_for(lambda: copy.info()["master_link_status"] == "down")


def test_a_replica_refuses_a_primary_of_an_unknown_authority(start):
    replica = start_replica(start, start("--tls-cert-file stranger.crt --tls-key-file stranger.key"))
    wait_for(lambda: "unknown authority" in replica.output())


def test_migrate_uses_tls_with_tls_cluster(start):
    target = start(program=REDIS)
    source = start("--tls-cluster yes --tls-client-cert-file client.crt --tls-client-key-file client.key").client()
    value = os.urandom(3_000_000)
    source.set("k", value)
    source.migrate("127.0.0.1", target.port, "k", 0, 60_000)
    assert (source.get("k"), target.client().get("k")) == (None, value)


def start_replica(start, primary, options="", program=OURS):
    os.mkdir("replica")
    names = {"cert": "server.crt", "key": "server.key", "ca-cert": "ca.crt", "client-cert": "client.crt", "client-key": "client.key"}
    files = " ".join(f"--tls-{kind}-file ../{name}" for kind, name in names.items())
    return start(f"--dir replica {files} --tls-replication yes --replicaof 127.0.0.1 {primary.port} {options}", program=program)


@pytest.mark.parametrize("mode", ["no", "optional", "yes"])
def test_health_reaches_a_server_that_has_only_a_tls_port(start, mode):
    options = f"--tls-auth-clients {mode} --requirepass secret --tls-client-cert-file client.crt --tls-client-key-file client.key"
    server = start(options)
    health = [OURS, "health", *f"{FILES} {options} --dir {os.getcwd()} --port 0 --tls-port {server.port}".split()]
    assert subprocess.check_output(health, cwd="/", timeout=60) == b"the server is ready\n"
    assert subprocess.run([*health, "--requirepass", "other"], capture_output=True, timeout=60).returncode == 1


def test_the_hardened_example_works_as_it_stands(start):
    section = (REPOSITORY / "docs/operators/security.md").read_text().split("## A hardened configuration")[1]
    setup, configuration = re.findall(r"```\w+\n(.*?)```", section, re.S)[:2]
    subprocess.run(["bash", "-ec", setup], check=True)
    pathlib.Path("simurgh.conf").write_text(configuration)
    server = start(base="--include simurgh.conf")
    app = server.client("app")
    assert app.set("app:a", 1)
    for denied in ["GET", "other"], ["FLUSHALL"], ["SELECT", 1], ["FUNCTION", "FLUSH"]:
        with pytest.raises(redis.exceptions.NoPermissionError):
            app.execute_command(*denied)
    assert not server.serves(context(None)) and not server.serves(context("server"))
    server.client("admin").shutdown()
    server.process.wait(60)
    events = [json.loads(line) for line in pathlib.Path("audit.log").read_text().splitlines()]
    assert {("denied", "app"), ("command", "admin"), ("rejected", None)} <= {(event["event"], event.get("user")) for event in events}
