//! No guest in Lua ends the server, holds it for long, or leaves half of a change.

use super::fixture::{load, load_lua, server_with};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info_number, peak_megabytes, read, send, wait_for_reply, wait_until,
};
use simurgh_tests::server::Server;
use simurgh_tests::signal::signal;

/// Each would run for minutes, or take gigabytes.
const ENDLESS: [&str; 22] = [
    "local s = ('\\0'):rep(1000000) while true do local _ = s < s end",
    "local s, x = ('a'):rep(4000000), {} for i = 1, 1000 do x[i] = s end while true do table.sort(x) end",
    "local x = {} for i = 1, 100000 do x[i] = '' end while true do table.concat(x, '', 1, 100000) end",
    "local x = {} for i = 1, 50000 do x[-i] = 1 end while true do table.maxn(x) end",
    "local format = ('b'):rep(1000000) while true do struct.size(format) end",
    "while true do end",
    "return ('x' .. (' '):rep(500000) .. 'x'):match('^%s*(.-)%s*$')",
    "for _ in ('a'):rep(500000):gmatch('(%w+)=(%w+)') do end",
    "return (','):rep(20000):match('(.*),(.*),(.*);')",
    "return ('a'):rep(500000):gsub('a*b', '')",
    "return ('('):rep(500000):find('%b()')",
    "local function f(n) if n > 0 then coroutine.wrap(f)(n - 1) coroutine.wrap(f)(n - 1) end end f(60)",
    "local x = {} for i = 1, 40 do x = {x, x} end return x",
    "local x = {} for i = 1, 40 do x = {x, x} end return cjson.encode(x)",
    "local x = {} for i = 1, 15 do x = {x, x, x, x, x, x} end return cmsgpack.pack(x)",
    "while true do table.insert({}, -2000000000, 1) end",
    "local s = ('x'):rep(2000000) while true do local _ = s .. 'y' end",
    "local s = ('x'):rep(2000000) while true do s:upper() end",
    "local x = {} for i = 1, 20000 do x[i] = -i end while true do table.sort(x) table.concat(x) end",
    "while true do pcall(function() while true do end end) end",
    "local s = ('x'):rep(2000000) while true do redis.sha1hex(s) end",
    "local s = ('x'):rep(2000000) while true do redis.log(redis.LOG_DEBUG, s, s, s) end",
];

/// The processor time of the whole server. It leaves out the time that the server waits for a processor.
fn processor_ms(server: &Server) -> u64 {
    let tasks = std::fs::read_dir(format!("/proc/{}/task", server.process_id().unwrap())).unwrap();
    let figures = tasks.filter_map(|task| std::fs::read_to_string(task.ok()?.path().join("schedstat")).ok());
    figures.map(|line| line.split(' ').next().unwrap().parse::<u64>().unwrap()).sum::<u64>() / 1_000_000
}

#[test]
fn an_endless_command_ends_soon_and_changes_nothing() {
    let (server, mut client) = server_with("");
    let before = peak_megabytes(&mut client);
    for body in ENDLESS.into_iter().chain(["return ('x'):gsub(('x?'):rep(300000), '', 1)"]) {
        load_lua(&mut client, &format!("t.write(k, 0, 'half') {body}"));
        let began_ms = processor_ms(&server);
        assert_has(&ask(&mut client, "T.RUN k"), "ERR");
        // A guest gets 80 ms. The rest is for its garbage and its last slice, which a slow processor stretches.
        let spent_ms = processor_ms(&server) - began_ms;
        assert!(spent_ms <= 1000, "{spent_ms} ms for {body}");
        println!("{spent_ms} ms for {body}");
        assert_eq!(ask(&mut client, "EXISTS k"), "0", "{body}");
    }
    assert!(peak_megabytes(&mut client) < before + 128);
}

#[test]
#[ignore = "needs the release build"]
fn a_script_can_be_killed_inside_each_library_function() {
    let (server, mut client) = server_with("--busy-reply-threshold 10");
    let mut runner = connect(&server);
    for body in ENDLESS {
        send(&mut runner, ["EVAL", &format!("while true do pcall(function() {body} end) end"), "0"]);
        wait_for_reply(&mut client, "SCRIPT KILL", "OK");
        assert_has(&read(&mut runner), "killed by user");
    }
}

/// `t.run key walk` runs `first`, and then goes on for minutes: no step counts a walk over the empty places of a table that a library keeps.
fn load_uncounted(client: &mut TestClient, first: &str) {
    let library = format!(
        "#!lua name=t\nlocal t, x = redis.register_type('t'), {{}}\n\
         redis.register_command{{name='t.run', arity=3, keys=1, callback=function(keys, args) local k = keys[1] \
         if args[1] == 'walk' then {first} while true do next(x) end end \
         for i = 1, 100000 do x[i] = 1 end for i = 1, 100000 do x[i] = nil end return 1 end}}"
    );
    assert_eq!(load(client, library.as_bytes()), "t");
    assert_eq!(ask(client, "T.RUN k fill"), "1");
}

#[test]
fn no_clock_ends_a_command_after_its_write_and_its_core_goes_on() {
    let (mut server, mut client) = server_with("--threads 1 --busy-reply-threshold 2500 --plugin-fuel 400000000");
    load_uncounted(&mut client, "redis.call('INCR', k)");
    // Filling the table may take a slow machine longer than the usual fuel allows.
    ask_ok(&mut client, "CONFIG SET plugin-fuel 4000000");
    let mut runner = connect(&server);
    send(&mut runner, ["T.RUN", "k", "walk"]);
    wait_until("the command shows", || ask(&mut client, "FUNCTION STATS").contains("t.run"));
    assert_has(&ask(&mut client, "FUNCTION KILL"), "UNKILLABLE");
    assert_eq!(ask(&mut client, "PING"), "PONG");
    assert_has(&ask(&mut client, "GET k"), "BUSY");
    send(&mut client, ["SHUTDOWN", "NOSAVE"]);
    wait_until("the server ends", || !server.is_alive());
}

#[test]
fn a_command_without_an_effect_can_be_killed() {
    let (server, mut client) = server_with("--threads 1 --plugin-fuel 4000000000");
    load_uncounted(&mut client, "t.write(k, 0, 'half')");
    let mut runner = connect(&server);
    send(&mut runner, ["T.RUN", "k", "walk"]);
    wait_for_reply(&mut client, "FUNCTION KILL", "OK");
    assert_has(&read(&mut runner), "killed");
    assert_eq!(ask(&mut client, "EXISTS k"), "0");
}

#[test]
fn joining_long_strings_after_a_write_takes_steps() {
    let (server, mut client) = server_with("");
    load_lua(&mut client, "redis.call('INCR', k) local s = ('x'):rep(2000000) while true do local _ = s .. 'y' end");
    let began_ms = processor_ms(&server);
    assert_has(&ask(&mut client, "T.RUN k"), "fuel");
    assert!(processor_ms(&server) - began_ms < 2000);
}

#[test]
fn many_short_strings_between_two_writes_take_no_steps() {
    let (_server, mut client) = server_with("");
    let work = "local x = {} for i = 1, 100000 do x[i] = i / 3 .. ':' .. i / 7 end";
    load_lua(&mut client, &format!("redis.call('DECR', k) {work} return redis.call('INCR', k)"));
    assert_eq!(ask(&mut client, "T.RUN k"), "0");
}

#[test]
fn the_clients_of_a_core_share_one_state() {
    let (server, mut client) = server_with("--threads 1 --shards 64");
    let library = "#!lua name=t\nlocal words = ('x'):rep(1000000)\n\
                   redis.register_command{name='t.run', arity=2, keys=1, callback=function() for i = 1, 500000 do end return #words end}";
    assert_eq!(load(&mut client, library.as_bytes()), "t");
    let before = peak_megabytes(&mut client);
    let mut clients: Vec<_> = (0..40).map(|_| connect(&server)).collect();
    clients.iter_mut().enumerate().for_each(|(number, client)| send(client, ["T.RUN", &number.to_string()]));
    clients.iter_mut().for_each(|client| assert_eq!(read(client), "1000000"));
    assert!(peak_megabytes(&mut client) < before + 20);
}

#[test]
#[ignore = "needs the release build"]
fn a_killed_script_calls_no_further_slow_command() {
    let (server, mut client) = server_with("--busy-reply-threshold 10");
    ask_ok(&mut client, "SETBIT k 800000000 1");
    let mut runner = connect(&server);
    send(&mut runner, ["EVAL", "while true do redis.pcall('BITCOUNT', KEYS[1]) end", "1", "k"]);
    wait_for_reply(&mut client, "SCRIPT KILL", "OK");
    assert_has(&read(&mut runner), "killed by user");
    let stats = ask(&mut client, "INFO commandstats");
    let (calls, _) = stats.split_once("cmdstat_bitcount:calls=").unwrap().1.split_once(',').unwrap();
    assert!(calls.parse::<u32>().unwrap() < 2000, "{calls}");
}

#[test]
fn garbage_of_a_few_instructions_does_not_count_as_memory() {
    let (_server, mut client) = server_with("--plugin-fuel 400000000");
    let document = format!("[{}0]", r#"{"id":1,"name":"user","tags":["a","b"]},"#.repeat(15_000));
    load_lua(&mut client, "local d for i = 1, 8 do d = cjson.encode(cjson.decode(args[1])) end return #d");
    assert_eq!(ask(&mut client, &["T.RUN", "k", &document]), document.len().to_string());
}

#[test]
#[ignore = "needs the release build"]
fn a_pause_of_the_process_splits_no_command() {
    let (server, mut client) = server_with("");
    load_lua(
        &mut client,
        "for i = 1, 20 do redis.call('HINCRBY', k, 'a', 1) redis.call('HINCRBY', k, 'b', -1) end return 1",
    );
    let process = server.process_id().unwrap().to_string();
    for _ in 0..10 {
        client.send(&b"T.RUN k\r\n".repeat(300)).unwrap();
        signal("STOP", &process);
        std::thread::sleep(std::time::Duration::from_millis(100));
        signal("CONT", &process);
        (0..300).for_each(|_| assert_eq!(read(&mut client), "1"));
    }
    assert_eq!(ask(&mut client, "HMGET k a b"), "60000 -60000");
}

#[test]
fn replacing_a_plug_in_splits_no_transaction() {
    let (server, mut client) = server_with("");
    let library = |description: &str| {
        let command =
            format!("name='t.run', arity=2, keys=1, description='{description}', callback=function() return 1 end");
        format!("#!lua name=t\nredis.register_command{{{command}}}").into_bytes()
    };
    assert_eq!(load(&mut client, &library("old")), "t");
    ["MULTI", "INCR first", "T.RUN k"].iter().for_each(|request| _ = ask_ok(&mut client, *request));
    assert_eq!(load(&mut connect(&server), &library("new")), "t");
    assert_has(&ask(&mut client, "EXEC"), "EXECABORT");
    assert_eq!(ask(&mut client, "EXISTS first"), "0");
}

#[test]
fn the_memory_of_a_deleted_plug_in_shows_and_returns() {
    let (_server, mut client) = server_with("");
    let library = "#!lua name=t\nlocal memo = {}\nredis.register_command{name='t.run', arity=2, keys=1, \
                   callback=function() memo[#memo + 1] = ('x'):rep(1000000) .. #memo return 1 end}";
    assert_eq!(load(&mut client, library.as_bytes()), "t");
    for other in 0..20 {
        load(
            &mut client,
            format!("#!lua name=l{other}\nredis.register_function('f{other}', function() end)").as_bytes(),
        );
    }
    (0..30).for_each(|_| assert_eq!(ask(&mut client, "T.RUN k"), "1"));
    assert!(info_number(&mut client, "used_memory_vm_functions") > 29_000_000);
    ask_ok(&mut client, "FUNCTION DELETE t");
    wait_until("the state is dropped", || info_number(&mut client, "used_memory_vm_total") < 2_000_000);
}

#[test]
fn a_command_whose_calls_only_might_take_long_runs_to_its_end() {
    let (_server, mut client) = server_with("");
    ask_ok(&mut client, "SETBIT k 130000000 1");
    load_lua(&mut client, "for i = 1, 40 do redis.call('SETBIT', k, redis.call('BITPOS', k, 0), 1) end return 1");
    assert_eq!(ask(&mut client, "T.RUN k"), "1");
    assert_eq!(ask(&mut client, "BITPOS k 0"), "40");
}
