//! A container's limit of memory. The limit is only a file here, so the tests compare the server's peak with it.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info_number, peak_megabytes, start, wait_for_info, wait_for_reply, wait_until,
};
use std::io::Write;
use std::net::TcpStream;

const VERSION_1: &str = "groups/memory/memory.limit_in_bytes";
const VERSION_2: &str = "groups/memory.max";
const LIMIT_MEBIBYTES: u64 = 256;

fn container(file: &str) -> Site {
    let mut site = Site::new("ours");
    site.write(file, (LIMIT_MEBIBYTES << 20).to_string());
    site.wrap(&["unshare", "-rm", "sh", "-c", r#"mount --bind groups /sys/fs/cgroup && exec "$0" "$@""#]);
    site
}

/// Writes more than the container holds. Returns the number of writes that were taken.
fn overfill(client: &mut TestClient) -> u64 {
    let mut taken = 0;
    for key in 0..LIMIT_MEBIBYTES + 30 {
        let reply = ask(client, &format!("SETRANGE {key} 1000000 x"));
        if reply == "1000001" {
            taken += 1;
        } else {
            assert_has(&reply, "OOM");
        }
    }
    taken
}

#[test]
#[ignore = "needs user namespaces"]
fn writes_are_refused_before_the_limit_and_nothing_is_evicted_unasked() {
    for file in [VERSION_1, VERSION_2] {
        let mut site = container(file);
        let mut client = site.start("--threads 2 --maxmemory-policy allkeys-lru");
        // The pages of the program itself are a cache, which the kernel can drop.
        let of_program = peak_megabytes(&mut client);
        let taken = overfill(&mut client);
        assert!((LIMIT_MEBIBYTES / 2..LIMIT_MEBIBYTES).contains(&taken), "{taken} writes with {file}");
        assert_eq!(ask(&mut client, "DBSIZE"), taken.to_string());
        assert_eq!(ask(&mut client, "CONFIG GET maxmemory"), "maxmemory 0");
        assert_eq!(info_number(&mut client, "maxmemory"), 192 << 20);
        let peak = peak_megabytes(&mut client) - of_program;
        assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_cache_that_is_larger_than_its_container_evicts_in_time_and_is_warned() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2 --maxmemory 1gb --maxmemory-policy allkeys-lru --appendonly no");
    site.wait_for_output("the container may use only 268435456");
    assert_eq!(overfill(&mut client), LIMIT_MEBIBYTES + 30);
    assert!(info_number(&mut client, "evicted_keys") > 30);
}

#[test]
#[ignore = "needs user namespaces"]
fn a_container_that_grows_gives_more_room() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2 --appendonly no");
    overfill(&mut client);
    site.write(VERSION_2, "max");
    wait_until("the limit is gone", || info_number(&mut client, "maxmemory") == 0);
    ask_ok(&mut client, "SETRANGE more 1000000 x");
}

#[test]
#[ignore = "needs user namespaces"]
fn a_full_sync_stays_within_the_container() {
    let primary = start(&["--repl-diskless-sync-delay", "0", "--appendonly", "no"]);
    let mut writer = connect(&primary);
    let mut site = container(VERSION_2);
    let mut replica = site.start("--threads 2 --appendonly no");
    let of_program = peak_megabytes(&mut replica);
    for key in 0..160 {
        ask_ok(&mut writer, &format!("SETRANGE {key} 1000000 n"));
        ask_ok(&mut replica, &format!("SETRANGE {key} 1000000 o"));
    }
    ask_ok(&mut replica, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    wait_for_reply(&mut replica, "GETRANGE 159 -1 -1", "n");
    let peak = peak_megabytes(&mut replica) - of_program;
    assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB");
}

#[test]
#[ignore = "needs user namespaces"]
fn a_full_sync_that_breaks_costs_none_of_the_old_data() {
    let primary = start(&["--repl-diskless-sync-delay", "0", "--appendonly", "no", "--rdb-key-save-delay", "100000"]);
    let mut writer = connect(&primary);
    let mut site = container(VERSION_2);
    let mut replica = site.start("--threads 2");
    for key in 0..160 {
        ask_ok(&mut writer, &format!("SETRANGE {key} 1000000 n"));
        ask_ok(&mut replica, &format!("SETRANGE {key} 1000000 o"));
    }
    ask_ok(&mut replica, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    site.wait_for_output("Storing the primary's snapshot first");
    drop(primary);
    ask_ok(&mut replica, "REPLICAOF NO ONE");
    assert_eq!(ask(&mut replica, "DBSIZE"), "160");
    assert_eq!(ask(&mut replica, "GETRANGE 159 -1 -1"), "o");
}

#[test]
#[ignore = "needs user namespaces"]
fn an_offset_beyond_the_container_is_refused() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2");
    for request in ["SETBIT k 4000000000 1", "SETRANGE k 300000000 x", "BITFIELD k SET u8 4000000000 1"] {
        assert_has(&ask(&mut client, request), "OOM");
    }
    assert_eq!(ask(&mut client, "DBSIZE"), "0");
}

#[test]
#[ignore = "needs user namespaces"]
fn a_script_or_a_transaction_stops_before_it_overfills_the_container() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2");
    let of_program = peak_megabytes(&mut client);
    let script = "for key = 1, 400 do redis.call('SETRANGE', key, 1000000, 'x') end";
    assert_has(&ask(&mut client, &["EVAL", script, "0"]), "OOM");
    ask_ok(&mut client, "FLUSHALL SYNC");
    wait_until("the memory is free", || info_number(&mut client, "used_memory_rss") < 100 << 20);
    ask_ok(&mut client, "MULTI");
    for key in 0..400 {
        assert_eq!(ask(&mut client, &format!("SETRANGE {key} 1000000 x")), "QUEUED");
    }
    assert_has(&ask(&mut client, "EXEC"), "OOM");
    let peak = peak_megabytes(&mut client) - of_program;
    assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB");
}

#[test]
#[ignore = "needs user namespaces"]
fn what_a_script_has_deleted_does_not_pass_for_room() {
    for (step, fits) in [(2, false), (1, true)] {
        let mut site = container(VERSION_2);
        let mut client = site.start("--threads 2 --appendonly no --enable-debug-command yes --string-compression no");
        let of_program = peak_megabytes(&mut client);
        ask_ok(&mut client, "DEBUG POPULATE 90000 small 2000");
        let script = format!(
            "for key = 0, 90000, {step} do redis.call('DEL', 'small:' .. key) end \
             for key = 1, 150 do redis.call('SETRANGE', key, 1000000, 'x') end"
        );
        assert_eq!(!ask(&mut client, &["EVAL", &script, "0"]).contains("OOM"), fits);
        let peak = peak_megabytes(&mut client) - of_program;
        assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB after deleting one key in {step}");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn scripts_that_add_little_do_not_overfill_the_container() {
    // A first write that needs no memory gets a script past `maxmemory`. A longer value leaves a hole where it was.
    let small = "redis.call('DEL', 'lock') redis.call('SETRANGE', ARGV[1], 100000, 'x')";
    let growing = "for key = 0, 90000, 2 do redis.call('SETRANGE', 'small:' .. key, 2300, 'x') end";
    let trading = "for key = ARGV[1] * 1000, ARGV[1] * 1000 + 999, 2 do redis.call('DEL', 'small:' .. key) end \
                   redis.call('SETRANGE', ARGV[1], 1000000, 'x')";
    for (script, runs) in [(small, 2000), (growing, 1), (trading, 90)] {
        let mut site = container(VERSION_2);
        let mut client = site.start("--threads 2 --appendonly no --enable-debug-command yes --string-compression no");
        let of_program = peak_megabytes(&mut client);
        ask_ok(&mut client, "DEBUG POPULATE 90000 small 2000");
        let replies: Vec<_> = (0..runs).map(|run| ask(&mut client, &["EVAL", script, "0", &run.to_string()])).collect();
        // Defragmentation may close the holes of the last kind in time.
        assert!(script == trading || replies[runs - 1].contains("OOM"), "{script}");
        let peak = peak_megabytes(&mut client) - of_program;
        assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB after {script}");
        assert_eq!(ask(&mut client, &["EVAL", "return redis.call('DEL', 'small:1')", "0"]), "1");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_full_cache_with_a_large_backlog_keeps_small_transactions_whole() {
    let mut site = container(VERSION_2);
    let cache = "--maxmemory 1gb --maxmemory-policy allkeys-lru --repl-backlog-size 36mb --repl-diskless-sync-delay 0";
    let mut client = site.start(&format!("--threads 2 --appendonly no --string-compression no {cache}"));
    let replica = start(&["--appendonly", "no", "--replicaof", "127.0.0.1", &site.address.port().to_string()]);
    wait_for_info(&mut connect(&replica), "master_link_status", "up");
    let value = "v".repeat(100_000);
    for key in 0..2500 {
        ask_ok(&mut client, &["SET", &key.to_string(), &value]);
    }
    assert!(info_number(&mut client, "allocator_active") > 240 << 20, "the pages are at the brink");
    for request in ["MULTI", "DEL small", "SET small value"] {
        ask_ok(&mut client, request);
    }
    assert!(!ask(&mut client, "EXEC").contains("OOM"));
}

#[test]
#[ignore = "needs user namespaces"]
fn unfinished_requests_are_closed_before_they_overfill_the_container() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2");
    let of_program = peak_megabytes(&mut client);
    let unfinished = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$20000000\r\n{}", "v".repeat(19_000_000));
    let mut senders = Vec::new();
    for _ in 0..20 {
        let mut sender = TcpStream::connect(site.address).expect("the server listens");
        // The server may close this one too.
        let _ = sender.write_all(unfinished.as_bytes());
        senders.push(sender);
    }
    assert!(info_number(&mut client, "evicted_clients") > 0);
    let peak = peak_megabytes(&mut client) - of_program;
    assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB");
    ask_ok(&mut client, "SET small 1");
}

#[test]
#[ignore = "needs user namespaces"]
fn a_transaction_that_has_filled_the_container_deletes_nothing_afterwards() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2");
    ask_ok(&mut client, "SETRANGE original 10000000 x");
    ask_ok(&mut client, "MULTI");
    ask_ok(&mut client, &["EVAL", "for key = 1, 40 do redis.call('COPY', 'original', key) end", "0"]);
    ask_ok(&mut client, "DEL original");
    ask_ok(&mut client, "SELECT 1");
    assert_has(&ask(&mut client, "EXEC"), "OOM");
    assert_eq!(ask(&mut client, "DBSIZE"), "0");
    ask_ok(&mut client, "SELECT 0");
    assert_eq!(ask(&mut client, &["EVAL", "return redis.call('DEL', 'original')", "0"]), "1");
}

#[test]
#[ignore = "needs user namespaces"]
fn a_reply_and_the_memory_of_a_script_stay_within_the_container() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2 --script-max-memory 1gb");
    let of_program = peak_megabytes(&mut client);
    let script = "local kept = {} for at = 1, 400 do kept[at] = string.rep('x', 1000000) .. at end";
    assert_has(&ask(&mut client, &["EVAL", script, "0"]), "memory");
    ask_ok(&mut client, "SCRIPT FLUSH SYNC");
    wait_until("the memory is free", || info_number(&mut client, "used_memory_rss") < 100 << 20);
    for _ in 0..100 {
        ask(&mut client, &["RPUSH", "list", &"v".repeat(10_000)]);
    }
    let mut reader = TcpStream::connect(site.address).expect("the server listens");
    reader
        .write_all(format!("MULTI\r\n{}EXEC\r\n", "LRANGE list 0 -1\r\n".repeat(400)).as_bytes())
        .expect("it is open");
    wait_until("the reader is closed", || info_number(&mut client, "client_output_buffer_limit_disconnections") == 1);
    let peak = peak_megabytes(&mut client) - of_program;
    assert!(peak < LIMIT_MEBIBYTES, "a peak of {peak} MiB");
}

#[test]
#[ignore = "needs user namespaces"]
fn a_full_cache_takes_large_values() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2 --maxmemory 1gb --maxmemory-policy allkeys-lru --appendonly no");
    overfill(&mut client);
    for key in 0..10 {
        assert_eq!(ask(&mut client, &["SET", &format!("large:{key}"), &"v".repeat(8_000_000)]), "OK");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn the_holes_of_deleted_values_count_and_are_closed() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2 --appendonly no --enable-debug-command yes --string-compression no");
    let of_program = peak_megabytes(&mut client);
    ask_ok(&mut client, "DEBUG POPULATE 90000 small 2000");
    ask(&mut client, &["EVAL", "for key = 0, 90000, 2 do redis.call('DEL', 'small:' .. key) end", "0"]);
    let value = "v".repeat(20_000);
    let mut taken = 0;
    wait_until("the room of the deleted values is used", || {
        while ask(&mut client, &["SET", &format!("large:{taken}"), &value]) == "OK" {
            taken += 1;
        }
        taken > 3800
    });
    let peak = peak_megabytes(&mut client) - of_program;
    assert!(peak < LIMIT_MEBIBYTES, "{peak} MiB at the peak");
}

#[test]
#[ignore = "needs user namespaces"]
fn the_stream_for_a_stalled_replica_stays_within_the_container() {
    let mut site = container(VERSION_2);
    let mut client = site.start("--threads 2 --appendonly no --repl-diskless-sync-delay 0");
    let mut replica = TcpStream::connect(site.address).expect("the server listens");
    replica.write_all(b"SYNC\r\n").expect("it is open");
    wait_until("the replica is online", || ask(&mut client, "INFO replication").contains("state=online"));
    let value = "v".repeat(1_000_000);
    for _ in 0..100 {
        assert_eq!(ask(&mut client, &["SET", "key", &value]), "OK");
    }
    let bytes = info_number(&mut client, "used_memory");
    assert!(bytes < 64 << 20, "{bytes} bytes are in use");
}
