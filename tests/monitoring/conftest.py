"""Fixtures of the monitoring tests. Run with: .oracles/venv/bin/pytest tests/monitoring"""
import subprocess

import pytest
from nodes import Node
from pykit import ENVIRONMENT, OURS, free_port, wait_for
from pykit.server import panic_in


@pytest.fixture
def spawn(tmp_path):
    """Starts a program in a folder of its own, and ends it after the test."""
    processes = []

    def spawn_process(*command):
        folder = tmp_path / str(len(processes))
        folder.mkdir()
        with (folder / "output").open("w") as output:
            # SIGXFSZ stays ignored, so a limit on the size of files acts like a full disk.
            process = subprocess.Popen(command, cwd=folder, stdout=output, stderr=output, env=ENVIRONMENT, restore_signals=False)
        process.folder, process.output = folder, (folder / "output").read_text
        processes.append(process)
        return process

    yield spawn_process
    for process in processes:
        process.kill()
        process.wait()
        print(process.output()[-4000:])
    assert not [panic for process in processes if (panic := panic_in(process.output()))]


@pytest.fixture
def start(spawn):
    return lambda options="", program=OURS, **more: Node(spawn, program, options, **more)


@pytest.fixture
def group(start, request):
    """Three nodes by their names, once all of them find their group ok. A parameter has options for each name."""
    options = getattr(request, "param", {})
    ports = {name: (free_port(), free_port()) for name in "abc"}
    peers = " ".join(f"127.0.0.1:{port}@{group_port}" for port, group_port in ports.values())
    nodes = {
        name: start(f"--group-node-name {name} --group-port {group_port} --group-peers {peers} {options.get(name, '')}", port=port)
        for name, (port, group_port) in ports.items()
    }
    wait_for(lambda: all(node.metrics().get("simurgh_group_state{state=ok}") for node in nodes.values()))
    return nodes


@pytest.fixture
def lone_cluster(start):
    """A cluster of one node, with all slots."""
    node = start(f"--cluster-enabled yes --group-port {free_port()}")
    wait_for(lambda: node.metrics().get("simurgh_group_is_primary"))
    node.client().execute_command("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    wait_for(lambda: node.metrics()["redis_cluster_state"])
    return node
