//! Replies that come from indexes and running totals stay correct as clients, databases and libraries come and go.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, read, send, start, wait_for_info, wait_until};

#[test]
fn clients_are_found_by_either_address_and_counted_by_thread() {
    let server = start(&["--threads", "1"]);
    let [mut admin, mut other] = [connect(&server), connect(&server)];
    let line = ask(&mut other, "CLIENT INFO");
    let field = |name| line.split(' ').find_map(|field| field.strip_prefix(name)).expect("the field");
    wait_for_info(&mut admin, "io_thread_0", "clients=2");
    ask_ok(&mut other, "MULTI");
    ask_ok(&mut other, &["ECHO", &"x".repeat(500_000)]);
    wait_until("the queued command is counted", || info_number(&mut admin, "mem_clients_normal") >= 500_000);
    for (filter, address, found) in
        [("ADDR", "addr=", 1), ("ADDR", "laddr=", 0), ("LADDR", "addr=", 0), ("LADDR", "laddr=", 2)]
    {
        assert_eq!(ask(&mut admin, &["CLIENT", "LIST", filter, field(address)]).matches(" fd=").count(), found);
    }
    ask_ok(&mut admin, &["CLIENT", "KILL", "LADDR", field("laddr=")]);
    wait_for_info(&mut admin, "io_thread_0", "clients=1");
    wait_until("its memory is gone", || info_number(&mut admin, "mem_clients_normal") < 500_000);
}

#[test]
fn statistics_list_exactly_the_databases_with_keys() {
    let server = start(&["--databases", "1000"]);
    let mut client = connect(&server);
    for request in ["SET a 1", "MOVE a 900", "SET b 1 EX 1000", "SWAPDB 0 7"] {
        ask_ok(&mut client, request);
    }
    let (info, memory) = (ask(&mut client, "INFO keyspace keysizes"), ask(&mut client, "MEMORY STATS"));
    for part in ["db7:keys=1,expires=1", "db900:keys=1,expires=0", "db900_distrib_strings"] {
        assert_has(&info, part);
    }
    assert_has(&memory, "db.900");
    assert!(!info.contains("db0") && !memory.contains("db.0"));
}

#[test]
fn a_replaced_or_deleted_library_is_not_called_among_many_others() {
    let server = start(&[]);
    let mut client = connect(&server);
    for (name, result) in (0..64).map(|name| (name, 0)).chain((1..20).map(|result| (0, result))) {
        let source =
            format!("#!lua name=l{name}\nredis.register_function('f{name}', function() return 'r{result}' end)");
        ask_ok(&mut client, &["FUNCTION", "LOAD", "REPLACE", &source]);
        assert_eq!(ask(&mut client, "FCALL f0 0"), format!("r{result}"));
    }
    ask_ok(&mut client, "FUNCTION DELETE l0");
    assert_has(&ask(&mut client, "FCALL f0 0"), "Function not found");
    assert_eq!(info_number(&mut client, "number_of_libraries"), 63);
}

#[test]
fn a_push_passes_waiters_for_other_types_and_serves_the_rest_in_order() {
    let server = start(&[]);
    let (mut writer, mut waiters) = (connect(&server), Vec::new());
    for request in ["BZPOPMIN k 0", "BLPOP k k 0", "BLPOP k 0", "BLPOP k 0"] {
        let mut waiter = connect(&server);
        send(&mut waiter, request);
        waiters.push(waiter);
        wait_for_info(&mut writer, "blocked_clients", &waiters.len().to_string());
    }
    for (request, served) in [("RPUSH k m1 m2", 1..3), ("ZADD k 1 m0", 0..1), ("RPUSH k m3", 3..4)] {
        ask_ok(&mut writer, request);
        served.for_each(|index| assert_has(&read(&mut waiters[index]), &format!("m{index}")));
    }
    assert_eq!(info_number(&mut writer, "total_blocking_keys"), 0);
}
