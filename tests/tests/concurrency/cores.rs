//! What several cores do for each other: connections move, long commands step aside, and an idle core sleeps.

use super::fixture::key_apart_from;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, connect_resp3, info, info_number, read, send, start, wait_for_info, wait_until,
};
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

fn thread_of(client: &mut TestClient) -> String {
    ask(client, "CLIENT INFO").split("io-thread=").nth(1).unwrap().split_whitespace().next().unwrap().into()
}

#[test]
fn two_busy_connections_of_one_core_end_on_two_and_miss_no_reply() {
    assert_a_busy_connection_moves("epoll");
}

#[test]
#[ignore = "needs io_uring"]
fn a_busy_connection_moves_between_two_rings() {
    assert_a_busy_connection_moves("uring");
}

fn assert_a_busy_connection_moves(backend: &str) {
    let server = start(&["--threads", "2", "--io-backend", backend]);
    assert_has(&info(&mut connect(&server), "multiplexing_api"), backend);
    let mut clients: Vec<TestClient> = (0..4).map(|_| connect(&server)).collect();
    clients.retain_mut(|client| thread_of(client) == "0");
    assert_eq!(clients.len(), 2);
    ask_ok(&mut clients[0], "SETRANGE bits 1000000 x");
    // Each client tells its own core. A further connection that polled would have work too, and might be the one that moves.
    let (is_on_first_core, is_done) = ([true, true].map(AtomicBool::new), AtomicBool::new(false));
    std::thread::scope(|scope| {
        for (number, client) in clients.iter_mut().enumerate() {
            let (is_on_first_core, is_done) = (&is_on_first_core[number], &is_done);
            scope.spawn(move || {
                for count in (1..).take_while(|_| !is_done.load(SeqCst)) {
                    client.send(format!("{}INCR n{number}\r\n", "BITCOUNT bits\r\n".repeat(20)).as_bytes()).unwrap();
                    (0..20).for_each(|_| assert_eq!(read(client), "4"));
                    assert_eq!(read(client), count.to_string());
                    is_on_first_core.store(thread_of(client) == "0", SeqCst);
                }
            });
        }
        let are_apart = || is_on_first_core[0].load(SeqCst) != is_on_first_core[1].load(SeqCst);
        let outcome = std::panic::catch_unwind(|| wait_until("the connections are on two cores", are_apart));
        is_done.store(true, SeqCst);
        outcome.unwrap();
    });
    assert!(info_number(&mut clients[0], "moved_connections") > 0);
}

fn fill_set(client: &mut TestClient, key: &str, count: usize) {
    let script = "for i = 1, ARGV[1] do redis.call('SADD', KEYS[1], 'member ' .. i) end";
    ask_ok(client, &["EVAL", script, "1", key, &count.to_string()]);
}

fn has_worker(process: impl Display) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{process}/task"));
    let is_worker = |name: String| name.trim() == "worker";
    threads.unwrap().flatten().any(|thread| std::fs::read_to_string(thread.path().join("comm")).is_ok_and(is_worker))
}

#[test]
#[ignore = "needs the release build"]
fn another_shard_is_served_during_a_long_command_of_the_same_core() {
    let server = start(&["--threads", "1", "--shards", "16"]);
    let (other, mut long, mut short) = (key_apart_from(&server, "big"), connect(&server), connect(&server));
    fill_set(&mut long, "big", 300_000);
    let process = info_number(&mut short, "process_id");
    wait_until("a reply overtakes the union", || {
        send(&mut long, "SUNIONSTORE big big big");
        let is_running = has_worker(process);
        assert_eq!(ask(&mut short, &["EXISTS", &other]), "0");
        let was_served = is_running && !long.has_reply(Duration::from_millis(1)).unwrap();
        assert_eq!(read(&mut long), "300000");
        was_served
    });
}

#[test]
#[ignore = "needs the release build"]
fn the_wait_behind_a_long_command_is_not_the_waiters_time() {
    let server = start(&["--threads", "2"]);
    let (mut long, mut waiter) = (connect(&server), connect(&server));
    fill_set(&mut long, "big", 300_000);
    wait_until("a waiter is charged less than a tenth of the union", || {
        ask_ok(&mut long, "CONFIG RESETSTAT");
        send(&mut long, "SUNIONSTORE big big big");
        std::thread::sleep(Duration::from_millis(5));
        assert_eq!([ask(&mut waiter, "SCARD big"), read(&mut long)], ["300000"; 2]);
        let stats = ask(&mut long, "INFO commandstats");
        let micros = |name: &str| -> u64 {
            let rest = stats.split(&format!("cmdstat_{name}:calls=1,usec=")).nth(1).unwrap();
            rest.split(',').next().unwrap().parse().unwrap()
        };
        micros("scard") * 10 < micros("sunionstore")
    });
}

#[test]
fn a_long_command_keeps_its_place_in_a_pipeline_and_has_all_its_effects() {
    let mut server = start(&["--threads", "2", "--notify-keyspace-events", "Es"]);
    let (mut client, mut subscriber, mut waiter) = (connect(&server), connect_resp3(&server), connect(&server));
    fill_set(&mut client, "big", 40_000);
    ask(&mut subscriber, "SUBSCRIBE __keyevent@0__:sunionstore");
    send(&mut waiter, "BZPOPMIN scored 0");
    wait_for_info(&mut client, "blocked_clients", "1");
    let requests = "CONFIG RESETSTAT; SADD big x; SUNIONSTORE copy big; SREM big x; SINTERCARD 2 big copy; SCARD copy; \
        ZUNIONSTORE scored 1 big; SUNIONSTORE; COPY big; MULTI; SUNIONSTORE inside big; EXEC; ";
    client.send(requests.replace("; ", "\r\n").as_bytes()).unwrap();
    let replies: Vec<String> = (0..12).map(|_| read(&mut client)).collect();
    assert_eq!(replies[..7], ["OK", "1", "40001", "1", "40000", "40001", "40000"]);
    assert!(replies[7..9].iter().all(|reply| reply.contains("wrong number")), "{replies:?}");
    assert_eq!(replies[11], "40000");
    assert_has(&read(&mut subscriber), "copy");
    assert_has(&read(&mut waiter), "scored member 1 1");
    assert_has(&ask(&mut client, "INFO commandstats"), "cmdstat_sintercard:calls=1,");
    server.kill();
    server.launch().unwrap();
    let mut client = connect(&server);
    assert_eq!([ask(&mut client, "SCARD copy"), ask(&mut client, "ZCARD scored")], ["40001", "39999"]);
}

#[test]
fn a_core_polls_after_a_command_and_sleeps_when_none_comes() {
    let server = start(&["--threads", "1", "--busy-poll-us", "1000000"]);
    let mut client = connect(&server);
    let threads = std::fs::read_dir(format!("/proc/{}/task", info_number(&mut client, "process_id"))).unwrap();
    let stats: Vec<_> = threads.map(|thread| thread.unwrap().path().join("stat")).collect();
    let is_in = |state: &str| {
        let has_state =
            |stat| std::fs::read_to_string(stat).is_ok_and(|text| text.contains(&format!("(core-0) {state}")));
        (0..20).all(|_| {
            std::thread::sleep(Duration::from_millis(2));
            stats.iter().any(has_state)
        })
    };
    wait_until("the core stays runnable", || ask(&mut client, "PING") == "PONG" && is_in("R"));
    wait_until("the core stays asleep", || is_in("S"));
}

/// A field of the status of each thread whose name begins with `name`.
#[cfg(target_os = "linux")]
fn thread_status(process: u32, name: &str, field: &str) -> Vec<String> {
    let tasks = std::fs::read_dir(format!("/proc/{process}/task")).unwrap();
    let texts = tasks.filter_map(|task| std::fs::read_to_string(task.ok()?.path().join("status")).ok());
    let value = |text: String| Some(text.lines().find_map(|line| line.strip_prefix(field))?.trim().to_owned());
    texts.filter(|text| text.starts_with(&format!("Name:\t{name}"))).filter_map(value).collect()
}

#[test]
#[cfg(target_os = "linux")]
fn a_list_of_processors_pins_the_cores_and_a_wrong_one_only_warns() {
    const ALLOWED: &str = "Cpus_allowed_list:";
    let all = thread_status(std::process::id(), "", ALLOWED).remove(0);
    let last = all.rsplit([',', '-']).next().unwrap();
    let server = start(&["--server-cpulist", last, "--threads", "0"]);
    let process = server.process_id().unwrap();
    assert_eq!(thread_status(process, "core-", ALLOWED), [last]);
    assert_eq!(thread_status(process, "log-", ALLOWED), [all.as_str()]);
    for (list, warning) in [("1023", "cannot be pinned to processor 1023"), ("all", "is no list of processors")] {
        let server = start(&["--server-cpulist", list]);
        wait_until(warning, || server.has_logged(warning));
    }
}

/// Waits until each of these threads has slept through a time in which a timer of ten rounds a second would have woken it.
#[cfg(target_os = "linux")]
fn wait_until_asleep(server: &simurgh_tests::server::Server, threads: &[&str]) {
    for name in threads {
        let wake_ups = || thread_status(server.process_id().unwrap(), name, "voluntary_ctxt_switches:");
        assert!(!wake_ups().is_empty(), "no thread is named {name}");
        wait_until(&format!("the thread {name} sleeps"), || {
            let before = wake_ups();
            std::thread::sleep(Duration::from_millis(200));
            wake_ups() == before
        });
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_timer_of_an_idle_server_sleeps_and_still_expires_keys() {
    let server = start(&["--hz", "100", "--notify-keyspace-events", "Ex"]);
    let mut client = connect_resp3(&server);
    ask_ok(&mut client, "SET k v PX 5000");
    ask_ok(&mut client, "SUBSCRIBE __keyevent@0__:expired");
    wait_until_asleep(&server, &["listen-"]);
    assert_has(&read(&mut client), "expired");
}

#[test]
#[cfg(target_os = "linux")]
fn an_idle_server_with_an_engine_sleeps_and_still_expires_cold_keys() {
    let server = start(&["--hz", "100", "--storage-engine", "fjall", "--engine-drop-keys", "yes"]);
    let mut client = connect_resp3(&server);
    ask_ok(&mut client, "CONFIG SET notify-keyspace-events Ex");
    ask_ok(&mut client, "SUBSCRIBE __keyevent@0__:expired");
    let mut writer = connect(&server);
    ask_ok(&mut writer, "SET k v PX 5000");
    // Before this request runs, all keys leave the memory.
    ask_ok(&mut writer, "EXISTS other");
    wait_until_asleep(&server, &["listen-", "snapshot-", "engine-0", "engine-1"]);
    assert_has(&read(&mut client), "expired");
}

#[test]
#[cfg(target_os = "linux")]
fn a_lone_cluster_node_sleeps_and_still_takes_writes_and_new_nodes() {
    use crate::group::nodes::{GroupNode, wait_until_whole};
    let [a, b] = ["a", "b"].map(|name| GroupNode::start(name, "--cluster-enabled yes --hz 100"));
    assert_eq!(a.ask("CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    for node in [&a, &b] {
        wait_until_asleep(&node.server, &["group-0", "log-0"]);
    }
    assert_eq!(a.ask("SET k 1"), "OK");
    b.meet(&a);
    b.replicate(&a);
    wait_until_whole(&[&a, &b]);
    // Only the heartbeats go on in an idle group.
    for node in [&a, &b] {
        wait_until_asleep(&node.server, &["listen-", "log-0"]);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_pings_of_a_primary_leave_the_timer_of_an_idle_member_asleep() {
    use crate::group::nodes::three;
    // A timer that a PING wakes would stay awake until the next one.
    let [_a, b, _c] = three("--repl-ping-replica-period 1 --threads 1");
    wait_until_asleep(&b.server, &["listen-"]);
}
