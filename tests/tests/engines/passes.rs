//! Commands that look at all elements of a collection beyond memory, and keep only their results.

use super::beyond_memory::Pair;
use super::disk_faults::{damage, start_for_damage};
use super::kit::{checkpoint, cool, for_each, noise, restart, start_engine, value_of};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, start};

const COUNT: usize = 2500;

fn element(number: usize) -> String {
    value_of(number, 1000)
}

impl Pair {
    fn fill(&mut self, count: usize, command: impl Fn(usize) -> String) {
        ask_ok(&mut self.clients[0], "CONFIG SET maxmemory 0");
        self.clients.iter_mut().for_each(|client| _ = for_each(client, count, &command));
        ask_ok(&mut self.clients[0], "CONFIG SET maxmemory 2mb");
    }

    #[track_caller]
    fn assert_refused(&mut self, command: &str) {
        cool(&mut self.clients[0]);
        assert_has(&ask(&mut self.clients[0], command), "OOM the value needs");
    }
}

#[test]
fn two_large_keys_are_merged_with_one_read_of_each_page() {
    let mut pair = Pair::new(|number| format!("SADD all {}", element(number)));
    pair.fill(COUNT, |number| format!("SADD late {}", element(3999 + number)));
    pair.fill(3999, |number| format!("ZADD most {number} {}", element(number + 1)));
    for (command, reply) in [
        ("SINTER all late", element(3999)),
        ("SINTERCARD 2 all all LIMIT 3000", "3000".to_owned()),
        ("SDIFF all all", String::new()),
        ("SDIFFCARD 2 all late", "3999".to_owned()),
        ("SUNIONCARD 3 late absent all", "6499".to_owned()),
        ("SINTERSTORE both late all", "1".to_owned()),
        ("ZINTER 3 most all late WEIGHTS 2 3 4 WITHSCORES", format!("{} 8003", element(3999))),
        ("ZDIFFSTORE rest 2 all most", "1".to_owned()),
        ("ZINTERCARD 2 most all", "3999".to_owned()),
    ] {
        let pages = info_number(&mut pair.clients[0], "engine_page_reads");
        assert_eq!(pair.ask(command), reply, "{command}");
        let pages = info_number(&mut pair.clients[0], "engine_page_reads") - pages;
        // A page has at least one member, and a lookup from the root would read several pages for each.
        assert!(pages < 8000, "{command} has read {pages} pages");
    }
    // Such a result is measured first, and gathered in a second pass.
    pair.fill(500, |number| format!("SADD late {}", element(number)));
    assert_eq!(pair.ask("SINTERSTORE both late all"), "501");
    pair.assert_refused("ZINTERSTORE rest 2 most all");
    pair.assert_equal_after_restart();
}

#[test]
fn a_sort_keeps_only_what_its_limit_can_pick() {
    let mut pair = Pair::new(|number| format!("RPUSH list {}", element(number % 3000)));
    pair.fill(300, |number| format!("SET weight:{} {}", element(number * 7), number % 9));
    for options in ["ALPHA LIMIT 5 3", "ALPHA LIMIT 3997 9 STORE end", "BY nosort DESC LIMIT 2000 400"] {
        pair.ask(&format!("SORT list {options}"));
    }
    pair.ask("SORT list BY weight:* DESC LIMIT 60 20 GET # GET weight:*");
    assert!(info_number(&mut pair.clients[0], "engine_resident_keys") < 30, "the weights have stayed in memory");
    assert_has(&pair.ask("SORT list"), "can't be converted into double");
    pair.assert_refused("SORT list BY weight:* STORE end");
    let commands = ["MULTI", "SET marker 1", "SORT list ALPHA", "EXEC", "EXISTS marker"];
    assert_eq!(for_each(&mut pair.clients[0], 5, |at| commands[at].to_owned())[4], "0");
    pair.assert_equal_after_restart();
}

#[test]
fn a_text_at_the_end_of_many_numbers_is_the_error_of_their_sort() {
    let mut pair = Pair::new(|number| format!("RPUSH list {number:01000}"));
    pair.assert_refused("SORT list");
    pair.ask("RPUSH list text");
    assert_has(&pair.ask("SORT list"), "can't be converted into double");
}

#[test]
fn a_wide_search_keeps_only_the_best_places() {
    let mut pair = Pair::new(|number| format!("GEOADD places {} {} {}", number % 20, number % 30, element(number)));
    let area = "FROMLONLAT 5 5 BYRADIUS 9000 km";
    pair.ask(&format!("GEOSEARCH places {area} COUNT 70 WITHDIST"));
    assert!(pair.ask("GEOSEARCHSTORE near places FROMLONLAT 5 5 BYRADIUS 800 km").parse::<usize>().unwrap() > 300);
    pair.ask("GEORADIUS places 5 5 9000 km DESC COUNT 3 STOREDIST far");
    pair.assert_refused(&format!("GEOSEARCH places {area}"));
    pair.assert_equal_after_restart();
}

#[test]
fn fields_and_values_are_refused_only_by_the_size_of_their_reply() {
    let mut pair = Pair::new(|number| format!("HSET hash {} {}", element(number), value_of(7, 100)));
    assert_eq!(pair.ask("HVALS hash").split(' ').count(), 4000);
    pair.assert_refused("HKEYS hash");
}

#[test]
fn the_lengths_of_two_strings_can_answer_for_their_common_subsequence() {
    let mut pair = Pair::new(|number| format!("APPEND text {}", element(number)));
    assert_has(&pair.ask("LCS text text"), "Insufficient memory");
    assert_eq!(pair.ask("LCS text absent LEN"), "0");
}

#[test]
fn leftovers_do_not_count_for_a_command_on_the_whole_set() {
    let mut pair = Pair::new(|number| format!("ZADD board {number} {}", element(number)));
    // No sweep can run within a transaction.
    let commands = [
        "MULTI",
        "ZREMRANGEBYRANK board 20 -21",
        "ZUNION 1 board WITHSCORES",
        "ZINTER 2 board board",
        "ZDIFF 2 board absent",
        "SORT board ALPHA",
        "COPY board copy",
        "DUMP board",
        "ZUNIONSTORE union 2 board copy",
        "MOVE board 1",
        "EXEC",
    ];
    cool(&mut pair.clients[0]);
    let [cold, plain] =
        pair.clients.each_mut().map(|client| for_each(client, commands.len(), |at| commands[at].to_owned()));
    assert!(cold == plain, "{:.300}", cold[commands.len() - 1]);
    pair.assert_equal_after_restart();
}

/// With the smallest pages, every collection that is not packed counts as beyond memory.
#[test]
fn passes_over_the_smallest_pages_answer_as_a_server_without_an_engine() {
    let options =
        ["--set-max-listpack-entries", "4", "--set-max-intset-entries", "4", "--zset-max-listpack-entries", "4"];
    let options = [&options[..], &["--hash-max-listpack-entries", "4", "--list-max-listpack-size", "4"]].concat();
    let (_cold, cold) = start_engine(&options);
    let plain = start(&options);
    let mut clients = [cold, connect(&plain)];
    for client in &mut clients {
        for_each(client, 100 * 7, |step| match (step % 7, step / 7) {
            (0, number) => format!("RPUSH list {}", number * 37 % 41),
            (1, number) => format!("SADD even {}", number * 2),
            (2, number) => format!("SADD third {}", number * 3),
            (3, number) => format!("ZADD board 0.{} {number}", number % 13),
            (4, number) => format!("GEOADD places {} {} {number}", number % 4, number % 3),
            (5, number) => format!("HSET hash {number} {}", number % 5),
            (_, number) => format!("HSET weight:{} of {}", number * 2, number % 6),
        });
        ask_ok(client, "SADD few 60 7 12");
        for_each(client, 40, |number| format!("RPUSH zeros same\0{}", number * 7 % 40));
    }
    ask_ok(&mut clients[0], "CONFIG SET engine-drop-keys yes");
    let mut check = |command: &str, has_order: bool| {
        let stalls = info_number(&mut clients[0], "engine_stalling_reads");
        let [cold, plain] = clients.each_mut().map(|client| {
            let mut words = Vec::from_iter(ask_ok(client, command).split(' ').map(str::to_owned));
            if !has_order {
                words.sort();
            }
            words
        });
        assert_eq!(cold, plain, "{command}");
        info_number(&mut clients[0], "engine_stalling_reads") > stalls
    };
    // A collection goes over to pages when it is written.
    for command in ["RPUSH list 7", "RPUSH zeros z", "SADD even 300", "SADD third 300", "ZADD board 2 300"] {
        check(command, true);
    }
    check("GEOADD places 1 1 300", true);
    check("HSET hash 300 1", true);
    for command in ["SINTER even third", "SDIFF even third few", "HKEYS hash", "HVALS hash"] {
        assert!(check(command, false), "{command} has made no pass");
    }
    // The second round meets the leftovers of these removals.
    for removal in ["ZREMRANGEBYRANK board 30 34", "ZREMRANGEBYRANK board 70 73"] {
        for command in [
            "SINTER even few",
            "SINTERCARD 2 even third LIMIT 9",
            "SUNIONCARD 3 few even third",
            "SUNIONCARD 2 even third LIMIT 120",
            "SDIFFSTORE out third even",
            "ZINTER 3 even board third WEIGHTS 0.1 0.7 0.3 WITHSCORES",
            "ZINTER 2 board board AGGREGATE MAX WEIGHTS 1 -1 WITHSCORES",
            "ZDIFF 3 board few even WITHSCORES",
            "ZDIFF 2 third board",
            "ZINTERCARD 2 board even",
            "GEOSEARCH places FROMMEMBER 5 BYBOX 500 500 km DESC COUNT 11 WITHDIST",
            "GEOSEARCH places FROMMEMBER 5 BYRADIUS 200 km COUNT 13 ANY",
            "GEORADIUS places 1 1 150 km",
        ] {
            assert!(check(command, true), "{command} has made no pass");
        }
        check(removal, true);
    }
    for key in ["list", "even", "board"] {
        for order in ["", "DESC", "ALPHA", "BY weight:*->of DESC", "BY weight:*->of ALPHA GET weight:*->of GET #"] {
            for limit in ["0 3", "40 30", "85 -1", "200 1"] {
                assert!(check(&format!("SORT {key} {order} LIMIT {limit}").replace("  ", " "), true));
            }
        }
        assert!(check(&format!("SORT {key} BY nosort DESC LIMIT 7 9 STORE out"), true));
        check("LRANGE out 0 -1", true);
    }
    assert!(check("SORT zeros ALPHA DESC LIMIT 30 5", true));
}

#[test]
fn a_damaged_page_fails_a_pass_and_changes_nothing() {
    let (mut server, mut client) = start_for_damage(&[]);
    let member = |number| noise(number, 1000);
    let starts = ["SADD set", "RPUSH list", "HSET hash", "GEOADD places 1 1"];
    for (kind, start) in starts.iter().enumerate() {
        let value = if kind == 2 { " 1" } else { "" };
        for_each(&mut client, 1200, |number| format!("{start} {}{value}", member(kind * 1200 + number)));
    }
    ask_ok(&mut client, "SET out old");
    checkpoint(&mut client);
    server.kill();
    for kind in 0..starts.len() {
        let (folder, text) = (server.aof_folder().join("engine"), member(kind * 1200 + 600));
        let damage_next_copy = || damage(&folder, &text.as_bytes()[500..512]) > 0;
        assert!(damage_next_copy());
        // LMDB's file also has outdated copies, in its free pages.
        while damage_next_copy() {}
    }
    server.options.extend(["--maxmemory".to_owned(), "1mb".to_owned()]);
    client = restart(&mut server);
    for command in [
        "SINTERCARD 2 set set",
        "SORT list ALPHA LIMIT 0 1 STORE out",
        "HVALS hash",
        "GEOSEARCHSTORE out places FROMLONLAT 1 1 BYRADIUS 9 km COUNT 1",
    ] {
        assert_has(&ask(&mut client, command), "IOERR");
    }
    assert_eq!(ask(&mut client, "GET out"), "old");
}

#[test]
fn a_write_of_a_transaction_runs_even_if_its_result_does_not_fit() {
    let mut pair = Pair::new(|number| format!("SADD all {}", element(number)));
    pair.assert_refused("SDIFFSTORE rest all absent");
    let commands =
        ["MULTI", "SET marker 1", "SDIFFSTORE rest all absent", "RENAME rest kept", "COPY kept copy", "EXEC"];
    for client in &mut pair.clients {
        assert_eq!(for_each(client, commands.len(), |at| commands[at].to_owned())[5], "OK 4000 OK 1");
    }
    pair.assert_equal_after_restart();
}
