//! Tests of the engine through its public interface: replies, errors, the sandbox and its limits.

use super::*;
use crate::{CallError, LogLevel, ScriptEngine, sha1_hex};
use simurgh_protocol::Args;

/// A server that knows ECHO and fails at everything else.
#[derive(Default)]
struct EchoHost {
    lines: Vec<String>,
}

impl Host for EchoHost {
    fn call(&mut self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CallError> {
        match args.at(0) {
            b"echo" => reply.bulk(args.at(1)),
            b"ok" => reply.ok(),
            b"null" => reply.null(),
            b"map" => {
                reply.map(1);
                reply.bulk(b"a");
                reply.integer(1);
            }
            b"wrong" => reply.error("WRONGTYPE no"),
            _ => return Err("ERR Unknown Redis command called from script".into()),
        }
        Ok(())
    }

    fn log(&mut self, level: LogLevel, text: &[u8]) {
        self.lines.push(format!("{level:?} {}", String::from_utf8_lossy(text)));
    }
}

/// Kills the script after this many polls.
pub(super) struct CountingWatchdog(pub Cell<u32>);

impl Watchdog for CountingWatchdog {
    fn is_killed(&self) -> bool {
        self.0.set(self.0.get().saturating_sub(1));
        self.0.get() == 0
    }

    fn clock_seconds(&self) -> f64 {
        1.5
    }
}

fn run_on(engine: &mut LuaEngine, server: &mut EchoHost, source: &str, protocol: Protocol) -> String {
    run_for(30, engine, server, source, protocol)
}

/// Runs a script that is killed after `looks` polls.
fn run_for(looks: u32, engine: &mut LuaEngine, server: &mut EchoHost, source: &str, protocol: Protocol) -> String {
    let script = Script::new(source.as_bytes()).expect("a script");
    let digest = sha1_hex(source.as_bytes());
    let mut reply = Reply::new(protocol);
    let run = ScriptRun {
        callable: Callable::Script { digest: &digest, script: &script },
        keys: &[b"k1", b"k2"],
        args: &[b"a1"],
        seed: 7,
        watch: Rc::new(CountingWatchdog(Cell::new(looks))),
    };
    let text = match engine.run(&run, server, &mut reply) {
        Ok(()) => reply.bytes().to_vec(),
        Err(fault) => fault.text,
    };
    String::from_utf8_lossy(&text).replace(&digest, "SHA").replace("\r\n", " ").trim_end().to_owned()
}

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    for (source, expected) in cases {
        assert_eq!(run_on(&mut engine, &mut server, source, Protocol::Resp2), *expected, "{source}");
    }
}

#[test]
fn values_become_replies() {
    check(&[
        ("return {KEYS[1], KEYS[2], ARGV[1]}", "*3 $2 k1 $2 k2 $2 a1"),
        ("return {1.9, -1.9, 'a', true, false, {}, nil, 5}", "*6 :1 :-1 $1 a :1 $-1 *0"),
        ("return {ok='y\\r\\n-z'}", "+y  -z"),
        ("return redis.error_reply('a\\r\\nb\\0c d')", "-ERR a  b"),
        ("return 0/0", ":-9223372036854775808"),
        ("return {double=3.5}", "$3 3.5"),
        ("redis.setresp(3) return false", ":0"),
        ("return redis.call('ok')", "+OK"),
        ("return type(redis.call('null'))", "$7 boolean"),
        ("redis.setresp(3) return type(redis.call('null'))", "$3 nil"),
        ("redis.setresp(3) return redis.call('map').map.a", ":1"),
        ("return redis.call('echo', 1.5)", "$3 1.5"),
        ("return redis.call('echo', 1e20)", "$5 1e+20"),
        ("return os.clock()", ":1"),
        ("", "$-1"),
    ]);
}

#[test]
fn errors_tell_where_they_were_raised() {
    check(&[
        ("return error('x')", "ERR user_script:1: x script: SHA, on @user_script:1."),
        (
            "\n\nlocal a = nil a.b = 1",
            "ERR user_script:3: attempt to index local 'a' (a nil value) script: SHA, on @user_script:3.",
        ),
        ("error({err='My err'})", "My err script: SHA, on @user_script:1."),
        ("error({})", "ERR unknown error script: SHA, on @user_script:1."),
        ("error()", "ERR nil script: SHA, on @user_script:1."),
        ("redis.call('wrong')", "WRONGTYPE no script: SHA, on @user_script:1."),
        ("return redis.pcall('wrong')", "-WRONGTYPE no"),
        (
            "redis.call()",
            "ERR Please specify at least one argument for this redis lib call script: SHA, on @user_script:1.",
        ),
        (
            "redis.call('echo', {})",
            "ERR Lua redis lib command arguments must be strings or integers script: SHA, on @user_script:1.",
        ),
        ("local ok, e = pcall(redis.call, 'wrong') return {type(e), e}", "*2 $6 string $12 WRONGTYPE no"),
        (
            "local _, e = xpcall(function() redis.call('wrong') end, function(e) return type(e) .. e.err end) return e",
            "$17 tableWRONGTYPE no",
        ),
        ("local _, e = pcall(error, {err='x'}) return e", "$1 x"),
        (
            "local c = coroutine.create(function() redis.call('wrong') end) local _, e = coroutine.resume(c) return e",
            "-WRONGTYPE no",
        ),
        (
            "return x",
            "ERR user_script:1: Script attempted to access nonexistent global variable 'x' script: SHA, on @user_script:1.",
        ),
        (
            "local function f() return f() + 1 end return f()",
            "ERR user_script:1: stack overflow script: SHA, on @user_script:1.",
        ),
        (
            "return cjson.decode('{')",
            "ERR user_script:1: Expected object key string but found T_END at character 2 script: SHA, on @user_script:1.",
        ),
        ("error('\\0located\\0x', 0)", "ERR \0located\0x script: SHA, on @user_script:1."),
    ]);
}

#[test]
fn nothing_that_scripts_share_can_be_changed() {
    let refused = "ERR user_script:1: Attempt to modify a readonly table script: SHA, on @user_script:1.";
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    for source in [
        "x = 1",
        "KEYS = 1",
        "redis.call = 1",
        "string.upper = 1",
        "server.call = 1",
        "_G._G = 1",
        "getmetatable('').__index = nil",
        "getmetatable(_G).__index = nil",
        "for _, v in pairs(_G) do if type(v) == 'table' then v.x = 1 end end",
        "local _, t = next({_G}) t.y = 1",
    ] {
        let text = run_on(&mut engine, &mut server, source, Protocol::Resp2);
        assert!(text == refused || source.starts_with("for") && text.contains("readonly"), "{source}: {text}");
    }
    check(&[
        ("return tostring(pcall(rawset, _G, 'a', 1))", "$5 false"),
        ("return tostring(pcall(setmetatable, redis, {}))", "$5 false"),
        ("return {pcall(rawget, {}), pcall(rawset, {}, 1), (pcall(getmetatable))}", "*3 $-1 $-1 $-1"),
        ("return {pcall(setmetatable, {}), (pcall(setmetatable, {}, nil))}", "*2 $-1 :1"),
        ("return tostring(getmetatable(redis))", "$3 nil"),
        ("local _, s = pairs(redis) return tostring(rawequal(s, redis))", "$4 true"),
        ("table.insert(redis, 'left')", "ERR Attempt to modify a readonly table script: SHA, on @user_script:1."),
        ("return redis[1]", "$-1"),
        ("cjson.encode_max_depth(1) return 1", ":1"),
        ("return cjson.encode_max_depth()", ":1000"),
        ("return tostring(pcall(loadstring, 'x = 1'))", "$4 true"),
        ("local f = loadstring('x = 1') return tostring(pcall(f))", "$5 false"),
        ("return tostring(loadstring(string.dump(function() end)))", "$3 nil"),
    ]);
}

/// The host's references to values are few; libraries are many.
#[test]
fn ten_thousand_libraries_are_loaded() {
    let (mut engine, mut server) = (LuaEngine::for_functions().expect("an engine"), EchoHost::default());
    let source = b"#!lua name=l\nredis.register_function('f', function(keys, args) return args[1] end)";
    let watch: Rc<dyn Watchdog> = Rc::new(CountingWatchdog(Cell::new(u32::MAX)));
    for id in 1..=10_000 {
        let library = Library::new(id, source).expect("a library");
        let functions = engine.load(&library, watch.clone(), &mut server).expect("it loads");
        assert_eq!(functions.iter().map(|function| &*function.name).collect::<Vec<_>>(), ["f"]);
    }
    engine.keep_libraries(&BTreeSet::from([9_999]));
    let library = Library::new(9_999, source).expect("a library");
    let mut reply = Reply::new(Protocol::Resp2);
    let callable = Callable::Function { library: &library, name: "f", request: &[] };
    let run = ScriptRun { callable, keys: &[], args: &[b"it"], seed: 7, watch };
    engine.run(&run, &mut server, &mut reply).expect("a reply");
    assert_eq!(reply.bytes(), b"$2\r\nit\r\n");
}

#[test]
fn a_library_has_at_most_100_000_functions() {
    let (mut engine, mut server) = (LuaEngine::for_functions().expect("an engine"), EchoHost::default());
    let watch: Rc<dyn Watchdog> = Rc::new(CountingWatchdog(Cell::new(u32::MAX)));
    let source = b"#!lua name=l\nlocal function f() end for i = 0, 100000 do redis.register_function('f' .. i, f) end";
    let refusal =
        engine.load(&Library::new(1, source).expect("a library"), watch, &mut server).expect_err("one too many");
    assert!(refusal.ends_with(b"too many functions in one library"));
}

/// As little as in Redis, also while they come.
#[test]
fn a_library_of_one_function_takes_little_memory() {
    let (mut engine, mut server) = (LuaEngine::for_functions().expect("an engine"), EchoHost::default());
    let (before, mut peak) = (engine.memory(), 0);
    let watch: Rc<dyn Watchdog> = Rc::new(CountingWatchdog(Cell::new(u32::MAX)));
    for id in 1..=20_000 {
        let source = format!(
            "#!lua name=test{id}\nredis.register_function('test{id}', function(KEYS, ARGV)\n --xxxxxxxxxx\nreturn {id:06} \nend)"
        );
        let library = Library::new(id, source.as_bytes()).expect("a library");
        engine.load(&library, watch.clone(), &mut server).expect("it loads");
        // The peak does not depend on when the last collection happened.
        peak = peak.max(engine.memory());
    }
    let each = (peak - before) / 20_000;
    assert!(each < 290, "{each} bytes each");
}

/// Descriptions are kept outside of Lua, and one long text may be that of many functions.
#[test]
fn descriptions_do_not_fill_the_memory() {
    let (mut engine, mut server) = (LuaEngine::for_functions().expect("an engine"), EchoHost::default());
    let source = "#!lua name=l\nlocal text = ('x'):rep(2^20) for i = 1, 1000 do \
                  redis.register_function{function_name='f' .. i, callback=redis.log, description=text} end";
    let library = Library::new(1, source.as_bytes()).expect("a library");
    let ended = engine.load(&library, Rc::new(CountingWatchdog(Cell::new(1000))), &mut server);
    let text = ended.map_err(|text| String::from_utf8_lossy(&text).into_owned()).expect_err("it is too much");
    assert!(text.starts_with("ERR Error registering functions: ERR not enough memory"), "{text}");
}

/// As Redis words it; a library that has kept `redis` from its loading has no other way to get there.
#[test]
fn functions_register_only_during_a_load() {
    let (mut engine, mut server) = (LuaEngine::for_functions().expect("an engine"), EchoHost::default());
    let source =
        b"#!lua name=l\nlocal r = redis\nr.register_function('f', function() r.register_function('g', r.log) end)";
    let library = Library::new(1, source).expect("a library");
    let watch: Rc<dyn Watchdog> = Rc::new(CountingWatchdog(Cell::new(1000)));
    let callable = Callable::Function { library: &library, name: "f", request: &[] };
    let run = ScriptRun { callable, keys: &[], args: &[], seed: 7, watch };
    let ended = engine.run(&run, &mut server, &mut Reply::new(Protocol::Resp2));
    let text =
        "ERR redis.register_function can only be called on FUNCTION LOAD command script: f, on @user_function:3.";
    assert_eq!(ended.map_err(|fault| String::from_utf8_lossy(&fault.text).into_owned()), Err(text.into()));
}

#[test]
fn the_globals_are_those_of_redis() {
    let names = "ARGV KEYS _G _VERSION assert bit cjson cmsgpack collectgarbage coroutine error gcinfo getmetatable ipairs \
                 load loadstring math next os pairs pcall rawequal rawget rawset redis select server setmetatable string \
                 struct table tonumber tostring type unpack xpcall";
    let source = "local n = {} for k in pairs(_G) do n[#n + 1] = k end table.sort(n) return table.concat(n, ' ')";
    check(&[(source, &format!("${} {names}", names.len()))]);
}

/// A comparison function makes Lua's own sort run.
#[test]
fn plain_tables_sort_as_by_a_comparison() {
    let elements = [
        "i * 7919 % 101 - 50",
        "'k' .. i * 7919 % 503",
        "string.char(i % 3, i * 37 % 256):rep(i % 4)",
        "(i % 5 - 2) * 0",
    ];
    for element in elements {
        let source = format!(
            "local a, b = {{}}, {{}} for i = 1, 300 do a[i] = {element} b[i] = a[i] end \
             table.sort(a) table.sort(b, function(x, y) return x < y end) return table.concat(a, ' ') == table.concat(b, ' ')"
        );
        check(&[(&source, ":1")]);
    }
    check(&[("return not pcall(table.sort, {1, 'a', 2})", ":1")]);
}

/// On a stack as the server's threads and fibers have it, since that of a test is small for code that is not optimized.
#[test]
fn scripts_beyond_a_limit_are_stopped() {
    let thread = std::thread::Builder::new().stack_size(8 << 20).spawn(go_too_far).expect("a thread");
    thread.join().expect("nothing breaks");
}

fn go_too_far() {
    let killed = "ERR Script killed by user with SCRIPT KILL... script: SHA, on @user_script:1.";
    check(&[
        ("while true do end", killed),
        ("while true do pcall(function() while true do end end) end", killed),
        ("xpcall(function() while true do end end, function() while true do end end) while true do end", killed),
    ]);
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    for source in [
        "local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1e6) .. i end",
        "return string.rep('x', 2^30)",
        "return unpack({}, -2^31, 2^31 - 1)",
        "return string.match(string.rep('a', 220000), string.rep('a?', 220000))",
        "local t = {} for i = 1, 1e5 do t = {t} end return cjson.encode(t)",
        "cjson.decode_max_depth(1e9) return cjson.decode(string.rep('[', 1e6))",
        "return cmsgpack.unpack(string.rep('\\145', 1e6))",
        "return loadstring(string.rep('(', 1e5))()",
    ] {
        let text = run_on(&mut engine, &mut server, source, Protocol::Resp2);
        assert!(text.starts_with("ERR ") || text == "$-1", "{source}: {}", &text[..text.len().min(200)]);
        assert_eq!(run_on(&mut engine, &mut server, "return 1", Protocol::Resp2), ":1", "after {source}");
    }
}

/// On a stack as the server's threads have it.
#[test]
fn no_run_exceeds_its_memory_limit() {
    let thread = std::thread::Builder::new().stack_size(8 << 20).spawn(build_without_end).expect("a thread");
    thread.join().expect("nothing breaks");
}

fn build_without_end() {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    let doubled = "local t = {('x'):rep(1e5)} for i = 1, 40 do t = {t, t} end";
    for source in [
        "local s, t = ('x'):rep(1e6), {} while true do t[#t + 1] = s .. #t end",
        "local t = {} while true do t[#t + 1] = {} end",
        "local t = {} while true do t[#t + 1] = function() return t end end",
        "local t = {} while true do t[#t + 1] = coroutine.create(function() return t end) end",
        "local s, t = ('x'):rep(1e6), {} while true do t[#t + 1] = cjson.encode({s, #t}) end",
        "local s, t = ('x'):rep(1e6), {} while true do t[#t + 1] = cmsgpack.pack(s, #t) end",
        "local s, t = ('x'):rep(1e6), {} while true do t[#t + 1] = struct.pack('sI4', s, #t) end",
        "local s = 'x' while true do s = s .. s end",
        "return #('x'):rep(512 * 1024 * 1024)",
        &format!("{doubled} return #cjson.encode(t)"),
        "local t = {} for i = 1, 2000 do t[i] = ('x'):rep(1000) end for i = 1, 4 do local u = {} for j = 1, 2000 do u[j] = t end t = u end \
         return #cmsgpack.pack(t)",
        &format!("{doubled} return t"),
        "local e = {err = ('x'):rep(1e4)} local t = {} for i = 1, 5000 do t[i] = e end local u = {} for i = 1, 5000 do u[i] = t end return u",
        "local s, t = ('x'):rep(1e6), {'echo'} for i = 2, 500 do t[i] = s end return redis.call(unpack(t))",
    ] {
        let text = run_for(u32::MAX, &mut engine, &mut server, source, Protocol::Resp2);
        assert!(text.starts_with("ERR not enough memory script: SHA"), "{source}: {}", &text[..text.len().min(200)]);
        assert!(engine.memory() < 10 << 20, "{source} leaves {} bytes", engine.memory());
        assert_eq!(run_on(&mut engine, &mut server, "return 1", Protocol::Resp2), ":1", "after {source}");
    }
    // pcall catches it, and the script goes on with what it has.
    let caught = "local ok, e = pcall(string.rep, 'x', 2^30) return e";
    assert_eq!(run_on(&mut engine, &mut server, caught, Protocol::Resp2), "$17 not enough memory");
}

#[test]
fn a_long_repetition_is_right_and_leaves_little_garbage() {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    let right = "for _, count in ipairs({2730, 2731, 4096, 4097, 9999}) do
        local pieces = {} for i = 1, count do pieces[i] = 'a\\0c' end
        if string.rep('a\\0c', count) ~= table.concat(pieces) then return count end end return 0";
    assert_eq!(run_on(&mut engine, &mut server, right, Protocol::Resp2), ":0");
    let megabytes = "collectgarbage('stop') local before = collectgarbage('count')
        string.rep('ab', 2^19) return (collectgarbage('count') - before) / 1024";
    assert_eq!(run_on(&mut engine, &mut server, megabytes, Protocol::Resp2), ":2");
}

/// Lua 5.1 does not collect when memory runs out.
#[test]
fn garbage_does_not_count_towards_the_memory_limit() {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    let source = "local t = {} for i = 1, 140 do t[i] = ('x'):rep(2^17 - 10) .. i end \
                  for i = 1, 400 do local s = ('y'):rep(2^17 - 10) .. i for j = 1, 2000 do end end return #t";
    assert_eq!(run_for(u32::MAX, &mut engine, &mut server, source, Protocol::Resp2), ":140");
}

/// Memory kept by libraries does not count against the next run, up to the engine's own limit.
#[test]
fn library_memory_does_not_count_against_a_run() {
    let (mut engine, mut server) = (LuaEngine::for_functions().expect("an engine"), EchoHost::default());
    let source = b"#!lua name=l\nlocal kept = {}\n\
                   redis.register_function('keep', function() for i = 1, 100 do kept[#kept + 1] = ('x'):rep(2^17) .. #kept end return #kept end)\n\
                   redis.register_function('need', function() return #('x'):rep(2^20 * 5) end)";
    let library = Library::new(1, source).expect("a library");
    let mut call = |engine: &mut LuaEngine, name: &str| {
        let mut reply = Reply::new(Protocol::Resp2);
        let callable = Callable::Function { library: &library, name, request: &[] };
        let run =
            ScriptRun { callable, keys: &[], args: &[], seed: 7, watch: Rc::new(CountingWatchdog(Cell::new(1000))) };
        engine.run(&run, &mut server, &mut reply).expect("a reply");
        String::from_utf8_lossy(reply.bytes()).trim_end().to_owned()
    };
    assert_eq!((call(&mut engine, "keep"), call(&mut engine, "keep")), (":100".into(), ":200".into()));
    assert_eq!((call(&mut engine, "need"), engine.is_spent()), (":5242880".into(), false));
    assert_eq!((call(&mut engine, "keep"), engine.is_spent()), (":300".into(), true));
}

#[test]
fn compiled_scripts_are_dropped_when_memory_is_short() {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    for number in 0..40 {
        let source =
            format!("local t = {{{}}} return {number}", format!("'{number}{}',", "x".repeat(1 << 17)).repeat(8));
        assert_eq!(run_on(&mut engine, &mut server, &source, Protocol::Resp2), format!(":{number}"));
        assert!(engine.memory() < 25 << 20 && !engine.is_spent(), "{} bytes after {number}", engine.memory());
    }
}

/// The places for references to values are fewer than what a script can give or ask for.
#[test]
fn too_many_values_are_refused() {
    let many = "local t = {} for i = 1, 7990 do t[i] = 'x' .. i end ";
    let too_many = "ERR user_script:1: stack overflow (too many arguments) script: SHA, on @user_script:1.";
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    for call in
        ["redis.log(3, unpack(t))", "redis.sha1hex(unpack(t))", "cjson.encode(unpack(t))", "cmsgpack.pack(unpack(t))"]
    {
        let text = run_on(&mut engine, &mut server, &format!("{many} return {call}"), Protocol::Resp2);
        assert_eq!(text, too_many, "{call}");
        let caught = format!("{many} return select('#', pcall(function() {call} end))");
        assert_eq!(run_on(&mut engine, &mut server, &caught, Protocol::Resp2), ":2", "{call}");
    }
    let results = "stack overflow (too many results) script: SHA, on @user_script:1.";
    let returned = "stack overflow (too many return values at once; use unpack_one or unpack_limit instead.) \
                    script: SHA, on @user_script:1.";
    for (source, expected) in [
        ("return bit.bor(unpack({('a'):rep(7990):byte(1, -1)}))", ":97".to_owned()),
        ("return #{struct.unpack(('b'):rep(7989), ('a'):rep(7989))}", ":7990".to_owned()),
        ("return #{struct.unpack(('b'):rep(7998), ('a'):rep(7998))}", format!("ERR user_script:1: {results}")),
        ("return #{struct.unpack(('c1'):rep(7998), ('a'):rep(7998))}", format!("ERR user_script:1: {results}")),
        ("return #{cmsgpack.unpack(('a'):rep(7990))}", ":7990".to_owned()),
        ("return #{cmsgpack.unpack(('a'):rep(1e6))}", format!("ERR user_script:1: {returned}")),
        ("return #{cmsgpack.unpack(('\\161a'):rep(1e6))}", format!("ERR user_script:1: {returned}")),
        (
            "return #{cmsgpack.unpack(('\\161a'):rep(7000) .. ('\\145'):rep(900) .. 'a')}",
            "ERR user_script:1: stack overflow (in function mp_decode_to_lua_array) script: SHA, on @user_script:1."
                .to_owned(),
        ),
    ] {
        assert_eq!(run_on(&mut engine, &mut server, source, Protocol::Resp2), expected, "{source}");
    }
}

#[test]
fn a_value_without_end_is_one_reply() {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    let text = run_on(&mut engine, &mut server, "local t = {} t[1] = t return t", Protocol::Resp2);
    assert!(text.ends_with("-ERR reached lua stack limit"));
}

#[test]
fn lines_of_the_log_reach_the_server() {
    let (mut engine, mut server) = (LuaEngine::new().expect("an engine"), EchoHost::default());
    run_on(&mut engine, &mut server, "redis.log(redis.LOG_WARNING, 'a', 1, {})", Protocol::Resp2);
    assert_eq!(server.lines, ["Warning a 1"]);
}

#[test]
fn libraries_answer_as_redis_does() {
    check(&[
        ("return cjson.encode({1, 2, nil, 4})", "$12 [1,2,null,4]"),
        ("return cjson.encode({a={}}) .. cjson.encode({[1.5]=1})", "$17 {\"a\":{}}{\"1.5\":1}"),
        ("return cjson.encode({0.1, 1e100, 1/3})", "$29 [0.1,1e+100,0.33333333333333]"),
        ("return cjson.decode('\"\\\\u00e9\\\\ud83d\\\\ude00\"')", "$6 é😀"),
        ("return tostring(cjson.decode('0x10'))", "$2 16"),
        ("return bit.tohex(255, -4)", "$4 00FF"),
        ("return bit.bswap(1)", ":16777216"),
        ("return cmsgpack.unpack(cmsgpack.pack({1, 'a', {true, 1.5}}))[3][2] * 2", ":3"),
        ("return struct.unpack('>I2', struct.pack('>I2', 258))", ":258"),
        ("local t = {} for i = 1, 70000 do t['a' .. i] = i end return #cmsgpack.pack(t)", ":697447"),
        ("math.randomseed(7) return tostring(math.random())", "$16 0.26644419658298"),
    ]);
}
