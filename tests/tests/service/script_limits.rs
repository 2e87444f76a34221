//! The limits of scripts in `docs/applications/limits.md`, and the memory of idle Lua states.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, start};

#[test]
fn each_limit_of_a_library_function_is_where_the_manual_says() {
    let server = start(&["--appendonly", "no"]);
    let mut client = connect(&server);
    let nested = "local x = 1 for i = 1, N do x = {x} end";
    let many = "local x = {} for i = 1, N do x[i] = 1 end";
    for (script, most, error) in [
        (format!("{nested} return #cjson.encode(x)"), 1000, "excessive nesting"),
        ("return #cjson.decode(('['):rep(N) .. (']'):rep(N))".to_owned(), 1000, "too many nested"),
        ("return #cmsgpack.unpack(('\\145'):rep(N) .. '\\1')".to_owned(), 1000, "ERR"),
        (format!("{many} return #cmsgpack.pack(unpack(x))"), 4000, "ERR"),
        ("return select('#', cmsgpack.unpack(('\\1'):rep(N)))".to_owned(), 7990, "ERR"),
        ("return select('#', struct.unpack(('b'):rep(N - 1), ('x'):rep(N)))".to_owned(), 7990, "ERR"),
        ("return ('x'):gsub(('.'):rep(N), '', 1)".to_owned(), 4096, "pattern too complex"),
        ("return ('x'):find(('.'):rep(N))".to_owned(), 4096, "pattern too complex"),
    ] {
        ask_ok(&mut client, &["EVAL", &script.replace('N', &most.to_string()), "0"]);
        assert_has(&ask(&mut client, &["EVAL", &script.replace('N', &(most + 10).to_string()), "0"]), error);
    }
    let deep = ask(&mut client, &["EVAL", &format!("{} return x", nested.replace('N', "1100")), "0"]);
    assert_has(&deep, "reached lua stack limit");
}

#[test]
fn the_reply_of_a_called_command_is_bounded_and_its_write_is_whole() {
    let server = start(&["--appendonly", "no", "--script-max-memory", "16mb"]);
    let mut client = connect(&server);
    (0..20).for_each(|_| _ = ask_ok(&mut client, &["RPUSH", "list", &"x".repeat(1_000_000)]));
    assert_has(&ask(&mut client, &["EVAL", "return redis.call('LPOP', 'list', 18)", "0"]), "exceeds script-max-memory");
    assert_eq!(ask(&mut client, "LLEN list"), "2");
}

#[test]
fn the_garbage_of_a_script_refuses_no_write() {
    let server = start(&["--appendonly", "no", "--maxmemory", "16mb"]);
    let mut client = connect(&server);
    ask_ok(&mut client, &["EVAL", "local x = {} for i = 1, 20000 do x[i] = ('x'):rep(1000) .. i end return 1", "0"]);
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    assert!((1..2_000_000).contains(&info_number(&mut client, "used_memory_lua")));
}
