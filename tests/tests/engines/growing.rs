//! Time series and pending entries in pages: what a small change costs, and random requests beside a server without an engine.

use super::disk_faults::{damage, start_for_damage};
use super::kit::{checkpoint, cool, follow, for_each, noise, restart, start_engine};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, peak_megabytes, start, tool, wait_for_reply};
use simurgh_tests::random::{SEED, TestRandom};

/// The bytes that the server writes for a request on a cold key and for its checkpoint.
fn written_for(client: &mut TestClient, request: &str) -> u64 {
    let path = format!("/proc/{}/io", info_number(client, "process_id"));
    let written = || -> u64 {
        let figures = std::fs::read_to_string(&path).unwrap();
        figures.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()).unwrap()
    };
    cool(client);
    // The engine may merge its files during one of the tries.
    let tries = (0..3).map(|number| {
        let before = written();
        ask_ok(client, &request.replace('#', &number.to_string()));
        cool(client);
        written() - before
    });
    tries.min().unwrap()
}

/// Adds samples whose values cannot be compressed.
fn add_samples(client: &mut TestClient, key: &str, count: usize) {
    ask_ok(client, &format!("TS.CREATE {key} UNCOMPRESSED"));
    let sample = |time: usize| format!(" {key} {time} {}", (time as f64).sqrt());
    for_each(client, count / 200, |row| {
        format!("TS.MADD{}", String::from_iter((row * 200..row * 200 + 200).map(sample)))
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn a_sample_costs_the_same_at_ten_times_the_history() {
    let (_server, mut client) = start_engine(&[]);
    add_samples(&mut client, "short", 7000);
    add_samples(&mut client, "long", 70_000);
    let [short, long] = ["short", "long"].map(|key| written_for(&mut client, &format!("TS.ADD {key} 90000# 1")));
    assert!(long < short + 3000, "{long} bytes, and {short} for a tenth of the history");
    let pages = info_number(&mut client, "engine_page_reads");
    ask_ok(&mut client, "TS.ADD long 900009 1");
    assert_eq!(ask(&mut client, "TS.GET long"), "900009 1");
    assert_eq!(info_number(&mut client, "engine_page_reads"), pages);
    assert_eq!(ask(&mut client, "TS.DEL long 10 69000"), "68991");
    assert!(info_number(&mut client, "engine_page_reads") < pages + 20);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn an_acknowledgement_costs_the_same_at_ten_times_the_pending_entries() {
    let (mut server, mut client) = start_engine(&[]);
    // Both streams exist before either is measured, because a write costs more in a deeper B-tree.
    for (key, count) in [("few", 2000), ("many", 20_000)] {
        for_each(&mut client, count, |number| format!("XADD {key} {}-0 a 1", number + 1));
        ask_ok(&mut client, &format!("XGROUP CREATE {key} workers 0"));
        ask_ok(&mut client, &format!("XREADGROUP GROUP workers first STREAMS {key} >"));
    }
    let [few, many] = ["few", "many"].map(|key| written_for(&mut client, &format!("XACK {key} workers 50#")));
    assert!(many < few + 5000, "{many} bytes, and {few} for a tenth of the entries");
    assert_eq!(ask(&mut restart(&mut server), "XPENDING many workers"), "19997 1-0 20000-0 first 19997");
}

#[test]
fn a_damaged_chunk_costs_only_its_own_samples() {
    let (mut server, mut client) = start_for_damage(&[]);
    // The bytes of these times and values are text, which the engine stores as it is.
    let words = noise(1, 8 * 6000).into_bytes();
    let values = Vec::from_iter(words.as_chunks().0.iter().map(|bytes| f64::from_le_bytes(*bytes)));
    ask_ok(&mut client, "TS.CREATE raw UNCOMPRESSED");
    for_each(&mut client, values.len(), |time| format!("TS.ADD raw {time} {:e}", values[time]));
    checkpoint(&mut client);
    server.kill();
    // A compressed block may have a value in two pieces.
    assert!((3000..3050).any(|time| damage(&server.aof_folder().join("engine"), &words[8 * time..8 * time + 8]) > 0));
    let (folder, rescued) = (server.aof_folder(), server.aof_folder().with_file_name("rescued.rdb"));
    let report = tool(&["convert", "--skip-damaged", folder.to_str().unwrap(), rescued.to_str().unwrap()]);
    assert_has(&report, "elements were in damaged pages");
    tool(&["check-rdb", rescued.to_str().unwrap()]);
    client = restart(&mut server);
    for request in
        ["TS.RANGE raw - + AGGREGATION count 9000", "TS.ADD raw 3025 1 ON_DUPLICATE LAST", "TS.DEL raw 5 3025"]
    {
        assert_has(&ask(&mut client, request), "IOERR");
    }
    assert_eq!(ask(&mut client, "TS.ADD raw 7000 1"), "7000");
    assert_eq!(ask(&mut client, "TS.DEL raw 0 5500"), "5501");
    assert_eq!(ask(&mut client, "TS.RANGE raw - + AGGREGATION count 9000"), "0 500");
    assert_eq!(ask(&mut client, "SAVE"), "OK");
}

/// Sends each request to a server whose keys are always cold and whose pages are the smallest, and to one without an engine.
fn compare(first: &[&str], count: usize, mut draw: impl FnMut(&mut TestRandom) -> String) {
    let (mut server, mut cold) = start_engine(&["--engine-drop-keys", "yes"]);
    let (plain_server, mut random) = (start(&["--enable-debug-command", "yes"]), TestRandom::new(SEED));
    let mut plain = connect(&plain_server);
    let requests = first.iter().map(ToString::to_string).chain((0..count).map(|_| draw(&mut random)));
    for (number, request) in requests.enumerate() {
        assert_eq!(ask(&mut cold, &request), ask(&mut plain, &request), "request {number}: {request}");
        if number % 150 == 149 {
            assert_eq!(ask(&mut cold, "DEBUG AUDIT"), "OK");
            cold = restart(&mut server);
        }
    }
    let digest = ask(&mut plain, "DEBUG DIGEST");
    assert_eq!(ask(&mut cold, "DEBUG DIGEST"), digest);
    ask_ok(&mut plain, "FLUSHALL");
    follow(&mut plain, &server);
    wait_for_reply(&mut plain, "DEBUG DIGEST", &digest);
}

#[test]
fn series_in_the_smallest_pages_answer_as_those_in_memory() {
    let first = [
        "TS.CREATE raw CHUNK_SIZE 48 UNCOMPRESSED DUPLICATE_POLICY SUM LABELS kind a",
        "TS.CREATE sums CHUNK_SIZE 48 UNCOMPRESSED RETENTION 900 LABELS kind a",
        "TS.CREATE means CHUNK_SIZE 48 LABELS kind a",
        "TS.CREATE kept CHUNK_SIZE 48 DUPLICATE_POLICY LAST RETENTION 700 LABELS kind a",
        "TS.CREATERULE raw sums AGGREGATION sum 10",
        "TS.CREATERULE raw means AGGREGATION twa 35",
    ];
    let mut now = 100;
    compare(&first, 600, |random| {
        let (written, key) = (random.pick(&["raw", "kept"]), random.pick(&["raw", "sums", "means", "kept"]));
        let (from, value) = (now - random.below(now.min(1000)), random.pick(&["1", "2.5", "-7", "1e9", "nan"]));
        let reach = *random.pick(&[&20, &200, &2000]);
        let to = from + random.below(reach);
        match random.below(20) {
            0..7 => (0..8).fold("TS.MADD".to_owned(), |all, _| {
                now += 1 + random.below(6);
                format!("{all} {written} {now} {}", random.below(1000))
            }),
            7..10 => format!("TS.MADD {written} {from} {value} {written} {} 3", to.min(now)),
            10 => format!("TS.DEL {key} {from} {to}"),
            11 => format!("TS.ALTER {key} RETENTION {}", random.pick(&["0", "300", "900", "3000"])),
            12 => format!("TS.RANGE {key} {from} {to} LATEST"),
            13 => format!("TS.REVRANGE {key} - {to} COUNT 9"),
            14 => format!("TS.REVRANGE {key} {from} {to} AGGREGATION twa 40 EMPTY"),
            15 => format!("TS.MRANGE {from} {to} AGGREGATION sum 50 FILTER kind=a"),
            16 => format!("TS.READ {key} {from} MAX_COUNT 30"),
            17 => format!("TS.NRANGE 2 raw kept {from} {to}"),
            18 => format!("COPY {key} copy DB {} REPLACE", random.below(2)),
            _ => format!("TS.INCRBY {written} 2 TIMESTAMP {now}"),
        }
    });
}

#[test]
fn pending_entries_in_the_smallest_pages_answer_as_those_in_memory() {
    let mut last = 0;
    compare(&["XGROUP CREATE jobs a 0 MKSTREAM", "XGROUP CREATE jobs b 0"], 600, |random| {
        let (group, consumer) = (random.pick(&["a", "b"]), random.pick(&["one", "two", "three"]));
        let ids = format!("{} {}", 1 + random.below(last + 1), 1 + last - random.below(last.min(9) + 1));
        match random.below(24) {
            0..7 => {
                last += 1;
                format!("XADD jobs {last}-0 n 1")
            }
            7..11 => format!("XREADGROUP GROUP {group} {consumer} COUNT 5 STREAMS jobs >"),
            11 => format!("XREADGROUP GROUP {group} {consumer} COUNT 5 STREAMS jobs {}", random.below(last + 1)),
            12 | 13 => format!("XACK jobs {group} {ids}"),
            14 => format!("XCLAIM jobs {group} {consumer} 0 {ids} FORCE"),
            15 => format!("XAUTOCLAIM jobs {group} {consumer} 0 {} COUNT 3", random.below(last + 1)),
            16 => format!("XNACK jobs {group} FAIL IDS 2 {ids}"),
            17 => format!("XDELEX jobs {} IDS 2 {ids}", random.pick(&["DELREF", "ACKED"])),
            18 => format!("XGROUP DELCONSUMER jobs {group} {}", random.pick(&["one", "four"])),
            19 => format!("XGROUP SETID jobs {group} {}", last - random.below(last.min(20) + 1)),
            20 => random.pick(&["COPY jobs copy REPLACE", "MOVE copy 1", "XPENDING copy a"]).to_owned(),
            _ => format!("XPENDING jobs {group}"),
        }
    });
}

#[test]
#[ignore = "needs the release build"]
fn a_replica_loads_a_series_and_a_bitmap_beyond_its_memory() {
    let (server, mut primary) = start_engine(&["--repl-diskless-sync-delay", "0"]);
    add_samples(&mut primary, "raw", 5_000_000);
    ask_ok(&mut primary, "SETBIT seen 2000000000 1");
    let (_replica, mut replica) = start_engine(&["--maxmemory", "8mb"]);
    follow(&mut replica, &server);
    let counted = "TS.RANGE raw - + AGGREGATION count 9000000";
    assert_eq!([ask(&mut replica, counted), ask(&mut replica, "BITPOS seen 1")], ["0 5000000", "2000000000"]);
    let peak = peak_megabytes(&mut replica);
    assert!(peak < 73, "{peak} MB were resident");
}

#[test]
fn a_late_sample_needs_only_its_own_bucket_and_its_neighbours() {
    let (_server, mut client) = start_engine(&[]);
    add_samples(&mut client, "raw", 200);
    for request in ["TS.CREATE sums", "TS.DEL raw 2 199999", "TS.CREATERULE raw sums AGGREGATION sum 200000"] {
        ask_ok(&mut client, request);
    }
    let row = |row: usize| String::from_iter((0..500).map(|at| format!(" raw {} 1", 200_000 + row * 500 + at)));
    for_each(&mut client, 300, |number| format!("TS.MADD{}", row(number)));
    ask_ok(&mut client, "CONFIG SET maxmemory 2mb");
    cool(&mut client);
    assert_eq!([ask(&mut client, "TS.ADD raw 5 2"), ask(&mut client, "TS.RANGE sums - +")], ["5", "0 3"]);
    assert_has(&ask(&mut client, "TS.RANGE raw - +"), "OOM the value's range has more rows");
}
