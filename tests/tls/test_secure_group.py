"""Groups with TLS: the text of docs/operators/secure-group.md, and what Sentinel's clients are told on each port."""

import os
import re
import shutil
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
import redis
from pykit import ENVIRONMENT, OURS, REPOSITORY, Node, free_port, kill_all, wait_for

PAGE = (REPOSITORY / "docs/operators/secure-group.md").read_text()
CERTIFICATES, CONFIGURATION, STATUS, APPLICATION = re.findall(r"```\w+\n(.*?)```", PAGE, re.S)
TLS = {"ssl": True, "ssl_ca_certs": "ca.crt"}
ADMIN = {"username": "admin", "password": "ADMIN_PASSWORD"}
WHO_IS_PRIMARY = "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"


def connect(port, **options):
    return redis.Redis("localhost", port, decode_responses=True, socket_timeout=60, **options)


class Machine(Node):
    """Ports of localhost stand for a machine of the page."""

    def __init__(self, name):
        self.plain_port, self.tls_port, self.group_port, self.sentinel_port = (free_port() for _ in range(4))
        super().__init__(OURS, Path(name), port=self.tls_port, file="simurgh.conf", bare=True)

    def launch_with(self, configuration):
        for name in "ca.crt", "node.crt", "node.key":
            shutil.copy(name, self.folder)
        own = configuration.replace("port 6379\n", f"port {self.tls_port}\n")
        own = own.replace("port 26379\n", f"port {self.sentinel_port}\n")
        (self.folder / "simurgh.conf").write_text(f"{own}bind 127.0.0.1\ngroup-port {self.group_port}\n")
        self.launch()

    def group(self):
        return connect(self.tls_port, **TLS, **ADMIN).info("group")


@pytest.fixture
def nodes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    subprocess.run(["bash", "-ec", re.sub(r"db\d", "localhost", CERTIFICATES)], check=True)
    made = [Machine(name) for name in ("db1", "db2", "db3")]
    yield made
    kill_all(made)


def eventually(condition, what):
    return wait_for(condition, what, pause=0.1, passing=(redis.RedisError,))


def primary_of(nodes):
    eventually(lambda: all(node.group()["group_state"] == "ok" for node in nodes), "a whole group")
    return next(node for node in nodes if node.group()["group_role"] == "primary")


def test_the_page_works_as_it_stands(nodes):
    configuration, application = CONFIGURATION, APPLICATION
    for node in nodes:
        configuration = configuration.replace(f"{node.name}:6379", f"localhost:{node.tls_port}@{node.group_port}")
        application = application.replace(f'"{node.name}", 26379', f'"localhost", {node.sentinel_port}')
    for node in nodes:
        node.launch_with(configuration)
    old = primary_of(nodes)
    status = STATUS.replace("db1:6379", f"localhost:{nodes[0].tls_port}").replace("simurgh", '"$0"')
    subprocess.run(["bash", "-ec", status, os.fspath(OURS)], env=ENVIRONMENT, check=True)
    names = {}
    exec(application, names)
    pytest.raises(redis.exceptions.NoPermissionError, names["primary"].get, "other")
    for port in old.tls_port, old.sentinel_port:
        pytest.raises(redis.AuthenticationError, connect(port, **TLS, retry=None).ping)

    admin = connect(old.tls_port, **TLS, **ADMIN)
    admin.config_set("tls-auth-clients-user", "CN")
    admin.execute_command("ACL", "SETUSER", "node", "on", "+sentinel")
    certified = connect(old.sentinel_port, **TLS, ssl_certfile="node.crt", ssl_keyfile="node.key")
    assert certified.execute_command(*WHO_IS_PRIMARY) == ["localhost", str(old.tls_port)]

    admin.execute_command("GROUP", "SWITCHOVER")
    eventually(lambda: old.group()["group_role"] == "replica", "the switchover")
    assert eventually(lambda: names["primary"].incr("app:visits"), "a write") == 2


def test_without_tls_replication_each_client_is_told_its_kind_of_port(nodes):
    peers = " ".join(f"localhost:{node.plain_port}@{node.group_port}" for node in nodes)
    configuration = re.sub("group-peers .*", f"group-peers {peers}", CONFIGURATION)
    for node in nodes:
        node.launch_with(f"{configuration}tls-replication no\nport {node.plain_port}\n")
    old = primary_of(nodes)
    new, asked = (node for node in nodes if node is not old)
    listeners = {}
    clients = {"plain_port": connect(asked.plain_port, **ADMIN), "tls_port": connect(asked.tls_port, **TLS, **ADMIN)}
    for kind, client in clients.items():
        assert client.execute_command(*WHO_IS_PRIMARY) == ["localhost", str(getattr(old, kind))]
        listeners[kind] = client.pubsub()
        listeners[kind].subscribe("+switch-master")
        assert listeners[kind].get_message(timeout=60)["type"] == "subscribe"
    connect(asked.plain_port, **ADMIN).execute_command("GROUP", "SWITCHOVER", new.group()["group_node_name"])
    for kind, listener in listeners.items():
        expected = f"mymaster localhost {getattr(old, kind)} localhost {getattr(new, kind)}"
        assert listener.get_message(timeout=60)["data"] == expected


def test_tls_cluster_encrypts_the_group_port_node_by_node(nodes):
    peers = " ".join(f"localhost:{node.plain_port}@{node.group_port}" for node in nodes)
    configuration = re.sub("group-peers .*", f"group-peers {peers}", CONFIGURATION)
    first, second, plain = nodes
    for node, choice in (first, "yes"), (second, "yes"), (plain, "no"):
        node.launch_with(f"{configuration}tls-replication no\nport {node.plain_port}\ntls-cluster {choice}\n")
    primary_of(nodes)
    context = ssl.create_default_context(cafile="ca.crt")
    address = "localhost", first.group_port

    def greeting():
        with context.wrap_socket(socket.create_connection(address), server_hostname="localhost") as link:
            return link.recv(7)

    # A dialer that is slow to begin is greeted in the clear, and tries again.
    assert wait_for(greeting, "a greeting", passing=(ssl.SSLError,)) == b"SIMURGH"

    # The node without the setting has joined by TLS, because a plain greeting gets no further.
    with socket.create_connection(address) as link:
        link.sendall(link.recv(100))
        assert link.recv(1) == b""

    # TLS that fails is not dropped.
    for node in first, second:
        connect(node.plain_port, **ADMIN).config_set("tls-protocols", "TLSv1.3")
    connect(plain.plain_port, **ADMIN).config_set("tls-protocols", "TLSv1.2", "tls-cluster", "yes")
    eventually(lambda: "TLS has failed" in plain.output(), "the warning")
    admin = connect(plain.plain_port, **ADMIN)
    eventually(lambda: admin.info("group")["group_state"] == "no-majority", "its isolation")
    admin.config_set("tls-protocols", "TLSv1.3")
    primary_of(nodes)


def test_tls_cluster_refuses_a_plain_migration_and_encrypts_its_own(nodes):
    peers = " ".join(f"localhost:{node.plain_port}@{node.group_port}" for node in nodes)
    configuration = re.sub("group-peers .*", f"group-peers {peers}", CONFIGURATION)
    cluster = "cluster-enabled yes\ncluster-groups 3\nmasteruser admin\nmasterauth ADMIN_PASSWORD\n"
    for node in nodes:
        node.launch_with(f"{configuration}tls-replication no\nport {node.plain_port}\n{cluster}")
    # The slot of the key belongs to the first node.
    source, target = (connect(node.plain_port, **ADMIN) for node in nodes[:2])
    eventually(lambda: source.set("b", "secret") and target.info("group")["group_state"] == "ok", "the cluster")
    migration = "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.execute_command("CLUSTER", "MYID")

    target.config_set("tls-cluster", "yes")
    eventually(lambda: source.execute_command(*migration), "the order")
    eventually(lambda: "has refused a plain connection" in nodes[0].output(), "the refusal")

    source.config_set("tls-cluster", "yes")
    eventually(lambda: source.execute_command(*migration), "the second order")
    eventually(lambda: target.get("b") == "secret", "the key")
