"""The Debian package on a fresh Debian with a running systemd."""

import pytest
import redis
from kit import PACKAGING, client, only, run, wait_until
from machine import boot

CONFIG = "/etc/simurgh/simurgh.conf"
LOG = "/var/log/simurgh/simurgh.log"
UPGRADE = "simurgh upgrade /usr/bin/simurgh --dir /var/lib/simurgh --no-verify --probation 1 --timeout 60"


@pytest.fixture(scope="module")
def deb(packages):
    return only(packages.glob("*.deb"))


@pytest.fixture(scope="module")
def next_deb(deb, tmp_path_factory):
    folder = tmp_path_factory.mktemp("next")
    run("dpkg", "--extract", deb, folder)
    programs = ["--binary", folder / "usr/bin/simurgh", "--simulator", folder / "usr/bin/simurgh-sim"]
    run(PACKAGING / "build", "deb", *programs, "--revision", 2, "--output", folder)
    return only(folder.glob("*.deb"))


@pytest.fixture(scope="module")
def booted(tmp_path_factory):
    with boot(tmp_path_factory.mktemp("machine") / "debian") as machine:
        yield machine


@pytest.fixture
def machine(booted, deb):
    """The package is newly installed, and the server has one key."""
    try:
        print(booted.install(deb))
        assert client().set("key", "value", nx=True)
        yield booted
    finally:
        print(booted.output(f"journalctl --unit simurgh --lines 20; tail -n 30 {LOG}"))
        booted.sh("dpkg --purge simurgh; rm -rf /var/lib/simurgh /var/log/simurgh /etc/simurgh /etc/systemd/system/simurgh.*")
        booted.sh("systemctl reset-failed")


def test_the_service_runs_confined_and_can_write_all_its_files(machine):
    assert (machine.service("ActiveState"), machine.service("UnitFileState")) == ("active", "enabled")
    process = f"/proc/{machine.service('MainPID')}"
    assert machine.sh(f"stat -c %U {process}") == "simurgh"
    assert "CapBnd:\t0000000000000000" in machine.sh(f"cat {process}/status")
    assert machine.sh(f"findmnt --tab-file {process}/mountinfo -no OPTIONS /").startswith("ro,")
    server = client()
    assert server.eval("return redis.call('GET', KEYS[1])", 1, "key") == "value"
    assert server.save() and server.config_rewrite() and server.bgrewriteaof()
    assert machine.sh(f"stat -c %a {CONFIG} /var/lib/simurgh").split() == ["640", "750"]
    assert machine.sh(f"simurgh health {CONFIG}") == "the server is ready"
    assert machine.output(f"grep -E 'ERROR|cannot|os error|lowered' {LOG}") == ""
    assert machine.sh("systemd-analyze verify --man=no simurgh.service simurgh.socket") == ""
    machine.sh("systemd-analyze security --offline=yes --threshold=20 /usr/lib/systemd/system/simurgh.service")


def test_no_file_lies_in_a_folder_that_is_a_link_into_usr(deb):
    paths = [line.split()[5] for line in run("dpkg-deb", "--contents", deb).splitlines()]
    assert {path.split("/")[1] for path in paths} == {"", "etc", "usr"}


def test_an_upgrade_keeps_data_and_configuration(machine, next_deb):
    assert client().config_set("maxmemory", 123456789) and client().config_rewrite()
    machine.install(next_deb)
    assert machine.sh(f"readlink /proc/{machine.service('MainPID')}/exe") == "/usr/bin/simurgh"
    assert client().get("key") == "value"
    assert client().config_get("maxmemory") == {"maxmemory": "123456789"} and client().config_rewrite()


def test_an_upgrade_leaves_the_server_running_if_its_configuration_is_refused(machine, next_deb):
    machine.sh(f"echo 'maxmemory plenty' >>{CONFIG}")
    assert "was not restarted" in machine.install(next_deb)
    assert client().get("key") == "value"


def test_an_upgrade_leaves_a_disabled_service_stopped(machine, next_deb):
    machine.sh("systemctl disable --now simurgh")
    machine.install(next_deb)
    assert (machine.service("ActiveState"), machine.service("UnitFileState")) == ("inactive", "disabled")


def test_removal_and_purge_stop_the_server_and_keep_the_data(machine, deb):
    for action, keeps_config in ("--remove", True), ("--purge", False):
        machine.sh(f"dpkg {action} simurgh")
        pytest.raises(redis.ConnectionError, client().ping)
        assert (machine.root / "etc/simurgh").exists() == keeps_config
        machine.install(deb)
        assert client().get("key") == "value"


def test_the_log_continues_after_logrotate(machine):
    assert machine.sh("logrotate --force /etc/logrotate.d/simurgh") == ""
    client().eval("redis.log(redis.LOG_WARNING, 'rotated')", 0)
    assert "rotated" in machine.sh(f"cat {LOG}") and "Ready to accept" in machine.sh(f"cat {LOG}.1")


def test_simurgh_upgrade_keeps_connections_and_the_service_stops_cleanly(machine):
    server = client()
    connection, process = server.client_id(), server.info()["process_id"]
    machine.sh(UPGRADE)
    assert server.client_id() == connection and server.info()["process_id"] != process
    assert server.set("key", "later")
    machine.sh("systemctl stop simurgh")
    assert machine.service("Result") == "success"
    machine.sh("systemctl start simurgh")
    assert client().get("key") == "later"


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_the_watchdog_restarts_a_server_with_a_stuck_core(machine, is_upgraded):
    folder = machine.root / "etc/systemd/system/simurgh.service.d"
    folder.mkdir()
    (folder / "test.conf").write_text("[Service]\nWatchdogSec=8\nLimitCORE=0\nEnvironment=SIMURGH_ENABLE_DEBUG_COMMAND=yes\n")
    machine.sh("systemctl daemon-reload; systemctl restart simurgh")
    if is_upgraded:
        machine.sh(UPGRADE)
    for _ in range(3):
        last = machine.service("WatchdogTimestampMonotonic")
        wait_until("the next sign of life", lambda: machine.service("WatchdogTimestampMonotonic") != last)
    pytest.raises(redis.ConnectionError, client().execute_command, "DEBUG", "SLEEP", 600)
    assert wait_until("the restart", lambda: client().get("key")) == "value"
    assert machine.service("NRestarts") == "1"


def test_the_socket_starts_the_server_and_outlasts_an_upgrade(machine, next_deb):
    machine.sh("systemctl stop simurgh; systemctl enable --now simurgh.socket")
    assert machine.service("ActiveState") == "inactive"
    assert client().get("key") == "value"
    machine.install(next_deb)
    machine.sh("systemctl stop simurgh.service")
    assert client().get("key") == "value"


def test_lintian_has_no_complaint(deb):
    run("lintian", "--allow-root", "--fail-on", "error,warning", deb)
