"""Adds waits to the tests that take a reply on one connection for proof that another connection has been served.

That holds in a server with one loop. Here each core has a loop, and one may lag. No assertion is changed.
"""

from pathlib import Path

# For each file: a test, a line of it, and the condition to wait for before that line.
WAITS = {
    "support/util": [
        (
            "proc verify_log_message",
            "set result [exec tail",
            # A line reaches the file through the log's thread and the adapter.
            "[string match $pattern [exec tail -n +$from_line < [srv $srv_idx stdout]]]",
        ),
    ],
    "unit/introspection": [
        (
            "CLIENT INFO input/output/cmds-processed stats for blocking command",
            "set info_list [r client list]",
            '[get_field_in_client_list $rd_id [r client list] "tot-net-out"] > 5',
        ),
        (
            "CLIENT INFO input/output/cmds-processed stats for blocking command",
            "# Note that the per-client stats",
            '[get_field_in_client_list $rd_id [r client list] "tot-net-out"] > $output2',
        ),
    ],
    "unit/client-eviction": [
        (
            "client no-evict $no_evict",
            "lassign [gen_client] rr cname",
            # Until the large client of the test before is gone, every new client is evicted.
            "[clients_sum tot-mem] < $maxmemory_clients",
        ),
        (
            "evict clients in right order (large to small)",
            "set client_mem [client_field client-$i tot-mem]",
            # The requests of 128 KiB, 1 MiB and 3 MiB have left the sockets.
            "[clients_sum qbuf] >= $clients_per_size * [kb [lindex {128 1152 4224} $i]]",
        ),
    ],
    "unit/pause": [
        (
            "CLIENT UNBLOCK is not allow to unblock client blocked by CLIENT PAUSE",
            "assert_equal 1 [r client unblock",
            "[regexp -all -line {flags=b .* cmd=blpop} [r client list]] == 2",
        ),
    ],
    "unit/type/list": [
        (
            "Blocking command accounted only once in commandstats after timeout",
            "assert_match {*calls=1",
            # The unblocked client counts its command on its own core.
            '[cmdrstat blpop r] ne ""',
        ),
    ],
    "unit/cluster/cluster-shards": [
        (
            "Verify information about the shards",
            "set ids {}",
            # A node shows its own new host name only once the map has it, so all may still agree on the old names.
            "[regexp -all {host-[0-7]} [lmap n {0 1 2 3 4 5 6 7} {R $n cluster nodes}]] >= 64",
        ),
    ],
    "unit/maxmemory": [
        (
            "proc test_slave_buffers",
            "set info_str [$master info memory]",
            # The killed link frees its buffer on its own core.
            "[s -1 mem_clients_slaves] == 0",
        ),
    ],
    "unit/obuf-limits": [
        (
            "No response for multi commands in pipeline if client output buffer limit is enforced",
            "set clients [r client list]",
            '![string match "*name=multicommands*" [r client list]]',
        ),
    ],
}


def add_waits(tests: Path, file: str) -> None:
    """Changes a copy of a suite. A suite may lack a test, but a test that lacks its line is an error."""
    path = tests / f"{file}.tcl"
    code = path.read_bytes()
    for name, line, condition in WAITS.get(file, []):
        if (start := code.find(name.encode())) >= 0:
            at = code.index(line.encode(), start)
            wait = f"wait_for_condition 1000 10 {{{condition}}} else {{fail {{never true: {condition}}}}}\n"
            code = code[:at] + wait.encode() + code[at:]
    path.write_bytes(code)
