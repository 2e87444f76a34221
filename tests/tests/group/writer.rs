//! A client that appends numbers to a list through restarts and failovers, and remembers which were acknowledged.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::wait_until;
use simurgh_tests::resp::RespValue;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;

/// Leaves the processors to the servers.
const PAUSE: Duration = Duration::from_millis(20);

pub struct ListWriter {
    pub key: &'static str,
    acknowledgements: Receiver<u64>,
    /// The thread ends when this is dropped.
    running: Sender<()>,
    thread: JoinHandle<Vec<u64>>,
}

impl ListWriter {
    /// After any failure the writer goes on with the next number, at the next address.
    pub fn start(key: &'static str, addresses: Vec<SocketAddr>) -> Self {
        let (acknowledge, acknowledgements) = channel();
        let (running, stop) = channel();
        let thread = spawn(move || {
            let mut addresses = addresses.into_iter().cycle();
            let mut client: Option<TestClient> = None;
            let mut acknowledged = Vec::new();
            for number in (0_u64..).take_while(|_| stop.try_recv() == Err(TryRecvError::Empty)) {
                let reply = client.as_mut().map(|client| client.ask(&["RPUSH", key, &number.to_string()]));
                if let Some(Ok(RespValue::Integer(_))) = reply {
                    acknowledged.push(number);
                    let _ = acknowledge.send(number);
                } else {
                    client = TestClient::connect(addresses.next().unwrap()).ok();
                }
                sleep(PAUSE);
            }
            acknowledged
        });
        Self { key, acknowledgements, running, thread }
    }

    /// Waits until writes that begin after this call are acknowledged.
    #[track_caller]
    pub fn wait_for_progress(&self) {
        self.acknowledgements.try_iter().for_each(drop);
        let mut count = 0;
        wait_until(&format!("writes to {} go on", self.key), || {
            count += self.acknowledgements.try_iter().count();
            count >= 3
        });
    }

    /// Stops writing, and checks that the list has each acknowledged number once and in order.
    #[track_caller]
    pub fn finish(self, read_list: impl FnOnce() -> Vec<u64>) {
        drop(self.running);
        let acknowledged = self.thread.join().unwrap();
        let known: BTreeSet<u64> = acknowledged.iter().copied().collect();
        let mut list = read_list();
        list.retain(|number| known.contains(number));
        assert_eq!(list, acknowledged, "the list {}", self.key);
    }
}
