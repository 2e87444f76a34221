//! Work on one collection that is several times as large as `maxmemory`.

use super::kit::{checkpoint, cool, follow, for_each, noise, restart, start_engine, value_of};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, peak_megabytes, start, wait_until};
use simurgh_tests::server::Server;

const ELEMENTS: usize = 4000;

fn element(number: usize) -> String {
    value_of(number, 1000)
}

/// A server with an engine, whose collections of 4 MB are cold and twice its `maxmemory`, and one that has the same in memory.
pub(super) struct Pair {
    pub(super) clients: [TestClient; 2],
    servers: [Server; 2],
}

impl Pair {
    pub(super) fn new(command: impl Fn(usize) -> String) -> Self {
        let ((cold, client), plain) = (start_engine(&[]), start(&["--enable-debug-command", "yes"]));
        let mut pair = Self { clients: [client, connect(&plain)], servers: [cold, plain] };
        pair.clients.iter_mut().for_each(|client| _ = for_each(client, ELEMENTS, &command));
        ask_ok(&mut pair.clients[0], "CONFIG SET maxmemory 2mb");
        pair
    }

    /// Runs a command on cold keys. Returns the reply, which both servers must give.
    #[track_caller]
    pub(super) fn ask(&mut self, command: &str) -> String {
        cool(&mut self.clients[0]);
        let [cold, plain] = self.clients.each_mut().map(|client| ask(client, command));
        assert_eq!(cold, plain, "{command:.60}");
        cold
    }

    #[track_caller]
    pub(super) fn assert_equal_after_restart(mut self) {
        assert_eq!(ask(&mut restart(&mut self.servers[0]), "DEBUG DIGEST"), ask(&mut self.clients[1], "DEBUG DIGEST"));
    }
}

#[test]
fn a_list_is_searched_with_no_shard_waiting_for_the_disk() {
    let mut pair = Pair::new(|number| format!("RPUSH list {}", element(if number % 1500 == 700 { 1 } else { number })));
    let (stalls, repeated) = (info_number(&mut pair.clients[0], "engine_stalling_reads"), element(1));
    assert_eq!(pair.ask("LPOS list absent"), "Nil");
    assert_eq!(pair.ask(&format!("LPOS list {repeated} COUNT 0")), "1 700 2200 3700");
    assert_eq!(pair.ask(&format!("LPOS list {repeated} RANK -2 COUNT 0 MAXLEN 3500")), "2200 700");
    assert_eq!(pair.ask(&format!("LINSERT list BEFORE {} new", element(3900))), "4001");
    assert_eq!(pair.ask(&format!("LREM list -3 {repeated}")), "3");
    assert_eq!(pair.ask("LREM list 0 new"), "1");
    assert_eq!(info_number(&mut pair.clients[0], "engine_stalling_reads"), stalls);
    // A script's search runs with its shard held. The pushed element is in a page that is not stored yet.
    let script = "redis.call('RPUSH',KEYS[1],ARGV[1]);return(redis.call('LREM',KEYS[1],0,ARGV[1]))";
    assert_eq!(pair.ask(&format!("EVAL \"{script}\" 1 list {repeated}")), "2");
    pair.assert_equal_after_restart();
}

#[test]
fn a_stream_is_trimmed_around_its_pending_entries() {
    let mut pair = Pair::new(|number| format!("XADD events {}-0 n {}", number + 1, element(number)));
    pair.ask("XGROUP CREATE events workers 3800");
    pair.ask("XCLAIM events workers first 0 2 1500 1501 3000 FORCE JUSTID");
    assert_eq!(pair.ask("XTRIM events MINID ~ 900 LIMIT 500 ACKED"), "499");
    assert_eq!(pair.ask("XTRIM events MAXLEN 100 ACKED"), "3297");
    pair.clients
        .iter_mut()
        .for_each(|client| _ = for_each(client, ELEMENTS, |it| format!("XADD events 5000-{it} n {}", element(it))));
    assert_eq!(pair.ask("XADD events DELREF MAXLEN 10 6000-0 n 1"), "6000-0");
    assert_eq!(pair.ask("XPENDING events workers - + 10"), "");
    pair.assert_equal_after_restart();
}

#[test]
fn a_small_set_is_combined_with_a_large_one() {
    let mut pair = Pair::new(|number| format!("SADD all {}", element(number)));
    pair.clients
        .iter_mut()
        .for_each(|client| _ = for_each(client, ELEMENTS, |it| format!("ZADD board {it} {}", element(it))));
    pair.ask(&format!("SADD few other {}", element(7)));
    for (command, reply) in [
        ("SINTER all few", element(7)),
        ("SINTER all absent", String::new()),
        ("SINTERCARD 2 few all", "1".to_owned()),
        ("SDIFF few all all", "other".to_owned()),
        ("SDIFFSTORE rest few all", "1".to_owned()),
        ("ZINTER 3 board few all WITHSCORES", format!("{} 9", element(7))),
        ("ZDIFF 2 few board", "other".to_owned()),
        ("ZINTERSTORE board 2 board few", "1".to_owned()),
    ] {
        assert_eq!(pair.ask(command), reply, "{command}");
    }
    assert_has(&ask(&mut pair.clients[0], "SDIFF all few"), "OOM the value needs");
    pair.assert_equal_after_restart();
}

#[test]
fn a_transaction_that_needs_too_many_pages_is_refused_before_its_first_write() {
    let mut pair = Pair::new(|number| format!("HSET hash f{number} {}", element(number)));
    let client = &mut pair.clients[0];
    cool(client);
    let mut run =
        |first: &str| for_each(client, 4, |at| ["MULTI", first, "HGETALL hash", "EXEC"][at].to_owned()).remove(3);
    assert_has(&run("SET marker 1"), "OOM the value needs");
    assert_eq!(run("DEL hash marker").trim(), "1");
}

#[test]
fn a_transaction_reads_all_of_a_list_that_it_has_trimmed() {
    let mut pair = Pair::new(|number| format!("RPUSH list {}", element(number)));
    cool(&mut pair.clients[0]);
    let commands = ["MULTI", "LTRIM list 0 0", "LRANGE list 0 -1", "EXEC"];
    assert_eq!(for_each(&mut pair.clients[0], 4, |at| commands[at].to_owned())[3], format!("OK {}", element(0)));
}

#[test]
fn a_trim_reads_only_the_nodes_with_pending_entries_and_holds_no_shard_meanwhile() {
    let mut pair = Pair::new(|number| format!("XADD events {}-0 n {}", number + 1, element(number)));
    pair.ask("XGROUP CREATE events workers $");
    let pending: String = (1..ELEMENTS).step_by(40).map(|number| format!(" {number}")).collect();
    pair.ask(&format!("XCLAIM events workers first 0{pending} FORCE JUSTID"));
    let figures = |pair: &mut Pair| {
        ["engine_page_reads", "engine_stalling_reads"].map(|it| info_number(&mut pair.clients[0], it))
    };
    let [pages, stalls] = figures(&mut pair);
    pair.ask("XTRIM events MINID 3990 ACKED");
    let [more_pages, more_stalls] = figures(&mut pair);
    assert!(
        more_pages - pages < 300 && more_stalls == stalls,
        "{} pages, {} stalls",
        more_pages - pages,
        more_stalls - stalls
    );
    // The first id empties its node, so that the second leads to another.
    assert_eq!(pair.ask("XDEL events 2001 2001"), "1");
    pair.assert_equal_after_restart();
}

#[test]
#[ignore = "needs the release build"]
fn many_searches_of_one_list_stay_within_maxmemory_and_end_at_their_matches() {
    let (mut server, mut client) = start_engine(&["--maxmemory", "16mb"]);
    for_each(&mut client, 120_000, |number| format!("RPUSH list {}", element(number)));
    checkpoint(&mut client);
    client = restart(&mut server);
    assert_eq!(ask(&mut client, &format!("LPOS list {}", element(20_000))), "20000");
    let pages = info_number(&mut client, "engine_page_reads");
    assert!(pages < 4000, "{pages} of 15,000 pages were read");
    std::thread::scope(|scope| {
        for (number, mut client) in (0..48).map(|number| (number, connect(&server))) {
            scope
                .spawn(move || assert_eq!(ask(&mut client, &format!("LREM list 1 {}", element(20_000 + number))), "1"));
        }
    });
    let peak = peak_megabytes(&mut client);
    assert!(peak < 82, "{peak} MiB were resident");
}

#[test]
fn a_sorted_set_is_trimmed_at_once_and_swept_later() {
    let mut pair = Pair::new(|number| format!("ZADD board {number} {}", element(number)));
    checkpoint(&mut pair.clients[0]);
    let bytes = info_number(&mut pair.clients[0], "engine_data_bytes");
    // So few leftovers are not swept, and must survive a checkpoint.
    assert_eq!(pair.ask("ZREMRANGEBYSCORE board -inf (300"), "300");
    assert_eq!(pair.ask(&format!("ZMSCORE board {} {}", element(299), element(300))), "Nil 300");
    assert_eq!(pair.ask(&format!("ZADD board 7 {} 9000 {}", element(7), element(8))), "2");
    assert_eq!(pair.ask(&format!("ZREM board {}", element(9))), "0");
    assert_eq!(pair.ask(&format!("ZRANK board {}", element(7))), "0");
    let (mut cursor, mut scanned) = ("0".to_owned(), 0);
    while cursor != "0" || scanned == 0 {
        let reply = ask_ok(&mut pair.clients[0], &format!("ZSCAN board {cursor} COUNT 100"));
        (cursor, scanned) =
            (reply.split(' ').next().unwrap().to_owned(), scanned + reply.trim().matches(' ').count() / 2);
    }
    assert_eq!((pair.ask("ZCARD board"), scanned), ("3702".to_owned(), 3702));
    assert_eq!(pair.ask("ZREMRANGEBYRANK board 100 -101"), "3502");
    for command in ["RENAME board other", "RENAME other board"] {
        pair.clients.iter_mut().for_each(|client| _ = ask_ok(client, command));
    }
    wait_until("the sweep", || {
        checkpoint(&mut pair.clients[0]);
        info_number(&mut pair.clients[0], "engine_data_bytes") < bytes / 15
    });
    let scores = format!("ZMSCORE board {} {} {}", element(7), element(2000), element(8));
    assert_eq!(ask(&mut pair.clients[0], &scores), "7 Nil 9000");
    pair.assert_equal_after_restart();
}

#[test]
fn a_string_is_read_and_written_in_parts() {
    let mut pair = Pair::new(|number| format!("APPEND text {}", element(number)));
    let stalls = info_number(&mut pair.clients[0], "engine_stalling_reads");
    for command in [
        "GETBIT text 20000001",
        "SETBIT text 20000001 0",
        "GETRANGE text 1999990 2012000",
        "SETRANGE text 3999998 across",
        "BITFIELD text INCRBY i64 31997 -5 GET u8 #4000003 GET u16 #9000000",
        "APPEND text end",
        "BITCOUNT text 31990 96003 BIT",
        "INCRBYFLOAT text 1",
        "STRLEN text",
    ] {
        let pages = info_number(&mut pair.clients[0], "engine_page_reads");
        pair.ask(command);
        assert!(info_number(&mut pair.clients[0], "engine_page_reads") - pages <= 8, "{command}");
    }
    assert_eq!(info_number(&mut pair.clients[0], "engine_stalling_reads"), stalls);
    for command in ["BITCOUNT text", "BITPOS text 0 -3000000", "DIGEST text", "DELEX text IFEQ other"] {
        pair.ask(command);
    }
    assert_has(&ask(&mut pair.clients[0], "GET text"), "OOM the value needs 4000007 bytes");
    pair.assert_equal_after_restart();
}

#[test]
fn the_zeros_of_a_bitmap_take_no_room_and_reach_a_replica() {
    let mut pair = Pair::new(|number| format!("SETBIT seen {} 1", number % 5 * 20_000_003));
    assert_eq!([pair.ask("BITCOUNT seen"), pair.ask("BITPOS seen 1 1")], ["5", "20000003"]);
    assert_eq!([pair.ask("SETBIT seen 80000012 0"), pair.ask("SETBIT none 999999 0")], ["1", "0"]);
    assert_has(&ask(&mut pair.clients[0], "GETRANGE seen 0 -1"), "OOM the value needs");
    assert!(info_number(&mut pair.clients[0], "engine_data_bytes") < 20_000);
    ask_ok(&mut pair.clients[0], "CONFIG SET repl-diskless-sync-delay 0");
    // The snapshot takes one key from the engine, and the other from memory.
    pair.clients.iter_mut().for_each(|client| _ = ask_ok(client, "SETBIT seen 9 1"));
    pair.clients.iter_mut().for_each(|client| _ = ask_ok(client, "SETBIT shorter 24000000 1"));
    let (_replica, mut replica) = start_engine(&["--maxmemory", "2mb"]);
    follow(&mut replica, &pair.servers[0]);
    assert_eq!(ask(&mut replica, "DEBUG DIGEST"), ask(&mut pair.clients[1], "DEBUG DIGEST"));
    assert_eq!([ask(&mut replica, "GETBIT seen 60000009"), ask(&mut replica, "GETBIT shorter 24000000")], ["1", "1"]);
    pair.assert_equal_after_restart();
}

#[test]
#[ignore = "needs the release build"]
fn a_replica_writes_each_element_of_a_huge_collection_a_few_times() {
    let primary = start(&["--repl-diskless-sync-delay", "0", "--enable-debug-command", "yes"]);
    let ((mut replica, mut client), mut source) = (start_engine(&["--maxmemory", "8mb"]), connect(&primary));
    for_each(&mut source, 300_000, |step| match (step % 3, noise(step, 60)) {
        (0, member) => format!("ZADD board -{} {member}", step % 1000),
        (1, member) => format!("SADD set {member}"),
        (_, value) if step % 100 == 0 => format!("HSETEX hash PXAT 9{step:012} FIELDS 1 {step} {value}"),
        (_, value) => format!("HSET hash {step} {value}"),
    });
    ask_ok(&mut source, &["HSET", "hash", "long", &noise(0, 300_000)]);
    ask_ok(&mut source, "PEXPIREAT set 9000000000000");
    follow(&mut client, &primary);
    let (written, data) = (info_number(&mut client, "engine_written_bytes"), 300_000 * 60);
    assert!(written < 4 * data, "{written} bytes for {data}");
    let peak = peak_megabytes(&mut client);
    assert!(peak < 73, "{peak} MiB were resident");
    checkpoint(&mut client);
    client = restart(&mut replica);
    for command in ["DEBUG DIGEST", "ZRANGE board 50000 50003 WITHSCORES", "HPEXPIRETIME hash FIELDS 2 200 2"] {
        assert_eq!(ask(&mut client, command), ask(&mut source, command), "{command}");
    }
}

/// A server that has just started on a cold hash of 100 MB, of which each third field has expired if `expires`.
fn start_with_huge_hash(expires: bool) -> (Server, TestClient) {
    let (mut server, mut client) = start_engine(&[]);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    for_each(&mut client, 100_000, |number| {
        let expiry = if expires && number % 3 == 0 { "PX 3000" } else { "KEEPTTL" };
        format!("HSETEX hash {expiry} FIELDS 1 {number} {}", element(number))
    });
    checkpoint(&mut client);
    server.options.extend(["--maxmemory".to_owned(), "16mb".to_owned()]);
    client = restart(&mut server);
    (server, client)
}

#[test]
#[ignore = "needs the release build"]
fn many_readers_of_one_hash_stay_within_maxmemory() {
    let (server, mut client) = start_with_huge_hash(false);
    std::thread::scope(|scope| {
        for (reader, mut client) in (0..32).map(|reader| (reader, connect(&server))) {
            scope.spawn(move || {
                for first in (0..60).map(|round| (reader * 60 + round) * 50) {
                    let fields = Vec::from_iter((first..first + 50).map(|number| number.to_string())).join(" ");
                    let values = Vec::from_iter((first..first + 50).map(element)).join(" ");
                    assert!(ask(&mut client, &format!("HMGET hash {fields}")) == values);
                }
            });
        }
    });
    let peak = peak_megabytes(&mut client);
    assert!(peak < 82, "{peak} MiB were resident");
}

#[test]
#[ignore = "needs the release build"]
fn expiring_fields_stay_within_maxmemory() {
    let (_server, mut client) = start_with_huge_hash(true);
    // Each part of the work has the whole time-out.
    for left in [90_000, 80_000, 66_666] {
        wait_until("the expiry", || ask(&mut client, "HLEN hash").parse::<usize>().unwrap() <= left);
    }
    let peak = peak_megabytes(&mut client);
    assert!(peak < 82, "{peak} MiB were resident");
}
