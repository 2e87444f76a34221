//! `simurgh follow`, and the move without downtime that `docs/operators/moving.md` describes.

use super::group::Peer;
use simurgh_tests::kit::{assert_has, failing_tool, tool, wait_until};
use simurgh_tests::server::{free_address, our_tool, repository};
use std::process::Command;

fn follow(login: &str, source: &Peer, target: &Peer) -> Result<String, String> {
    let source = format!("redis://{login}{}", source.server.address);
    let (is_good, text) = our_tool(&["follow", &source, &target.server.address.to_string()]);
    if is_good { Ok(text) } else { Err(text) }
}

#[test]
#[ignore = "needs the oracles"]
fn data_moves_in_and_out_with_a_password() {
    for (old, new) in [("redis-7.0", "ours"), ("ours", "valkey-9.1")] {
        let (mut old, mut new) = (Peer::of(old, ""), Peer::of(new, ""));
        let requests = "SET a 1 EX 1000;RPUSH b 1 2;SADD c x y z;ZADD d 0.1 x;SELECT 3;HSET e x 1 y 2;XADD f * x 1;PFADD g x;\
                        CONFIG SET requirepass secret;AUTH secret";
        requests.split(';').for_each(|request| drop(old.ask(request)));
        assert!(follow("", &old, &new).unwrap_err().contains("NOAUTH"));
        let text = follow(":secret@", &old, &new).unwrap();
        assert!(text.contains("7 equal, 0 skipped") && text.contains("safe to switch"), "{text}");
        assert_eq!(old.ask("FAILOVER"), "OK");
        new.wait_for("role", "master");
        assert_eq!(new.ask("INCR a"), "2");
        old.catch_up(&mut new);
    }
}

#[test]
fn every_key_is_compared() {
    let (mut old, mut new) = (Peer::ours(""), Peer::ours("--replica-read-only no"));
    old.ask("DEBUG POPULATE 5000");
    assert_has(&follow("", &old, &new).unwrap(), "5000 equal");
    new.ask("APPEND key:4321 x");
    new.ask("EXPIRE key:17 1000");
    let refusal = follow("", &old, &new).unwrap_err();
    assert_has(&refusal, "the key 'key:17' in database 0 differs; the key 'key:4321' in database 0 differs.");
}

#[test]
fn swapped_arguments_delete_nothing_and_a_difference_is_named() {
    let (mut old, mut new) = (Peer::ours(""), Peer::ours("--replica-read-only no"));
    old.ask("HSET key field 1");
    assert!(follow("", &new, &old).unwrap_err().contains("holds data"));
    assert!(follow("", &new, &new).unwrap_err().contains("the same server"));
    follow("", &old, &new).unwrap();
    assert_eq!(new.ask("HINCRBY key field 1"), "2");
    assert!(follow("", &old, &new).unwrap_err().contains("the key 'key' in database 0 differs"));
}

#[test]
fn a_value_of_any_type_that_differs_only_in_its_contents_is_named() {
    // `#` is the key. `@` is 1 on the source and 2 on the target.
    let values = [
        "SETRANGE # 70000 @",
        "RPUSH # @",
        "SADD # @",
        "ZADD # @ a",
        "HSETEX # PXAT 400000000000@ FIELDS 1 a 1",
        "XADD # 5 a 1;XGROUP CREATE # g @",
        "ARSET # 0 @",
        "BF.ADD # @",
        "CF.ADD # @",
        "CMS.INITBYDIM # 99 2;CMS.INCRBY # @ 1",
        "TOPK.RESERVE # 3;TOPK.ADD # @",
        "TDIGEST.CREATE #;TDIGEST.ADD # 0 @ 9",
        "JSON.SET # $ [@]",
        "FT.SUGADD # a @",
        "TS.ADD # 1 @",
        "TS.CREATE # LABELS a @",
        "VADD # VALUES 2 1 @ a",
        "VADD # VALUES 2 1 1 a SETATTR [@]",
    ];
    let fill = |peer: &mut Peer, mark| {
        for (key, requests) in values.iter().enumerate() {
            run(peer, &format!("DEL #;{requests}").replace('#', &key.to_string()).replace('@', mark));
        }
    };
    let mut old = Peer::ours("");
    let mut new = Peer::ours("--replica-read-only no");
    fill(&mut old, "1");
    follow("", &old, &new).unwrap();
    fill(&mut new, "2");
    let refusal = follow("", &old, &new).unwrap_err();
    let accepted = tool(&["follow", &old.server.address.to_string(), &new.server.address.to_string(), "--accept-loss"]);
    for text in [refusal, accepted] {
        (0..values.len()).for_each(|key| assert_has(&text, &format!("the key '{key}' in database 0 differs")));
    }
}

#[test]
fn other_defaults_of_modules_stop_the_copy_before_it_begins() {
    let mut new = Peer::ours("");
    let refusal = follow("", &Peer::ours("--ts-duplicate-policy sum --cf-bucket-size 4"), &new).unwrap_err();
    assert_has(&refusal, "ts-duplicate-policy is 'sum' on the source and 'block' on the target");
    assert_has(&refusal, "cf-bucket-size");
    assert_eq!(new.info("role"), "master");
}

/// Sends requests that are separated by `;`.
fn run(peer: &mut Peer, requests: &str) {
    for request in requests.split(';').filter(|request| !request.is_empty()) {
        let reply = peer.ask(request);
        assert!(!reply.starts_with("ERR"), "{request}: {reply}");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_target_that_would_evict_or_refuse_writes_is_not_safe() {
    let (mut old, mut new) = (Peer::of("redis-8.2", ""), Peer::ours("--maxmemory 4mb --maxmemory-policy allkeys-lru"));
    run(&mut old, "DEBUG POPULATE 10 key 1000000");
    for (requests, finding) in
        [("", "it would evict keys"), ("CONFIG SET maxmemory-policy noeviction", "it would refuse writes")]
    {
        run(&mut new, requests);
        let text = follow("", &old, &new).unwrap_err();
        assert!(text.contains(finding) && !text.contains("safe to switch"), "{text}");
    }
    run(&mut new, "CONFIG SET maxmemory 1gb");
    let text = follow("", &old, &new).unwrap();
    assert!(text.contains("The source has no limit") && text.contains("It is safe to switch:"), "{text}");
}

#[test]
#[ignore = "needs the oracles"]
fn what_would_break_clients_is_named_until_it_is_mended() {
    let (mut old, mut new) = (Peer::of("redis-8.2", ""), Peer::ours("--replica-read-only no"));
    let library = r##"FUNCTION LOAD "#!lua name=shop\nredis.register_function('f', function() return 1 end)""##;
    let user = "ACL SETUSER app on >one ~app:* +@all";
    let cache = "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru";
    follow("", &old, &new).unwrap();
    // What happens on the source, what happens on the target, the finding, and the remedy on the target.
    for (on_source, on_target, finding, remedy) in [
        (user, "", "Create the user app", user),
        ("ACL SETUSER app >two", "", "app has another password", "ACL SETUSER app >two"),
        ("ACL SETUSER app &news", "", "app lacks &news", "ACL SETUSER app allchannels"),
        ("CONFIG SET notify-keyspace-events Ex", "", "notify-keyspace-events", "CONFIG SET notify-keyspace-events AKE"),
        (cache, "", "without a limit", cache),
        ("", "CONFIG SET maxmemory-policy volatile-lru", "maxmemory-policy is", cache),
        (r#"CONFIG SET save "9999 1""#, "", "keeps nothing over a restart", r#"CONFIG SET save "9999 1""#),
        (&format!("{library};WAIT 1 0"), "FUNCTION DELETE shop", "library shop", library),
        ("", "SET surplus 1", "numbers of keys", "DEL surplus"),
    ] {
        run(&mut old, on_source);
        run(&mut new, on_target);
        let text = follow("", &old, &new).expect_err(finding);
        assert!(text.contains(finding) && !text.contains("safe to switch"), "{finding}: {text}");
        run(&mut new, remedy);
        assert_has(&follow("", &old, &new).unwrap(), "It is safe to switch:");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn missing_databases_and_commands_are_named() {
    let (mut old, mut new) = (Peer::ours(""), Peer::of("redis-8.2", "--databases 2 --rename-command lolwut other"));
    run(&mut old, "LOLWUT;SELECT 2;SET a 1");
    assert_has(&follow("", &old, &new).unwrap_err(), "has keys in database 2");
    assert_eq!(new.info("role"), "master");
    run(&mut old, "DEL a");
    let text = follow("", &old, &new).unwrap_err();
    assert_has(&text, "16 databases, the target only 2");
    assert_has(&text, "have run on the source: lolwut.");
}

#[test]
#[ignore = "needs the oracles"]
fn what_a_server_does_not_tell_is_left_to_the_operator() {
    let (old, new) = (Peer::of("redis-8.2", "--rename-command config c0 --rename-command acl a0"), Peer::ours(""));
    let text = follow("", &old, &new).unwrap();
    for part in ["only after these steps", "Compare the settings yourself", "Compare the users yourself"] {
        assert_has(&text, part);
    }
}

#[test]
fn urls_take_a_database_and_encoded_or_literal_passwords() {
    let (mut old, new) = (Peer::ours(""), Peer::ours(""));
    for (password, typed) in [("a@b", "a%40b"), ("a@b", "a@b"), ("a%41", "a%41"), ("a/%", "a%2F%25")] {
        run(&mut old, &format!("CONFIG SET requirepass {password};AUTH {password}"));
        let source = format!("redis://default:{typed}@{}/0", old.server.address);
        assert_has(&tool(&["follow", &source, &format!("valkey://{}/", new.server.address)]), "Set requirepass");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_permanent_error_ends_the_wait_with_its_cause() {
    let (mut old, new) = (Peer::of("redis-8.2", ""), Peer::ours(""));
    run(&mut old, "ACL SETUSER reader on >secret ~* +@all -psync -sync");
    assert_has(&follow("reader:secret@", &old, &new).unwrap_err(), "reader may not replicate");
    let closed = Peer::of("redis-8.2", "--rename-command psync p0 --rename-command sync s0");
    assert_has(&follow("", &closed, &new).unwrap_err(), "no sync begins");
}

#[test]
#[ignore = "needs the oracles"]
fn a_primary_with_only_sync_is_followed_and_left_without_failover() {
    // After SYNC and a diskless transfer, a Redis primary may wait in vain for a Redis replica's acknowledgement.
    for (target, diskless) in [("ours", "yes"), ("redis-8.2", "no")] {
        let mut old = Peer::of("redis-8.2", &format!("--rename-command psync p0 --repl-diskless-sync {diskless}"));
        let mut new = Peer::of(target, "");
        run(&mut old, "SET a 1;HSET b f 1");
        let text = follow("", &old, &new).unwrap();
        assert!(text.contains("2 equal") && text.contains("replicaof no one") && !text.contains(" failover"), "{text}");
        run(&mut old, "INCR a");
        follow("", &old, &new).unwrap();
        run(&mut new, "REPLICAOF NO ONE");
        assert_eq!(new.ask("GET a"), "2");
    }
}

#[test]
#[ignore = "needs the program `openssl`"]
fn data_moves_over_tls_and_a_refused_certificate_is_named() {
    let (mut old, mut new) = (Peer::ours(""), Peer::ours(""));
    let folder = old.server.folder().join("certificates");
    assert!(Command::new(repository().join("tests/tls/certificates")).arg(&folder).status().unwrap().success());
    let file = |name: &str| folder.join(name).display().to_string();
    let (authority, certificate, key) = (file("ca.crt"), file("redis.crt"), file("redis.key"));
    let [source, target] = [&mut old, &mut new].map(|peer| {
        let address = free_address().unwrap();
        let files = format!("tls-ca-cert-file {authority} tls-cert-file {certificate} tls-key-file {key}");
        run(peer, &format!("CONFIG SET {files} tls-port {}", address.port()));
        address.to_string()
    });
    run(&mut old, "SET a 1");
    let (source_url, target_url) = (format!("rediss://{source}"), format!("rediss://{target}"));
    let identity = ["--cert", &certificate, "--key", &key];

    assert_has(&failing_tool(&["follow", &source, &target]), "use rediss://");
    assert_has(&failing_tool(&["follow", "--cacert", &authority, &source, &target]), "Add --tls");
    assert_has(&failing_tool(&["follow", "--cacert", &authority, &source_url, &target_url]), "--cert");
    assert_has(&failing_tool(&["follow", "--cacert", &file("other-ca.crt"), &source_url, &target_url]), "--cacert");
    assert_has(&failing_tool(&[&["follow", &source_url, &target_url], &identity[..]].concat()), "--cacert");

    let text = tool(&[&["follow", "--cacert", &authority, &source_url, &target_url], &identity[..]].concat());
    assert_has(&text, "Set tls-replication yes");
    run(&mut old, "CONFIG SET tls-replication yes");
    let text = tool(&[&["follow", "--tls", "--cacertdir", &file("ca-dir"), &source, &target], &identity[..]].concat());
    assert!(text.contains("It is safe to switch:") && text.contains("--tls --cacertdir"), "{text}");
    run(&mut old, "FAILOVER");
    new.wait_for("role", "master");
    assert_eq!(new.ask("INCR a"), "2");
    old.catch_up(&mut new);
}

#[test]
#[ignore = "needs the oracles"]
fn search_indexes_follow_from_redis_and_their_loss_forbids_a_switch() {
    let (mut old, mut new, plain) = (Peer::of("redis-stack", ""), Peer::ours(""), Peer::of("valkey-9.1", ""));
    run(&mut old, "FT.CREATE early SCHEMA t TEXT;HSET a t bird");
    assert_has(&follow("", &old, &new).unwrap(), "safe to switch");
    run(&mut old, "FT.CREATE late SCHEMA t TAG;FT.ALIASADD shelf early");
    assert_has(&follow("", &old, &new).unwrap(), "safe to switch");
    run(&mut new, "REPLICAOF NO ONE");
    assert_eq!(
        ["FT.SEARCH shelf bird NOCONTENT", "FT.SEARCH late @t:{bird} NOCONTENT"].map(|it| new.ask(it)),
        ["1 a"; 2]
    );
    assert_has(&follow("", &new, &plain).unwrap_err(), "The search index early is missing on the target");
}

#[test]
fn an_engine_is_judged_by_its_own_limit() {
    let (mut old, mut new) =
        (Peer::ours(""), Peer::ours("--storage-engine fjall --maxmemory 64mb --engine-max-size 1mb"));
    run(&mut old, "DEBUG POPULATE 300 key 10000");
    assert_has(&follow("", &old, &new).unwrap_err(), "its engine-max-size is 1048576");
    // The next writes pass the limit, but are too few to make a checkpoint due.
    let limit = new.info("engine_data_bytes").parse::<u64>().unwrap() + 20_000;
    run(&mut new, &format!("CONFIG SET engine-max-size {limit}"));
    assert_has(&follow("", &old, &new).unwrap(), "safe to switch");
    (0..4).for_each(|number| run(&mut old, &format!("COPY key:0 later:{number}")));
    assert_has(&follow("", &old, &new).unwrap_err(), &format!("its engine-max-size is {limit}"));
    run(&mut new, "CONFIG SET engine-max-size 1gb maxmemory 2mb");
    assert_has(&follow("", &old, &new).unwrap(), "safe to switch");
    run(&mut new, "CONFIG SET engine-disk-reserve 100000gb");
    wait_until("the disk to be short", || new.info("engine_disk_short") == "1");
    assert_has(&follow("", &old, &new).unwrap_err(), "less room than engine-disk-reserve");
}

#[test]
fn a_missing_right_is_named_and_is_no_difference() {
    let (mut old, new) = (Peer::ours(""), Peer::ours(""));
    run(&mut old, "TS.ADD t 1 1;ACL SETUSER mover on >secret ~* &* +@all -ts.range -dump");
    let text = follow("mover:secret@", &old, &new).unwrap_err();
    assert!(text.contains("cannot be compared") && text.contains("refused TS.RANGE: NOPERM"), "{text}");
}

#[test]
#[ignore = "needs the oracles"]
fn a_dialect_that_was_set_at_run_time_is_noticed() {
    let (mut old, new) = (Peer::of("redis-stack", ""), Peer::ours(""));
    run(&mut old, "FT.CREATE i SCHEMA t TEXT;FT.CONFIG SET DEFAULT_DIALECT 2");
    assert_has(&follow("", &old, &new).unwrap_err(), "search-default-dialect is '2' on the source");
}

#[test]
#[ignore = "needs the oracles"]
fn a_claim_of_a_deleted_entry_has_the_result_of_its_server() {
    for (program, pending) in [("redis-6.2", "1"), ("redis-7.0", "0"), ("redis-8.8", "0"), ("valkey-9.1", "0")] {
        let mut old = Peer::of(program, "");
        let mut new = old.replica("");
        run(
            &mut old,
            "XADD s 1-1 a 1;XGROUP CREATE s g 0;XREADGROUP GROUP g c STREAMS s >;XDEL s 1-1;XAUTOCLAIM s g d 0 0",
        );
        new.catch_up(&mut old);
        assert!(old.ask("XPENDING s g").starts_with(pending), "{program}");
        assert_eq!(new.ask("XPENDING s g"), old.ask("XPENDING s g"), "{program}");
    }
}
