//! Input beyond the limits in `docs/applications/limits.md` is refused before memory is taken for it.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, peak_megabytes, read, start};

#[test]
fn oversized_requests_are_refused_without_taking_memory() {
    let server = start(&["--enable-debug-command", "yes"]);
    let mut client = connect(&server);
    for request in ["SADD s a", "SETRANGE t 20000 x", "DEBUG SET-SKIP-CHECKSUM-VALIDATION 1"] {
        ask_ok(&mut client, request);
    }
    let before = peak_megabytes(&mut client);
    for (request, error) in [
        ("SETRANGE x 536870912 x", "exceeds maximum allowed size"),
        ("SETBIT x 4294967296 1", "out of range"),
        ("LCS t t", "Insufficient memory"),
        ("SRANDMEMBER s -268435457", "out of range"),
        ("SINTERCARD 2000000000 s", "Number of keys"),
    ] {
        assert_has(&ask(&mut client, request), error);
    }
    // A list, a set, a hash and a sorted set claim two billion elements and have a few thousand.
    for (kind, value) in [(1, &b""[..]), (2, b""), (4, b"\x01v"), (5, &[0; 8])] {
        let mut payload = vec![kind, 0x80, 0x7f, 0xff, 0xff, 0xff];
        payload.extend((1000..4000).flat_map(|number| [format!("\x05m{number}").as_bytes(), value].concat()));
        payload.extend([10, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
        assert_has(&ask(&mut client, &[&b"RESTORE"[..], b"r", b"0", &payload]), "Bad data format");
    }
    for header in ["*1\r\n$536870913\r\n", "*2147483648\r\n"] {
        let mut other = connect(&server);
        other.send(header.as_bytes()).unwrap();
        assert_has(&read(&mut other), "Protocol error");
    }
    assert!(peak_megabytes(&mut client) < before + 64);
}

#[test]
fn oversized_script_values_are_refused_without_taking_memory() {
    let server = start(&[]);
    let mut client = connect(&server);
    let before = peak_megabytes(&mut client);
    for (script, reply) in [
        ("return ('x'):rep(1e9)", "not enough memory"),
        ("return '<' .. (''):rep(2e9) .. ('ab'):rep(2) .. '>'", "<abab>"),
        ("return string.rep('')", "bad argument #2 to 'rep'"),
        ("return unpack({}, 1, 1e8)", "too many results"),
        ("return cjson.encode({[2e9] = 1})", "excessively sparse"),
        ("return cmsgpack.unpack(string.char(221, 127, 255, 255, 255))", "Missing bytes"),
    ] {
        assert_has(&ask(&mut client, &["EVAL", script, "0"]), reply);
    }
    assert!(peak_megabytes(&mut client) < before + 64);
}

#[test]
fn a_script_may_take_as_much_memory_as_configured() {
    let server = start(&["--appendonly", "no"]);
    let mut client = connect(&server);
    let script =
        "local mebibyte, all = ('x'):rep(2^20), {} for i = 1, ARGV[1] do all[i] = mebibyte .. i end return 'kept'";
    assert_eq!(ask(&mut client, &["EVAL", script, "0", "300"]), "kept");
    assert_eq!(ask(&mut client, "CONFIG SET script-max-memory 16mb"), "OK");
    assert_has(&ask(&mut client, &["EVAL", script, "0", "100"]), "not enough memory");
    assert_eq!(ask(&mut client, &["EVAL", script, "0", "5"]), "kept");
}

#[test]
fn a_slow_upload_is_not_idle() {
    let server = start(&["--timeout", "2"]);
    let mut socket = simurgh_tests::kit::connect_raw(server.address);
    for byte in b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9\r\n123456789\r\n" {
        std::io::Write::write_all(&mut socket, &[*byte]).unwrap();
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    let mut reply = [0; 5];
    std::io::Read::read_exact(&mut socket, &mut reply).unwrap();
    assert_eq!(&reply, b"+OK\r\n");
}
