"""Fixtures of the monitoring tests. Run with: .oracles/venv/bin/pytest tests/monitoring"""
import shlex
import subprocess

import pytest
from nodes import HttpNode
from pykit import ENVIRONMENT, OURS, Group, free_port, kill_all, wait_for


@pytest.fixture
def spawn(tmp_path):
    """Starts another program in a folder of its own, and ends it after the test."""
    processes = []

    def spawn_process(*command):
        folder = tmp_path / str(len(processes))
        folder.mkdir()
        with (folder / "output").open("w") as output:
            process = subprocess.Popen(command, cwd=folder, stdout=output, stderr=output, env=ENVIRONMENT)
        process.folder, process.output = folder, (folder / "output").read_text
        processes.append(process)
        return process

    yield spawn_process
    for process in processes:
        process.kill()
        process.wait()
        print(process.output()[-4000:])


@pytest.fixture
def make_node():
    """Makes nodes that end after the test."""
    nodes = []

    def make(*words, **settings):
        nodes.append(HttpNode(*words, **settings))
        return nodes[-1]

    yield make
    for node in nodes:
        print(node.output()[-4000:])
    kill_all(nodes)


@pytest.fixture
def start(make_node, tmp_path):
    def start_node(options="", **waiting):
        port = free_port()
        return make_node(OURS, tmp_path / f"node-{port}", *shlex.split(options), port=port).start(**waiting)

    return start_node


@pytest.fixture
def group(make_node, tmp_path, request):
    """Three nodes by their names, once all of them find their group ok. A parameter has options for each name."""
    own = {name: options.split() for name, options in getattr(request, "param", {}).items()}
    nodes = {node.name: node for node in Group(tmp_path, own=own, make=make_node).nodes}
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
