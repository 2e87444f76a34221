"""The metrics of a failing audit file and of users' limits."""

import os
import resource

import pytest
from pykit import Connection, ErrorReply, wait_for

AUDITED = "--audit-file audit --audit-writes yes --appendonly no"


def audit_metrics(node):
    metrics = node.metrics()
    return metrics["simurgh_audit_last_write_status"], metrics["simurgh_audit_queued_bytes"] > 0


def test_a_failing_audit_file_shows_until_it_is_written_again(start):
    node = start(AUDITED)
    wait_for(lambda: audit_metrics(node) == (1, False))
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (20_000, resource.RLIM_INFINITY))
    client = node.client()
    wait_for(lambda: client.set("k" * 1000, 1) and audit_metrics(node) == (0, True))
    assert client.info("stats")["audit_last_write_status"] == "err"
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    wait_for(lambda: audit_metrics(node) == (1, False))


def test_a_hanging_audit_file_shows_as_queued_bytes(start):
    node = start(AUDITED)
    (node.folder / "audit").unlink()
    os.mkfifo(node.folder / "audit")
    client = node.client()
    for _ in range(20):
        client.set("k" * 1000, 1)
    assert node.metrics()["simurgh_audit_queued_bytes"] > 20_000


@pytest.mark.parametrize(
    "limit, words",
    [
        ("maxops=1", ["GET", "app:large"]),
        ("maxbandwidth=100", ["GET", "app:large"]),
        ("maxreply=100", ["GET", "app:large"]),
        ("maxmemory=100", ["APPEND", "app:large", "more"]),
        ("maxconnections=1", ["AUTH", "app", "secret"]),
    ],
)
def test_each_limit_of_a_user_counts_its_refusals(start, limit, words):
    node = start()
    node.client().set("app:large", "v" * 10_000)
    node.client().execute_command("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all", limit)
    assert node.metrics()["simurgh_user_limit_refusals_total"] == 0
    with Connection(node.port) as first, Connection(node.port) as second:
        assert first.command("AUTH", "app", "secret") == b"OK"
        sender = second if words[0] == "AUTH" else first
        wait_for(lambda: isinstance(reply := sender.command(*words), ErrorReply) and reply.startswith(b"USERLIMIT"))
    assert node.metrics()["simurgh_user_limit_refusals_total"] == 1


def test_a_scrape_over_the_limit_counts_too(start):
    node = start("--user scraper on >secret +info maxops=1")
    wait_for(lambda: node.get("/metrics", user="scraper:secret").status == 429)
    assert node.metrics()["simurgh_user_limit_refusals_total"] == 1
