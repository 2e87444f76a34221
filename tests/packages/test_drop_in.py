"""The drop-in image in the place of Redis's. Each client comes from another address than the container's own."""

import json
import os
import shutil
import socket
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import deployments
import pytest
import redis
from engine import BRIDGE, HOST, Container, Image, Service
from kit import PACKAGING, ROOT, client, run, wait_until

Start = Callable[..., Container]


def fill_context(context: Path, request: pytest.FixtureRequest) -> None:
    shutil.copytree(PACKAGING / "container", context / "packaging/container")
    shutil.copy(ROOT / "LICENSE-MIT", context)
    files = context / "target/packages/simurgh-image"
    binary = os.environ.get("DROP_IN_BINARY")
    if binary and not request.config.getoption("built"):
        run("install", "-D", "--strip", binary, files / "usr/bin/simurgh")
    else:
        shutil.copytree(request.getfixturevalue("packages") / "simurgh-image", files)


@pytest.fixture(scope="module")
def image(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Image]:
    store = tmp_path_factory.mktemp("drop-in")
    fill_context(store / "context", request)
    buildah = ["buildah", "--storage-driver=vfs", f"--root={store}/root", f"--runroot={store}/run"]
    run(*buildah, "from", "--name=base", "scratch")
    run(*buildah, "copy", "base", os.environ["SLIM_TREE"], "/")
    run(*buildah, "commit", "--rm", "base", "slim")
    options = ["--format=docker", "--pull-never", "--isolation=chroot", f"--ignorefile={ROOT}/.dockerignore"]
    options += ["--build-arg=FILES=prebuilt", "--build-arg=BASE=localhost/slim", "--target=drop-in"]
    run(*buildah, "build", *options, "-f", PACKAGING / "container/Dockerfile", "-t", "drop-in", store / "context")
    run(*buildah, "from", "--pull-never", "--name=files", "drop-in")
    settings = json.loads(run(*buildah, "inspect", "--type=image", "drop-in", stderr=None))["Docker"]["config"]
    yield Image(Path(run(*buildah, "mount", "files", stderr=None)), settings)
    shutil.rmtree(store)


@pytest.fixture
def launch(image: Image, tmp_path: Path) -> Iterator[Start]:
    """Starts containers that end with the test. Those of one name share their volumes."""
    # A bridge without a hardware address of its own changes it when a container comes or goes.
    run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "up", "type", "bridge")
    run("ip", "address", "add", f"{HOST}/24", "dev", BRIDGE)
    containers: list[Container] = []

    def launch_one(service: Service, name: str = "server") -> Container:
        containers.append(Container(image, service, tmp_path / name))
        return containers[-1]

    yield launch_one
    for container in containers:
        container.remove()
    run("ip", "link", "delete", BRIDGE)


def healthy(container: Container) -> Container:
    wait_until("the health checks", container.is_healthy)
    return container


def application(container: Container) -> redis.Redis:
    has_password = deployments.PASSWORD in container.service.environment.values()
    connection = client(healthy(container).address, password=deployments.PASSWORD if has_password else None)
    wait_until("the server", connection.ping)
    return connection


@pytest.mark.parametrize("name", deployments.ALL)
def test_a_deployment_serves_another_host_and_keeps_what_redis_would_keep(name: str, launch: Start) -> None:
    service = deployments.ALL[name]
    container = launch(service)
    connection = application(container)
    assert connection.client_info()["addr"].startswith(f"{HOST}:")
    assert connection.info()["process_id"] == 1
    assert connection.set("key", "value")
    assert f"Uid:\t{service.user or 999}\t" in container.execute("cat /proc/1/status").stdout
    assert container.stop() == 0
    assert application(launch(service)).get("key") == (None if name in deployments.CACHES else "value")


@pytest.mark.parametrize("name", [name for name, service in deployments.ALL.items() if service.checks])
def test_the_health_checks_fail_without_a_server(name: str, launch: Start) -> None:
    container = launch(replace(deployments.ALL[name], entrypoint=[], command=["sleep", "infinity"]))
    wait_until("the container", container.first_process)
    for check in container.service.checks:
        assert container.execute(check).returncode == 1


def test_a_replica_of_the_chart_follows_its_primary(launch: Start) -> None:
    primary = launch(deployments.BITNAMI)
    assert application(primary).set("key", "value")
    replica = application(launch(deployments.bitnami_replica(primary.address), "replica"))
    assert wait_until("the copy", lambda: replica.get("key")) == "value"


def test_protected_mode_is_off_with_a_warning_unless_a_file_turns_it_on(launch: Start) -> None:
    launch(Service(), "open").wait_for_log("protected mode is off")
    guarded = healthy(launch(Service(command=["/etc/my.conf"], files={"/etc/my.conf": "protected-mode yes"})))
    guarded.wait_for_log("protected mode refuses")
    with socket.create_connection((guarded.address, 6379), timeout=90) as connection:
        assert connection.recv(7, socket.MSG_WAITALL) == b"-DENIED"


@pytest.mark.parametrize(
    "service",
    [
        Service(command=["redis-server", "--hz", "7", "--save", '""'], volumes={}),
        Service(command=["sh", "-c", "exec redis-server --hz 7"]),
        Service(command=["--hz", "7"], user=1234),
        Service(command=["--hz", "7"], limits=["setpriv", "--bounding-set=-all", "--inh-caps=-all"]),
        Service(environment={"REDIS_ARGS": "--hz 7 --bind *"}),
        Service(environment={"VALKEY_EXTRA_FLAGS": "--hz 7", "SIMURGH_VERSION": "0.4"}),
        Service(files={"/redis-stack.conf": "hz 7"}),
    ],
    ids=["no disk", "shell", "own user", "no capabilities", "Stack's variable", "Valkey's variable", "Stack's file"],
)
def test_other_habits_start_the_server(service: Service, launch: Start) -> None:
    connection = application(launch(service))
    assert connection.set("key", "value")
    assert connection.config_get("hz") == {"hz": "7"}


@pytest.mark.parametrize(
    ("service", "advice"),
    [
        (Service(volumes={"/data": None, "/bitnami/redis/data": 1001}), "Mount the data at /data"),
        (Service(command=["--hz", "7"], volumes={"/bitnami/redis/data": 1001}), "Mount the data at /data"),
        (Service(files={"/opt/bitnami/redis/mounted-etc/redis.conf": "requirepass a"}), "settings as options"),
        (Service(environment={"REDIS_PASSWORD": "a"}), "Set SIMURGH_REQUIREPASS"),
    ],
    ids=["volume", "volume and options", "file", "password"],
)
def test_the_settings_of_bitnamis_image_are_not_passed_over(service: Service, advice: str, launch: Start) -> None:
    container = launch(service)
    assert container.process.wait(90) == 1
    container.wait_for_log(advice)


def test_an_upgrade_keeps_the_container_and_its_settings(launch: Start) -> None:
    container = launch(Service(command=["--save", ""]))
    assert application(container).set("key", "value")
    done = container.execute("simurgh upgrade --no-verify --probation 0.1 --timeout 60 /usr/local/bin/redis-server")
    assert done.returncode == 0, done.stdout
    connection = application(container)
    assert connection.get("key") == "value"
    assert connection.config_get("appendonly") == {"appendonly": "no"}
    assert container.stop() == 0
