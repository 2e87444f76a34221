//! Queries on documents that are only on the disk.

use super::kit::{checkpoint, cool, for_each, restart, start_engine, value_of};
use simurgh_tests::kit::{ask, ask_ok, assert_has};

#[test]
fn cold_documents_are_indexed_changed_and_answered() {
    let (mut server, mut client) = start_engine(&[]);
    for_each(&mut client, 300, |number| format!("HSET d:{number} t small n {number}"));
    for_each(&mut client, 100, |number| format!("HSET large f{number} {}", value_of(number, 1000)));
    ask_ok(&mut client, "HSET large t paged");
    cool(&mut client);
    ask_ok(&mut client, "FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC");
    assert_eq!(ask(&mut client, "FT.SEARCH i * LIMIT 0 0"), "300");
    for change in ["RENAME large d:large", "EXPIRE d:large 1000", "HSET d:large n -1", "SET d:0 text", "DEL d:1"] {
        cool(&mut client);
        ask_ok(&mut client, change);
    }
    checkpoint(&mut client);
    for _ in 0..2 {
        cool(&mut client);
        assert_eq!(ask(&mut client, "FT.SEARCH i * SORTBY n LIMIT 0 2 RETURN 1 t"), "299 d:large t paged d:2 t small");
        cool(&mut client);
        assert_has(&ask(&mut client, "FT.SEARCH i @t:{paged}"), &value_of(99, 1000));
        let first = ask_ok(&mut client, "FT.AGGREGATE i * LOAD 1 t WITHCURSOR COUNT 1");
        cool(&mut client);
        let rest = ask(&mut client, &format!("FT.CURSOR READ i {} COUNT 999", first.rsplit(' ').next().unwrap()));
        assert!(rest.matches("t small").count() == 297 && rest.ends_with("t paged 0"), "{rest}");
        ask_ok(&mut client, "DEBUG AUDIT");
        client = restart(&mut server);
        ask_ok(&mut client, "FT.SEARCH i * LIMIT 0 0");
    }
}

#[test]
fn writes_are_refused_once_indexes_leave_no_room_for_a_cache() {
    let (_server, mut client) = start_engine(&["--maxmemory", "8mb"]);
    ask_ok(&mut client, "FT.CREATE i SCHEMA t TAG SORTABLE");
    let mut replies =
        (0..1000).map(|number| ask(&mut client, &format!("HSET d:{number} t {}", value_of(number, 20_000))));
    assert_has(
        &replies.find(|reply| reply != "1").expect("one is refused"),
        "OOM command not allowed when search indexes",
    );
    assert_eq!(ask(&mut client, "FT.SEARCH i * LIMIT 0 0"), ask(&mut client, "DBSIZE"));
    ask_ok(&mut client, "FT.DROPINDEX i");
    ask_ok(&mut client, "FT._LIST");
    assert_eq!(ask(&mut client, "HSET more t a"), "1");
}
