//! What holds for a whole cluster, and what a slot keeps when it moves.

use simurgh_tests::kit::{ask, ask_ok, assert_has, info, read, send, wait_for_info, wait_for_reply, wait_until};
use simurgh_tests::nodes::LocalCluster;

/// The owner of the slot of `b`, which is 3300, and the other node.
fn owner_and_other(cluster: &LocalCluster) -> (u16, u16) {
    if ask(&mut cluster.client(1), "EXISTS b").starts_with("MOVED") { (2, 1) } else { (1, 2) }
}

fn move_slot(cluster: &LocalCluster, from: u16, to: u16) {
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {}", cluster.ask(to, "CLUSTER MYID"));
    assert_eq!(cluster.ask(from, &order), "OK");
    wait_until("the slot has moved", || {
        ask(&mut cluster.client(from), "EXISTS b").starts_with("MOVED")
            && !ask(&mut cluster.client(to), "EXISTS b").starts_with("MOVED")
    });
}

#[test]
fn users_functions_and_messages_reach_every_group() {
    let cluster = LocalCluster::start_with(2, 2, "cluster-shared-functions yes");
    let (mut first, mut second) = (cluster.client(1), cluster.client(2));
    let load = r##"FUNCTION LOAD "#!lua name=shared\nredis.register_function('seven', function() return 7 end)""##;
    assert_eq!(ask(&mut first, load), "shared");
    assert_eq!(ask(&mut first, "FCALL seven 0"), "7");
    wait_for_reply(&mut second, "FCALL seven 0", "7");
    assert_eq!(ask(&mut second, load), "shared");
    assert_eq!(ask(&mut second, "FUNCTION DELETE shared"), "OK");
    wait_for_reply(&mut first, "FCALL seven 0", "ERR Function not found");

    assert_eq!(ask(&mut first, "ACL SETUSER app on >secret ~* &* +@all"), "OK");
    wait_for_reply(&mut second, "AUTH app secret", "OK");

    ask_ok(&mut second, "SUBSCRIBE news");
    assert_eq!(ask(&mut first, "PUBLISH news hello"), "0");
    assert_eq!(read(&mut second), "message news hello");
}

#[test]
fn a_slot_moves_with_every_kind_of_key_and_sends_its_clients_away() {
    let cluster = LocalCluster::start_with(2, 2, "cluster-databases 2\nenable-debug-command yes");
    let (source, target) = owner_and_other(&cluster);
    assert_has(&ask(&mut cluster.client(target), "PFMERGE b"), "MOVED 3300");
    let mut client = cluster.client(source);
    let writes = "SET b text PX 900000; RPUSH {b}list 1 2; ZADD {b}ranks 1 x; HSETEX {b}hash EX 900 FIELDS 1 f v; PFMERGE {b}count
        XADD {b}stream 1-1 f v; XGROUP CREATE {b}stream readers 0; XREADGROUP GROUP readers me STREAMS {b}stream >
        BF.ADD {b}filter x; JSON.SET {b}document $ [1]; SELECT 1; SADD {b}set x";
    writes.split([';', '\n']).for_each(|write| _ = ask_ok(&mut client, write.trim()));
    let (digest, expiry) = (cluster.ask(source, "DEBUG DIGEST"), cluster.ask(source, "PEXPIRETIME b"));

    let (mut waiter, mut subscriber, mut watcher) = (cluster.client(source), cluster.client(source), client);
    send(&mut waiter, "BLPOP {b}queue 0");
    wait_for_info(&mut watcher, "blocked_clients", "1");
    ask_ok(&mut subscriber, "SSUBSCRIBE b");
    ["WATCH {b}set", "MULTI", "SADD {b}set y"].iter().for_each(|request| _ = ask_ok(&mut watcher, request));
    move_slot(&cluster, source, target);

    let moved = format!("MOVED 3300 {}", cluster.address(target));
    assert_eq!([read(&mut waiter), ask(&mut watcher, "EXEC")], [moved.clone(), moved]);
    assert_eq!(read(&mut subscriber), "sunsubscribe b 0");
    assert_eq!((cluster.ask(target, "DEBUG DIGEST"), cluster.ask(target, "PEXPIRETIME b")), (digest.clone(), expiry));
    assert_has(&cluster.ask(target, "XPENDING {b}stream readers"), "me 1");
    assert_eq!(cluster.ask(source, "DBSIZE"), "0");

    move_slot(&cluster, target, source);
    assert_eq!(cluster.ask(source, "DEBUG DIGEST"), digest);
}

#[test]
fn a_full_cache_evicts_its_own_keys_for_a_slot_that_arrives() {
    // These values would shrink to almost nothing.
    let cluster = LocalCluster::start_with(2, 2, "maxmemory-policy allkeys-lru\nstring-compression no");
    let (source, target) = owner_and_other(&cluster);
    for (node, tag, count) in [(source, "b", 20), (target, "a", 200)] {
        let mut client = cluster.client(node);
        (0..count).for_each(|key| _ = ask_ok(&mut client, &format!("SETRANGE {{{tag}}}{key} 50000 x")));
    }
    let used = info(&mut cluster.client(target), "used_memory");
    assert_eq!(cluster.ask(target, &format!("CONFIG SET maxmemory {used}")), "OK");
    move_slot(&cluster, source, target);
    assert_ne!(info(&mut cluster.client(target), "evicted_keys"), "0");
}

#[test]
#[ignore = "needs the release build"]
fn cold_keys_move_unless_they_exceed_the_engine_max_size_of_the_target() {
    let cluster = LocalCluster::start_with(2, 2, "storage-engine fjall\nmaxmemory 8mb");
    let (source, target) = owner_and_other(&cluster);
    let mut client = cluster.client(source);
    (0..400).for_each(|key| _ = ask_ok(&mut client, &format!("SETRANGE {{b}}{key} 50000 x")));
    assert_eq!(cluster.ask(target, "CONFIG SET engine-max-size 1mb"), "OK");
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {}", cluster.ask(target, "CLUSTER MYID"));
    assert_eq!(cluster.ask(source, &order), "OK");
    wait_until("the migration fails", || ask(&mut client, "CLUSTER GETSLOTMIGRATIONS").contains("engine-max-size"));
    assert_eq!(cluster.ask(source, "DBSIZE"), "400");

    assert_eq!(cluster.ask(target, "CONFIG SET engine-max-size 0"), "OK");
    wait_for_reply(&mut cluster.client(target), "SET a 1", "OK");
    wait_for_reply(&mut client, &order, "OK");
    wait_for_reply(&mut cluster.client(target), "STRLEN {b}399", "50001");
    wait_for_reply(&mut cluster.client(target), "DBSIZE", "401");
}

#[test]
fn only_a_user_who_may_replicate_can_bring_slots() {
    let cluster = LocalCluster::start_with(2, 2, "user app on nopass ~app:* +cluster");
    let mut client = cluster.client(1);
    ask_ok(&mut client, "AUTH app any");
    assert_has(&ask(&mut client, "CLUSTER SYNCSLOTS BEGIN 1 1"), "NOPERM");
}

#[test]
fn a_rewritten_configuration_is_no_edit_of_its_users() {
    let group = LocalCluster::start_group(1, "user app on >old");
    assert_eq!([group.ask(1, "ACL SETUSER app +get"), group.ask(1, "CONFIG REWRITE")], ["OK", "OK"]);
    let path = group.path("node-1/cluster/users");
    wait_until("the node has noted its users", || {
        std::fs::read_to_string(&path).is_ok_and(|text| text.contains("+get"))
    });
}
