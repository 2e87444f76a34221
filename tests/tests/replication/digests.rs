//! DEBUG DIGEST and DEBUG AUDIT, with which other tests compare and check servers.

use super::group::Peer;
use simurgh_tests::everything::{Abilities, fill};
use simurgh_tests::kit::ask_ok;

/// A moment in the year 2100.
const LATER_MS: u64 = 4_102_444_800_000;

/// The digest at `LATER_MS` of an empty server after these requests.
fn digest_after(peer: &mut Peer, requests: &str) -> String {
    peer.ask("FLUSHALL");
    for request in requests.split(';') {
        ask_ok(&mut peer.client, request);
    }
    ask_ok(&mut peer.client, &format!("DEBUG DIGEST {LATER_MS}"))
}

#[test]
fn a_digest_covers_times_of_expiry_and_consumer_groups() {
    let mut peer = Peer::ours("");
    let (one, other) = (LATER_MS + 1, LATER_MS + 2);
    let stream = "XADD k 1-1 a b;XGROUP CREATE k g 0";
    let mut digests = [
        "SET k v".to_owned(),
        format!("SET k v PXAT {one}"),
        format!("SET k v PXAT {other}"),
        format!("HSETEX k PXAT {one} FIELDS 1 f v"),
        format!("HSETEX k PXAT {other} FIELDS 1 f v"),
        "XADD k 1-1 a b".to_owned(),
        stream.to_owned(),
        format!("{stream};XREADGROUP GROUP g one STREAMS k >"),
        format!("{stream};XREADGROUP GROUP g other STREAMS k >"),
    ]
    .map(|requests| digest_after(&mut peer, &requests));
    digests.sort();
    assert!(digests.windows(2).all(|pair| pair[0] != pair[1]), "{digests:?}");
}

#[test]
fn what_has_expired_is_left_out_although_it_is_not_removed() {
    let mut peer = Peer::ours("");
    let expiring = format!(
        "HSET h kept v;HSETEX h PXAT {LATER_MS} FIELDS 1 f v;HSETEX all PXAT {LATER_MS} FIELDS 1 f v;SET k v PXAT {LATER_MS}"
    );
    assert_eq!(digest_after(&mut peer, &expiring), digest_after(&mut peer, "HSET h kept v"));
}

#[test]
#[ignore = "needs the release build"]
fn every_type_passes_the_audit_on_a_primary_its_replica_and_after_a_reload() {
    let (mut primary, mut replica) = Peer::pair_of("ours");
    fill(&mut primary.client, Abilities { field_expiry: true, functions: true }).unwrap();
    replica.assert_copy_of(&mut primary);
    assert_eq!([primary.ask("DEBUG AUDIT"), replica.ask("DEBUG AUDIT")], ["OK", "OK"]);
    assert_eq!([primary.ask("DEBUG RELOAD"), primary.ask("DEBUG AUDIT")], ["OK", "OK"]);
    replica.assert_copy_of(&mut primary);
}
