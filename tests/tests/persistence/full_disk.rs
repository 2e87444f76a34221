//! A real file that cannot grow: writes are refused and nothing half written is left, reads go on, writes
//! are taken again once there is room, and whatever was acknowledged is there after a crash.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{connect, wait_until};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::{Program, Server};
use std::time::{Duration, Instant};

/// More than the server's own log takes, less than the writes.
const ROOM: u64 = 256 << 10;

fn is_refused(reply: &RespValue) -> bool {
    matches!(reply, RespValue::Error(text) if text.starts_with(b"MISCONF Errors writing to the AOF file"))
}

fn set(client: &mut TestClient, key: usize) -> RespValue {
    client.ask(&["SET", &format!("key:{key}"), &"x".repeat(1000)]).expect("a reply")
}

/// Writes until one is refused; how many were taken.
fn fill(client: &mut TestClient) -> usize {
    let begin = Instant::now();
    for key in 0.. {
        let reply = set(client, key);
        if is_refused(&reply) {
            return key;
        }
        assert_eq!(reply, RespValue::Simple(b"OK".to_vec()));
        assert!(begin.elapsed() < Duration::from_secs(60), "{key} writes were taken, and none refused");
    }
    unreachable!("it returns")
}

#[test]
fn a_full_disk_refuses_writes_and_loses_nothing() {
    let options = ["--appendonly", "yes", "--appendfsync", "everysec"];
    let mut server = Server::start_on_full_disk(&Program::Ours, &options, ROOM).expect("it starts");
    let mut client = connect(&server);
    let taken = fill(&mut client);
    assert!(taken > 100, "{taken} writes were taken");
    assert!(matches!(client.ask(&["GET", "key:0"]).expect("reads go on"), RespValue::Bulk(_)));
    assert!(is_refused(&set(&mut client, taken)));
    server.make_room().expect("there is room");
    wait_until("writes are accepted again", || !is_refused(&set(&mut client, taken)));
    server.terminate().expect("it ends");
    server.launch().expect("it comes back");
    let mut client = connect(&server);
    assert_eq!(client.ask(&["DBSIZE"]).expect("a reply"), RespValue::Integer(taken as i64 + 1));
}

/// In `always` mode a reply waits until its write fits: it is not answered, and so not lost, when the server is killed meanwhile.
#[test]
fn on_a_full_disk_always_acknowledges_only_what_is_on_it() {
    let options = ["--appendonly", "yes", "--appendfsync", "always"];
    let mut server = Server::start_on_full_disk(&Program::Ours, &options, ROOM).expect("it starts");
    let address = server.address;
    let mut writer = TestClient::connect(address).expect("it listens");
    let acknowledged = std::sync::atomic::AtomicUsize::new(0);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for key in 0.. {
                let request = format!("SET key:{key} {}\r\n", "x".repeat(1000));
                let sent = writer.send(request.as_bytes());
                let Ok(Some(reply)) = sent.and_then(|()| writer.read()) else { return };
                assert_eq!(reply.value, RespValue::Simple(b"OK".to_vec()));
                acknowledged.fetch_add(1, std::sync::atomic::Ordering::SeqCst);
            }
        });
        wait_until("a write fails", || server.has_logged("cannot be written"));
        server.kill();
    });
    server.launch().expect("it comes back");
    let mut client = TestClient::connect(address).expect("it listens");
    let acknowledged = acknowledged.into_inner();
    assert!(acknowledged > 100, "{acknowledged}");
    for key in 0..acknowledged {
        let reply = client.ask(&["STRLEN", &format!("key:{key}")]).expect("a reply");
        assert_eq!(reply, RespValue::Integer(1000), "key:{key} of {acknowledged} was acknowledged");
    }
}
