"""A node, a group and a cluster, with the steps that docs/operators gives for each. None may lose a write in a kill."""

import hashlib
import re
import shutil
import ssl
import subprocess
import time
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pykit
from binaries import Binaries
from nodes import InstalledNode
from pykit import ENVIRONMENT, REPOSITORY, Login, Node, wait_for
from pykit.node import panic_in

_TOOL_SECONDS_MAX = 600
_SETTLE_SECONDS_MAX = 120
# Long enough for a failover, and for writes that the killed node must fetch.
_DOWN_SECONDS = 3
# By default the file would be rewritten about once in a run, so its size could not be judged.
_FREQUENT_REWRITES = "auto-aof-rewrite-min-size 4mb\n"


class Deployment(pykit.Deployment, ABC):
    name: str
    nodes: list[InstalledNode]
    # What apps/ needs to connect.
    access: dict[str, object]
    _cli_options: list[object]

    def __init__(self, folder: Path, binaries: Binaries) -> None:
        self.folder = folder / self.name
        self.folder.mkdir()
        self._backup = self.folder / "backup"
        self._packaged = binaries.packaged
        self._installed = self.folder / "simurgh"
        self._install(binaries.released)

    def start(self) -> None:
        for node in self.nodes:
            node.start()
        self.settle()

    def settle(self) -> None:
        def is_whole() -> bool:
            self._check_health()
            return True

        self.wait_for(is_whole, f"a whole {self.name}", _SETTLE_SECONDS_MAX, pause=0.5)

    def kill(self, node: Node) -> None:
        node.kill()
        time.sleep(_DOWN_SECONDS)
        node.start()

    def command(self, *words: object) -> str:
        """Runs a command on the node that has its key."""
        return self._tool("cli", "-e", *self._cli_options, *words).splitlines()[-1]

    def judge_logs(self) -> None:
        for log in [*self.folder.glob("*/*.log"), self.folder / "tools.log"]:
            panic = panic_in(log.read_text(errors="replace"))
            assert not panic, f"{log} has {panic}"

    def _install(self, binary: Path) -> None:
        subprocess.run(["install", binary, self._installed], check=True)

    def _tool(self, *words: object) -> str:
        """Runs the installed binary, and keeps what it prints in tools.log."""
        command = [str(word) for word in (self._installed, *words)]
        done = subprocess.run(
            command,
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=_TOOL_SECONDS_MAX,
            check=False,
        )
        with (self.folder / "tools.log").open("a") as log:
            print(time.strftime("%T"), "simurgh", *words, f"\n{done.stdout}", file=log)
        assert done.returncode == 0, f"{command[1:]} ends with {done.returncode}:\n{done.stdout[-2000:]}"
        return done.stdout

    def _upgrade_node_by_node(self, tool: str, *address: object) -> None:
        """The tool shuts each node down, and this is the supervisor that starts it again."""
        self.back_up()
        self._install(self._packaged)
        starts = [node.starts for node in self.nodes]
        with ThreadPoolExecutor(1) as pool:
            restart = pool.submit(self._tool, tool, "restart", *address)
            while wait([restart], timeout=0.1).not_done:
                for node in self.nodes:
                    if node.has_ended():
                        node.start()
            restart.result()
        assert [node.starts - 1 for node in self.nodes] == starts, "not every node has restarted once"
        self._tool(tool, "finish-upgrade", *address)
        wait_for(self._has_newest_protocol, "the newest protocol on all nodes", pause=0.5)

    def _has_newest_protocol(self) -> bool:
        for node in self.nodes:
            text = node.ask("INFO", "group").decode()
            assert len(set(re.findall(r"(?:group_protocol:|protocol_max[=:])(\d+)", text))) == 1, text
        return True

    def back_up(self) -> None:
        shutil.rmtree(self._backup, ignore_errors=True)
        self._write_backup()

    @abstractmethod
    def _check_health(self) -> None: ...

    @abstractmethod
    def _write_backup(self) -> None: ...

    @abstractmethod
    def restore(self) -> None:
        """Replaces all data by the last backup."""

    @abstractmethod
    def upgrade(self) -> None: ...


class Single(Deployment):
    name = "node"

    def __init__(self, folder: Path, binaries: Binaries) -> None:
        super().__init__(folder, binaries)
        self._node = InstalledNode(self._installed, self.folder / "6379", 6379)
        self._node.configure(_FREQUENT_REWRITES)
        self.nodes = [self._node]
        self._cli_options = ["-p", self._node.port]
        self.access = {"kind": self.name, "ports": [self._node.port]}

    def _check_health(self) -> None:
        self._node.ask("DBSIZE")

    def _write_backup(self) -> None:
        self._tool("backup", self._node.data, self._backup)

    def restore(self) -> None:
        self._node.stop()
        self._node.empty()
        self._tool("seed", self._backup, self._node.data)
        self.start()

    def upgrade(self) -> None:
        before = self._node.info("server")["process_id"]
        digest = hashlib.sha256(self._packaged.read_bytes()).hexdigest()
        self._tool("upgrade", self._packaged, "--dir", self._node.data, "--sha256", digest)
        self._install(self._packaged)
        assert self._node.info("server")["process_id"] != before, "the old process still serves"


class Group(Deployment):
    """The group of secure-group.md, from that page's own text. Ports of localhost stand for its machines."""

    name = "group"
    _PORTS = [6381, 6382, 6383]
    _SENTINEL_PORTS = [26381, 26382, 26383]

    def __init__(self, folder: Path, binaries: Binaries) -> None:
        super().__init__(folder, binaries)
        page = (REPOSITORY / "docs/operators/secure-group.md").read_text()
        script, lines, *_ = re.findall(r"```\w+\n(.*?)```", page, re.S)
        self._certificate_script = re.sub(r"db\d", "localhost", script)
        subprocess.run(["bash", "-ec", self._certificate_script], cwd=self.folder, check=True, capture_output=True)
        login = Login("ADMIN_PASSWORD", "admin", self.folder / "ca.crt")
        self.nodes = [InstalledNode(self._installed, self.folder / str(port), port, login) for port in self._PORTS]
        lines = re.sub(r"db(\d):6379", lambda found: f"localhost:{self._PORTS[int(found[1]) - 1]}", lines)
        for node, sentinel_port in zip(self.nodes, self._SENTINEL_PORTS, strict=True):
            node.configure(lines.replace("port 26379", f"port {sentinel_port}") + _FREQUENT_REWRITES)
        self._copy_certificates()
        self._address = [f"rediss://admin:{login.password}@localhost:{self._PORTS[0]}", "--cacert", login.authority]
        self._cli_options = ["-u", *self._address]
        self.access = {"kind": self.name, "ports": self._SENTINEL_PORTS, "authority": str(login.authority)}
        self.access |= {"username": "app", "password": "APP_PASSWORD"}

    def _copy_certificates(self) -> None:
        for node in self.nodes:
            for name in "ca.crt", "node.crt", "node.key":
                shutil.copy(self.folder / name, node.data)

    def _check_health(self) -> None:
        self._tool("group", "status", *self._address)

    def _write_backup(self) -> None:
        self._tool("backup", self.primaries()[0].data, self._backup)

    def restore(self) -> None:
        for node in self.nodes:
            node.stop()
        for node in self.nodes:
            node.empty()
        self._tool("seed", self._backup, self.nodes[0].data)
        # Not earlier: `seed` leaves a folder alone if it has any file.
        self._copy_certificates()
        self.start()

    def upgrade(self) -> None:
        self._upgrade_node_by_node("group", *self._address)

    def renew_certificate(self) -> None:
        same_authority = re.sub(r".*/CN=authority.*\n", "", self._certificate_script)
        subprocess.run(["bash", "-ec", same_authority], cwd=self.folder, check=True, capture_output=True)
        self._copy_certificates()
        new = ssl.PEM_cert_to_DER_cert((self.folder / "node.crt").read_text())

        def is_presented() -> bool:
            ports = self._PORTS + self._SENTINEL_PORTS
            presented = (ssl.get_server_certificate(("127.0.0.1", port), timeout=30) for port in ports)
            return all(ssl.PEM_cert_to_DER_cert(certificate) == new for certificate in presented)

        wait_for(is_presented, "the new certificate on every port", seconds=15, pause=1)


class Cluster(Deployment):
    """Two groups of three, and a third after the reshard. Each has more data than `maxmemory`."""

    name = "cluster"
    _FIRST_PORTS = range(7001, 7007)
    _LATER_PORTS = range(7007, 7010)
    _GROUP_SIZE = 3

    def __init__(self, folder: Path, binaries: Binaries) -> None:
        super().__init__(folder, binaries)
        self.nodes = self._make_nodes(self._FIRST_PORTS, groups=2)
        self._address = f"127.0.0.1:{self.nodes[0].port}"
        self._cli_options = ["-p", self.nodes[0].port]
        self.access = {"kind": self.name, "ports": [node.port for node in self.nodes]}

    def _make_nodes(self, ports: range, groups: int) -> list[InstalledNode]:
        lines = [
            "cluster-enabled yes",
            f"cluster-groups {groups}",
            "group-peers " + " ".join(f"127.0.0.1:{port}" for port in self._FIRST_PORTS),
            "group-secret A_LONG_RANDOM_TEXT",
            "group-durability quorum",
            "storage-engine fjall",
            "maxmemory 16mb",
        ]
        nodes = [InstalledNode(self._installed, self.folder / str(port), port) for port in ports]
        for node in nodes:
            node.configure("\n".join(lines) + "\n")
        return nodes

    def _check_health(self) -> None:
        self._tool("cluster", "status", self._address)
        assert len(self.primaries()) * self._GROUP_SIZE == len(self.nodes), "a group lacks its primary or a member"

    def _write_backup(self) -> None:
        self._tool("cluster", "backup", self._address, self._backup)

    def restore(self) -> None:
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.empty()
        self.start()
        self._tool("cluster", "restore", self._backup, self._address)

    def upgrade(self) -> None:
        self._upgrade_node_by_node("cluster", self._address)

    def reshard(self) -> None:
        for node in self._make_nodes(self._LATER_PORTS, groups=3):
            node.start()
            self.nodes.append(node)
        self.settle()
        self._tool("cluster", "rebalance", self._address, "--yes")
        assert all(primary.ask("DBSIZE") for primary in self.primaries()), "a group has no keys"
