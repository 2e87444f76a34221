"""Selects the tests of `run --replication`, and prepares a copy of a suite for them. No test's body is changed."""
import re

# Every test in these files counts. The slowest come first.
WHOLE_FILES = ["integration/replication", "integration/replication-psync", "integration/replication-*", "integration/psync2*",
               "integration/block-repl", "integration/failover", "unit/wait"]
# Code that has the tag `repl` or `needs:repl`, starts a replica, or reads the stream. Python and Tcl both use the pattern.
REPLICATES = r'needs:repl|tags[^\n]*[{" ]repl[}" ]|[{ ]repl}|(replicaof|slaveof) +[$\[]|attach_to_replication_stream'
# In the other files under unit/, a test counts if it has such code or such a tag, or runs on a second server that replicates.
ONLY_REPLICATION_TESTS = r"""
set ::replicates {%s}
set ::has_replica 0
rename start_server start_any_server
proc start_server {args} {
    set outer $::has_replica
    if {!$outer && $::cur_test eq "" && ![regexp -nocase $::replicates "tags {$::tags} $args"]} return
    set ::has_replica [expr {$outer || [llength $::servers] > 0}]
    try {uplevel 1 [list start_any_server {*}$args]} finally {set ::has_replica $outer}
}
rename test any_test
proc test {args} {
    if {$::has_replica || [regexp -nocase $::replicates "tags {$::tags [lindex $args 3]} [lindex $args 1]"]} {
        uplevel 1 [list any_test {*}$args]
    }
}
""" % REPLICATES
# Valkey's tests rely on its defaults. Simurgh has those of Redis.
VALKEY_DEFAULTS = "lazyfree-lazy-eviction yes\nlazyfree-lazy-expire yes\nlazyfree-lazy-server-del yes\n"
# These tests begin in a state that an excluded test would have left. The code that sets it up runs before them.
SETUP = {
    "WAITAOF local on server with aof disabled": "r config set appendonly no",
    "Replica output bytes metric": "$A replicaof no one; $B replicaof $A_host $A_port; wait_for_sync $B",
}


def matching(tests, patterns):
    paths = (path for pattern in patterns for path in sorted(tests.glob(pattern + ".tcl")))
    return {str(path.relative_to(tests).with_suffix("")): path for path in paths}


def files(tests):
    """The files to run. Those in unit/cluster and unit/moduleapi need cluster mode or modules."""
    units = matching(tests, ["unit/*", "unit/type/*"])
    parts = {file: path for file, path in units.items() if re.search(REPLICATES, path.read_text("latin-1"), re.I)}
    return list(matching(tests, WHOLE_FILES) | parts)


def is_guessed(file: str) -> bool:
    """Whether only REPLICATES has selected the file. It may match outside any test."""
    return file.startswith("unit/") and file not in WHOLE_FILES


def prepare(tests, suite, file):
    path = tests / f"{file}.tcl"
    code = path.read_bytes()
    for name, setup in SETUP.items():
        start = f"test {{{name}}}".encode()
        code = code.replace(start, f"{setup}\n".encode() + start)
    if file == "unit/hashexpire":
        # A helper reads this field of INFO keyspace, which has Redis's name here.
        code = code.replace(b"{keys_with_volatile_items=", b"{subexpiry=")
    path.write_bytes(code if file in matching(tests, WHOLE_FILES) else ONLY_REPLICATION_TESTS.encode() + code)
    if suite == "valkey":
        with open(tests / "assets/default.conf", "a") as defaults:
            defaults.write("\n" + VALKEY_DEFAULTS)
