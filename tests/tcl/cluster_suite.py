"""Selects the tests of `run --cluster`, and prepares a copy of a suite for them.

No assertion is changed. One cluster gets a longer `group-timeout-ms`, and a slice reshards with a tenth of the writes.
"""

import pathlib
import re

# The files that do not need gossip, each with the number of tests that the suite's own server passes.
# The slowest come first.
TESTS = {
    "valkey": {
        "resharding": 7,
        "slot-stats": 41,
        "cluster-migrateslots": 99,
        "manual-failover": 33,
        # Two more for each primary that it happens to stop.
        "failover": 86,
        "slot-migration": 21,
        "cluster-slots": 8,
        "cli": 40,
        "cluster-shards": 22,
        "clusterscan": 19,
        "consistency-check": 4,
        "announce-client-ip": 8,
        "multidb": 12,
        "diskless-load-swapdb": 3,
        "replica-in-sync": 7,
        "no-failover-option": 8,
        "acl": 3,
        "announce-client-ports": 2,
        "announced-endpoints": 3,
        "availability-zone": 3,
        "base": 13,
        "cluster-flush-slot": 3,
        "cluster-nodes-slots": 3,
        "faildet": 7,
        "half-migrated-slot": 8,
        "manual-takeover": 10,
        "misc": 5,
        "multi-slot-operations": 4,
        "pubsub": 3,
        "pubsubshard": 6,
        "pubsubshard-slot-migration": 7,
        "replica-detach": 2,
        "replica-redirect": 2,
        "scripting": 8,
        "sharded-pubsub": 7,
        "shutdown": 1,
        "slot-migration-response": 3,
        "transactions-on-replica": 10,
        "update-msg": 15,
    },
    "redis-8.2": {
        "cli": 16,
        "announced-endpoints": 3,
        "misc": 2,
        "multi-slot-operations": 4,
        "scripting": 6,
        "sharded-pubsub": 6,
    },
}
# Valkey's other files, by the reason for which they do not run. The tests that each names count as failed.
LEFT_OUT = {
    "drop, forge or count the packets and links of gossip": {
        "cluster-multiple-meets": 5,
        "cluster-reliable-meet": 7,
        "hostnames": 7,
        "info": 7,
        "links": 6,
        "packet": 3,
        "slot-ownership": 4,
    },
    "read Valkey's log for the ranks, votes and suspicions of an election by gossip": {
        "auto-failover-on-shutdown": 2,
        "failover2": 12,
        "failure-marking": 4,
        "faster-failover": 3,
        "human-announced-nodename": 4,
        "noaddr": 1,
    },
    "read or edit nodes.conf, or expect Valkey's rules for the names in it": {
        "cluster-aux-field-validation": 22,
        "divergent-cluster-shardid-conf": 1,
        "shardid-propagation": 6,
    },
    "need replicas that move to a primary without any": {"replica-migration": 6, "replica-migration-slow": 2},
    "need cluster-replica-validity-factor": {"slave-stop-cond": 9},
    "need an older Valkey as a node of the same cluster": {"cross-version-cluster": 2},
    "need the suite's mode for TLS, which this runner has only for unit/tls": {"cluster-response-tls": 5},
    "are too heavy for two cores: up to 18 nodes, or thousands of open slots": {
        "many-slot-migration": 6,
        "slave-selection": 16,
    },
}
SHORT = {
    "valkey": ["half-migrated-slot", "pubsubshard-slot-migration", "transactions-on-replica"],
    "redis-8.2": ["scripting", "multi-slot-operations"],
}
# Each suite's `cli` tests its own client, which is newer than that of the other runs.
# Paths are below the oracles' folder.
CLIENTS = {"valkey": "valkey-cli/valkey-cli", "redis-8.2": "redis-8.8.0/redis-cli"}
FOLDER = "unit/cluster/"
# Nearly half of this file is about Valkey's own protocol for migrations.
# It counts in the scores, and not for their floor.
MOSTLY_INTERNAL = {FOLDER + "cluster-migrateslots"}
# Valkey reports the start of a cluster like a test.
FIXTURE = re.compile(r"(Setup|Teardown) start_cluster")


def files(suite: str, is_short: bool) -> list[str]:
    return [FOLDER + name for name in (SHORT if is_short else TESTS).get(suite, [])]


def _replace(path: pathlib.Path, old: str, new: str) -> None:
    code = path.read_text()
    assert old in code, f"{path} no longer has `{old}`"
    path.write_text(code.replace(old, new))


def prepare(tests: pathlib.Path, suite: str, is_part: bool) -> None:
    if suite == "valkey":
        # The primary sleeps for 2 s, which is just when a handover gives up by default. This allows Valkey's 5 s.
        start = "can't talk with the master.\nstart_cluster 5 5 {"
        _replace(tests / f"{FOLDER}manual-failover.tcl", start, start + "overrides {group-timeout-ms 2500} ")
        if is_part:
            # The writes go one at a time. All of them would take a slow machine a quarter of an hour.
            _replace(tests / f"{FOLDER}resharding.tcl", "set numops 200000", "set numops 20000")
    if suite == "redis-8.2":
        # Redis's nodes agree on a secret by gossip, and the start of a cluster waits for that.
        _replace(tests / "support/cluster_util.tcl", "[R $j debug internal_secret]", "{}")


def score(suite: str, file: str, passed: list[str], others: int) -> tuple[int, int]:
    """How many tests have passed, and of how many. Those that were left out or never reached count as failed."""
    count = sum(not FIXTURE.match(name) for name in passed)
    return count, max(TESTS.get(suite, {}).get(file.removeprefix(FOLDER), 0), count + others)


def left_out_tests(tests: pathlib.Path) -> int:
    """How many tests the files of LEFT_OUT have. Each of Valkey's files must either run or be there."""
    counts = {name: count for files in LEFT_OUT.values() for name, count in files.items()}
    found = sorted(path.stem for path in (tests / FOLDER).glob("*.tcl"))
    assert found == sorted([*TESTS["valkey"], *counts]), "a file of Valkey's suite is listed twice or not at all"
    return sum(counts.values())
