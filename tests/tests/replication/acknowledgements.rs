//! Which replicas WAIT and WAITAOF count.

use super::group::Peer;
use simurgh_tests::kit::wait_for_reply;

fn a_replica_counts_only_once_its_file_holds_the_synced_data(program: &str) {
    let mut primary = Peer::of(program, "");
    let mut replica = Peer::ours("--appendonly yes --appendfsync always --rdb-key-save-delay 1000000000");
    primary.ask("SET synced 1");
    replica.follow(primary.port());
    wait_for_reply(&mut replica.client, "GET synced", "1");
    primary.ask("SET k v");
    wait_for_reply(&mut replica.client, "GET k", "v");
    assert_eq!([primary.ask("WAIT 1 300"), primary.ask("WAITAOF 0 1 1")], ["0", "0 0"], "{program}");
    replica.ask("CONFIG SET rdb-key-save-delay 0");
    assert_eq!([primary.ask("WAIT 1 0"), primary.ask("WAITAOF 0 1 0")], ["1", "0 1"]);
    replica.server.kill();
    replica.launch();
    assert_eq!(replica.ask("MGET synced k"), "1 v");
}
test_ours_and!(["redis-8.2"], a_replica_counts_only_once_its_file_holds_the_synced_data);
