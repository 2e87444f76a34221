//! Vector sets in a cluster.

use simurgh_tests::kit::{ask, ask_ok, wait_until};
use simurgh_tests::nodes::LocalCluster;

#[test]
fn a_set_beyond_the_limits_on_requests_moves_with_its_slot() {
    let cluster = LocalCluster::start(2, 2);
    let (source, target) = if cluster.ask(1, "EXISTS b") == "0" { (1, 2) } else { (2, 1) };
    let mut client = cluster.client(source);
    for number in 0..12 {
        let vector = format!("ab{}?", char::from(b'a' + number)).repeat(60_000);
        ask_ok(&mut client, &["VADD", "b", "FP32", &vector, &number.to_string(), "NOQUANT", "EF", "1"]);
    }
    ask_ok(&mut cluster.client(target), "CONFIG SET proto-max-bulk-len 1mb client-query-buffer-limit 1mb");
    let id = cluster.ask(target, "CLUSTER MYID");
    ask_ok(&mut client, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {id}"));
    wait_until("the set has moved", || ask(&mut cluster.client(target), "VCARD b") == "12");
}
