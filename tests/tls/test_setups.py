"""Runs each certificate set-up on Simurgh and on Redis 8.8: as a server, as a replica, and with `simurgh follow`."""

import contextlib
import re
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from pki import AUTHORITY, Identity, Pki, openssl
from pykit import ENVIRONMENT, OURS, Server, free_port, program, wait_for
from setups import ROLES, SETUPS, Setup

REDIS = program("redis-8.8.0")
VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]
# Lets the peer present weak certificates, so that the program under test is the one that decides.
ANY_STRENGTH = "ALL:!aNULL:@SECLEVEL=0"
LENIENT_OPENSSL = f"""
openssl_conf = all
[all]
ssl_conf = ssl
[ssl]
system_default = lenient
[lenient]
CipherString = {ANY_STRENGTH}
"""


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("pki"))


class Trial:
    """The files of one set-up, and the servers that use them."""

    def __init__(self, setup: Setup, pki: Pki, folder: Path, servers: contextlib.ExitStack) -> None:
        self.setup, self.folder, self.servers = setup, folder, servers
        self.own = (setup.own or pki.own).save(folder / "own")
        self.peer = (setup.peer or pki.peer).save(folder / "peer")
        self.peer_trusts = folder / "peer-trusts.pem"
        self.peer_trusts.write_bytes(setup.peer_trusts or pki.root.certificate)
        self.trusted = folder / "trusted"
        if setup.uses_folder:
            self.trusted.mkdir()
            for number, one in enumerate(re.findall(rb"-+BEGIN.*?END CERTIFICATE-+\n", setup.trusted, re.S)):
                (self.trusted / f"{number}.pem").write_bytes(one)
            openssl("rehash", self.trusted)
        else:
            self.trusted.write_bytes(setup.trusted or pki.root.certificate)

    def start_primary(self) -> Server:
        (self.folder / "openssl.cnf").write_text(LENIENT_OPENSSL)
        options = ["--tls-cert-file", self.peer[0], "--tls-key-file", self.peer[1]]
        options += ["--tls-ca-cert-file", self.peer_trusts, "--repl-diskless-sync", "no", "--hz", 100]
        environment = {"OPENSSL_CONF": str(self.folder / "openssl.cnf")}
        return self.servers.enter_context(Server(REDIS, *options, tls=True, environment=environment))

    def start(self, path: str, *more: object, environment: dict[str, str] | None = None) -> tuple[Server, int]:
        """Returns the server, which may have refused to start, and its TLS port."""
        port = free_port()
        options = ["--tls-port", port, "--tls-cert-file", self.own[0], "--tls-key-file", self.own[1]]
        options += ["--tls-ca-cert-dir" if self.setup.uses_folder else "--tls-ca-cert-file", self.trusted]
        options += ["--tls-key-file-pass", self.setup.passphrase, "--appendonly", "no", *more]
        server = Server(path, *options, until="Ready to accept", may_fail=True, environment=environment)
        return self.servers.enter_context(server), port

    def client(self, version: ssl.TLSVersion) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.minimum_version = context.maximum_version = version
        context.set_ciphers(ANY_STRENGTH)
        context.load_verify_locations(self.peer_trusts)
        context.load_cert_chain(*self.peer)
        return context

    def verdicts(self, server: Server, port: int) -> dict[str, bool]:
        """Says for each role whether it works."""
        if server.has_ended():
            return dict.fromkeys(ROLES, False)
        versions = VERSIONS[1:] if self.setup.needs_tls_1_3 else VERSIONS
        served = {ping(port, self.client(version)) is not None for version in versions}
        assert len(served) == 1, f"the versions of TLS disagree:\n{server.output()}"
        return {"server": served.pop(), "replica": wait_for(lambda: link_state(server)) == "up"}

    def follow(self, primary: Server, target: Server) -> subprocess.CompletedProcess[str]:
        options = ["--cacertdir" if self.setup.uses_folder else "--cacert", self.trusted]
        options += ["--cert", self.own[0], "--key", self.own[1]]
        urls = [f"rediss://127.0.0.1:{primary.port}", f"redis://127.0.0.1:{target.port}"]
        command = [OURS, "follow", *options, *urls]
        return subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=120)


@pytest.fixture
def trial(pki, tmp_path):
    with contextlib.ExitStack() as servers:
        yield lambda setup: Trial(setup, pki, tmp_path, servers)


def ping(port: int, context: ssl.SSLContext, session: ssl.SSLSession | None = None):
    """Returns None if the server does not answer. Otherwise returns the session, and whether it was resumed."""
    with (
        contextlib.suppress(ssl.SSLError, ConnectionError),
        socket.create_connection(("127.0.0.1", port), 60) as plain,
        context.wrap_socket(plain, session=session) as connection,
    ):
        connection.sendall(b"PING\r\n")
        if connection.recv(100) == b"+PONG\r\n":
            return connection.session, connection.session_reused
    return None


def link_state(replica: Server) -> str | None:
    if b"master_link_status:up" in replica.command("INFO", "replication"):
        return "up"
    failures = ["is down", "Error condition on socket", "Error reply to PING", "Failed to read", "Sending command to"]
    return "refused" if any(failure in replica.output() for failure in failures) else None


def lines_with(server: Server, *texts: str) -> list[str]:
    return [line for line in server.output().splitlines() if all(text in line for text in texts)]


@pytest.mark.parametrize("name", SETUPS)
def test_the_verdict_is_that_of_redis_or_its_cause_is_named(name, pki, trial):
    setup = SETUPS[name](pki)
    files = trial(setup)
    primary = files.start_primary()
    replicate = ["--tls-replication", "yes", "--replicaof", "127.0.0.1", primary.port]
    works = {role: not (setup.cause and role in setup.refused_as) for role in ROLES}

    ours, port = files.start(OURS, *replicate)
    assert files.verdicts(ours, port) == works, ours.output()
    if ours.has_ended():
        assert lines_with(ours, "Failed to configure TLS", setup.cause), ours.output()
    else:
        for role, context in ("server", "The TLS handshake with"), ("replica", "The link to the primary"):
            if not works[role]:
                wait_for(lambda context=context: lines_with(ours, context, setup.cause), setup.cause)
        if setup.warning:
            assert lines_with(ours, "TLS: ", setup.warning), ours.output()
        elif not setup.cause:
            assert not lines_with(ours, "TLS: ")

    if setup.warning or ours.has_ended():
        check_that_check_config_agrees(ours, setup.warning or setup.cause)
    check_follow(files, primary, ours, works["replica"])

    redis, port = files.start(REDIS, *replicate)
    expected = {role: verdict != setup.redis_differs for role, verdict in works.items()}
    assert files.verdicts(redis, port) == expected, redis.output()


def check_that_check_config_agrees(server: Server, text: str) -> None:
    ports = ["--port", str(free_port()), "--tls-port", str(free_port())]
    command = [OURS, "check-config", *server.process.args[1:], *ports]
    done = subprocess.run(command, cwd=server.folder, env=ENVIRONMENT, capture_output=True, text=True, timeout=120)
    assert (done.returncode != 0) == server.has_ended() and text in done.stdout + done.stderr, done


def check_follow(files: Trial, primary: Server, replica: Server, works: bool) -> None:
    done = files.follow(primary, replica)
    if files.setup.passphrase:
        # The tool takes no passphrase.
        assert done.returncode != 0 and "the key is encrypted" in done.stderr, done.stderr
    elif works:
        assert "Compared keys" in done.stdout, done.stderr
    else:
        assert done.returncode != 0 and files.setup.cause in done.stderr, done.stderr


def test_a_cause_is_logged_once(pki, trial):
    files = trial(Setup(peer=pki.below_middle))
    server, port = files.start(OURS, "--loglevel", "debug")
    for _ in range(5):
        assert not ping(port, files.client(VERSIONS[1]))
    wait_for(lambda: len(lines_with(server, "closed the connection", "unknown authority")) == 5)
    assert len(lines_with(server, "The TLS handshake with 127.0.0.1:")) == 1


def test_plain_text_and_a_missing_certificate_are_explained(trial):
    files = trial(Setup())
    server, port = files.start(OURS)
    with socket.create_connection(("127.0.0.1", port), 60) as plain:
        plain.sendall(b"*1\r\n$4\r\nPING\r\n")
        wait_for(lambda: lines_with(server, "the peer does not speak TLS"))
    anonymous = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    anonymous.check_hostname = False
    anonymous.load_verify_locations(files.peer_trusts)
    assert not ping(port, anonymous)
    wait_for(lambda: lines_with(server, "the peer sent no certificate"))


def test_the_start_names_each_address(trial):
    server, port = trial(Setup()).start(OURS, "--unixsocket", "socket")
    assert lines_with(server, f"listening on 127.0.0.1:{port} with TLS")
    assert re.search(rf"listening on 127.0.0.1:{server.port}$", server.output(), re.M)
    assert lines_with(server, "listening on the Unix socket", "socket")


def test_an_authority_that_expires_admits_no_resumed_session(pki, trial):
    lasting = pki.issue("brief", None, AUTHORITY)
    files = trial(Setup(peer=pki.issue("peer", lasting)))
    server, port = files.start(OURS)
    client = files.client(VERSIONS[1])
    # A busy machine may need more time to resume a session while the authority is valid.
    for seconds in 1, 4, 16:
        brief: Identity = pki.issue_dated("brief", None, AUTHORITY, (-60, seconds), key=lasting.key)
        files.trusted.write_bytes(brief.certificate)
        assert server.command("CONFIG", "SET", "tls-ca-cert-file", files.trusted) == b"OK"
        answers = [ping(port, client)]

        def is_refused(answers=answers):
            if answers[-1]:
                answers.append(ping(port, client, answers[-1][0]))
            return not answers[-1]

        wait_for(is_refused, pause=0.1)
        if len(answers) > 2:
            break
    assert len(answers) > 2 and all(is_resumed for _, is_resumed in answers[1:-1])
    wait_for(lambda: lines_with(server, "The TLS handshake with", "'CN=brief' expired"))


def test_a_certificate_file_that_hangs_stops_no_client(pki, trial, tmp_path):
    library, hang = tmp_path / "hanging.so", tmp_path / "hang"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("hanging.c"), "-ldl"], check=True)
    files = trial(Setup())
    environment = {"LD_PRELOAD": str(library), "HANG_WHILE": str(hang)}
    server, port = files.start(OURS, "--tls-auto-reload-interval", 1, environment=environment)
    hang.touch()
    wait_for(lambda: hang.read_text() == "waiting")
    assert ping(port, files.client(VERSIONS[1]))
    assert b"hangs" in server.command("CONFIG", "SET", "tls-cert-file", files.own[0])
    pki.peer.save(tmp_path / "own")
    hang.unlink()
    wait_for(lambda: lines_with(server, "reloaded successfully"))
