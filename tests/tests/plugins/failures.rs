//! A command that fails gets an error reply, and its values stay as they were.

use super::fixture::{WRITE, guest, load, load_lua, server_with, wasm_library};
use simurgh_tests::kit::{ask, ask_ok, assert_has};

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn a_failure_in_webassembly_changes_no_value() {
    let (_server, mut client) = server_with("");
    let push = |at: u32, length: u32| format!("(call $call_push (i32.const {at}) (i32.const {length}))");
    let undeclared = format!("{} {} (drop (call $call))", push(6, 4), push(11, 5));
    let large_write = "(drop (memory.grow (i32.const 100))) \
        (call $value_write (i32.const 0) (i32.const 1) (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 6000000))";
    for (body, error) in [
        ("unreachable", "trapped"),
        ("(loop (br 0))", "plugin-fuel"),
        ("(call $run (i32.const 0))", "trapped"),
        (large_write, "plugin-fuel"),
        ("(drop (memory.grow (i32.const 1000)))", "trapped"),
        ("(call $reply_bulk (i32.const 65000) (i32.const 1000))", "out of bounds"),
        ("(call $value_resize (i32.const 0) (i32.const 1) (i32.const 1) (i32.const 9))", "declared keys"),
        ("(call $value_resize (i32.const 0) (i32.const 2) (i32.const 0) (i32.const 9))", "not declared this type"),
        ("(call $value_resize (i32.const 0) (i32.const 1) (i32.const 0) (i32.const -1))", "16 MiB"),
        (&undeclared, "declared keys"),
        ("(call $reply_error (i32.const 6) (i32.const 10))", "INCR other"),
        ("(call $reply_array (i32.const 2)) (call $reply_null)", "whole reply"),
        ("(call $reply_null) (call $reply_null)", "more than once"),
    ] {
        assert_eq!(load(&mut client, &guest(&format!("{WRITE} {body}"))), "t");
        // The second run has a new instance.
        for _ in 0..2 {
            assert_has(&ask(&mut client, "T.RUN k other"), error);
        }
        assert_eq!(ask(&mut client, "DBSIZE"), "0", "{body}");
    }
    load(&mut client, &guest(&format!("{WRITE} (call $reply_null)")));
    assert_eq!([ask(&mut client, "T.RUN k"), ask(&mut client, "TYPE k")], ["Nil", "t"]);
}

#[test]
fn a_failure_in_lua_changes_no_value() {
    // On a slow processor, the default fuel would end before the other limits.
    let (_server, mut client) = server_with("--plugin-fuel 100000000");
    for (body, error) in [
        ("error('mine')", "mine"),
        ("while true do pcall(function() while true do end end) end", "plugin-fuel"),
        ("return string.rep('x', 2^25)", "memory"),
        ("t.write('other', 0, 'x')", "declared keys"),
        ("redis.call('SET', 'other', 1)", "declared keys"),
        ("redis.call('DEL', k)", "it has changed"),
        ("redis.call('FLUSHALL')", "may call only"),
        ("redis.call('SORT', k, 'BY', '*')", "may call only"),
        ("t.write(k, -1, 'x')", "whole number"),
        (
            "local s = string.rep('x', 12000) for i = 1, 1000 do t.write(k, 0, s) end while true do t.read(k, 0, 12000) end",
            "too often",
        ),
        ("for i = 1, 1000 do t.write(k, i, 'x') end for i = 1, 3000 do t.read(k, 0, 1) end", "too often"),
        ("for i = 1, 1024 do t.write(k, i, 'x') end", "1024 writes"),
    ] {
        load_lua(&mut client, &format!("t.write(k, 0, 'x') {body}"));
        assert_has(&ask(&mut client, "T.RUN k"), error);
        assert_eq!(ask(&mut client, "DBSIZE"), "0", "{body}");
    }
}

#[test]
fn large_values_and_long_keys_bound_the_work_of_a_command() {
    let (_server, mut client) = server_with("--plugin-fuel 100000000");
    let library = "#!lua name=t\nlocal t = redis.register_type('t') \
        redis.register_command{name='t.touch', arity=6, keys=3, callback=function(keys, args) \
            for i = 1, args[1] do t.length(keys[3]) end \
            for _, key in ipairs(keys) do t.write(key, tonumber(args[2]), 'x') end return 1 end}";
    assert_eq!(load(&mut client, library.as_bytes()), "t");
    assert_eq!(ask(&mut client, "T.TOUCH a a a 0 12000000"), "1");
    assert_eq!([ask(&mut client, "COPY a b"), ask(&mut client, "COPY a c")], ["1"; 2]);
    assert_has(&ask(&mut client, "T.TOUCH a b c 0 0"), "32 MiB together");
    assert_eq!(ask(&mut client, "T.TOUCH a b b 0 0"), "1");
    let [first, second, third] = ["1", "2", "3"].map(|end| "k".repeat(16_000) + end);
    assert_has(&ask(&mut client, &["T.TOUCH", &first, &second, &third, "5000", "0"]), "too often");
    assert_eq!(ask(&mut client, &["T.TOUCH", &first, &second, &third, "1000", "0"]), "1");
}

#[test]
fn a_command_reads_its_own_changes_and_an_empty_value_is_no_key() {
    let (_server, mut client) = server_with("");
    load_lua(&mut client, "t.write(k, 0, 'abcdef') return 1");
    ask_ok(&mut client, "T.RUN k");
    load_lua(&mut client, "t.resize(k, 2) t.write(k, 4, 'X') return (t.read(k, 1, 99):gsub('%z', '.'))");
    assert_eq!([ask(&mut client, "T.RUN k"), ask(&mut client, "T.RUN k")], ["b..X"; 2]);
    load_lua(&mut client, "t.resize(k, 0) return 1");
    assert_eq!([ask(&mut client, "T.RUN k"), ask(&mut client, "DBSIZE")], ["1", "0"]);
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn a_library_that_cannot_be_a_plug_in_is_refused() {
    let (_server, mut client) = server_with("");
    let lua = |fields: &str| {
        format!("#!lua name=t\nredis.register_command{{callback=function() end, {fields}}}").into_bytes()
    };
    let wasm = |text: &str| wasm_library("t", &wat::parse_str(text).unwrap());
    let endless = r#"(module (memory (export "memory") 1) (func (export "simurgh_load") (loop (br 0))) (func (export "simurgh_run") (param i32)))"#;
    for (library, error) in [
        (lua("name='get', arity=2, keys=1"), "two words"),
        (lua("name='bf.add', arity=2, keys=1"), "reserved"),
        (lua("name='a.b', arity=2, keys=2"), "arity"),
        (lua("name='a.b', arity=2, keys=1, colour=1"), "takes a table"),
        (b"#!lua name=t\nredis.register_type('list')".to_vec(), "type's name"),
        (wasm_library("t", b"text"), "refused"),
        (wasm("(module)"), "must export"),
        (wasm(r#"(module (import "wasi_snapshot_preview1" "fd_write" (func)))"#), "fd_write"),
        (wasm(endless), "fuel"),
    ] {
        assert_has(&load(&mut client, &library), error);
    }
    assert_eq!(ask(&mut client, "FUNCTION LIST"), "");
}

#[test]
fn the_reply_of_a_called_command_is_bounded() {
    let (_server, mut client) = server_with("");
    ask_ok(&mut client, &["SADD", "k", &"m".repeat(100_000)]);
    load_lua(&mut client, "return #redis.call('SRANDMEMBER', k, args[1])");
    assert_has(&ask(&mut client, "T.RUN k -100000"), "too long");
    assert_eq!(ask(&mut client, "T.RUN k -2"), "2");
}

#[test]
fn loading_a_library_costs_no_fuel_of_a_command() {
    let (_server, mut client) = server_with("--plugin-fuel 100000");
    let library = "#!lua name=t\nfor i = 1, 100000 do end\n\
        redis.register_command{name='t.run', arity=2, keys=1, callback=function() return 1 end}";
    assert_eq!(load(&mut client, library.as_bytes()), "t");
    assert_eq!(ask(&mut client, "T.RUN k"), "1");
}

#[test]
fn a_library_with_too_many_commands_uses_up_no_declaration() {
    let (_server, mut client) = server_with("");
    let library = "#!lua name=many\nfor i = 1, 257 do\n\
        redis.register_command{name='many.n' .. i, arity=2, keys=1, callback=function() end} end";
    assert_has(&load(&mut client, library.as_bytes()), "256 different declarations");
    load_lua(&mut client, "return 1");
}
