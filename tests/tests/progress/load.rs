//! Clients that send their next requests as soon as the last ones are answered.
//!
//! The tests are built without optimisation, and must still be faster than the server. So requests are encoded
//! beforehand, and replies are not parsed: each batch ends with an ECHO, and a client reads up to its reply.

use simurgh_tests::kit::{ToRequest, connect_raw, wait_until};
use simurgh_tests::server::Server;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Barrier, OnceLock};
use std::thread::JoinHandle;

const LAST_REQUEST: [&str; 2] = ["ECHO", "end of batch"];
const LAST_REPLY: &[u8] = b"$12\r\nend of batch\r\n";

/// How many batches of each client count as progress. The first may have been answered before the count began.
const BATCHES: u64 = 3;

/// Requests that a client sends in one write.
#[derive(Clone)]
pub struct Batch(Vec<u8>);

impl Batch {
    pub fn of(requests: impl IntoIterator<Item = impl ToRequest>) -> Self {
        let mut encoded: Vec<_> = requests.into_iter().map(|request| request.to_request()).collect();
        encoded.push(LAST_REQUEST.to_request());
        Self(encoded.concat())
    }
}

/// Running clients. Dropping the load ends them.
pub struct Load {
    clients: Vec<Arc<LoadClient>>,
    threads: Vec<JoinHandle<()>>,
}

impl Load {
    /// Returns once every client is being served. Each goes round all batches, from a place of its own.
    #[track_caller]
    pub fn start(server: &Server, clients: usize, batches: &[Batch]) -> Self {
        let batches: Arc<[Batch]> = batches.into();
        let all_started = Arc::new(Barrier::new(clients));
        let connected = (0..clients).map(|_| Arc::new(LoadClient::connect(server))).collect();
        let mut load = Self { clients: connected, threads: Vec::new() };
        for (number, client) in load.clients.iter().cloned().enumerate() {
            let batches = Arc::clone(&batches);
            let all_started = Arc::clone(&all_started);
            load.threads.push(std::thread::spawn(move || {
                all_started.wait();
                client.repeat(&batches, number * batches.len() / clients);
            }));
        }
        load.assert_every_client_advances();
        load
    }

    #[track_caller]
    pub fn assert_every_client_advances(&self) {
        let goals: Vec<_> = self.clients.iter().map(|client| client.answered() + BATCHES).collect();
        for (number, (client, goal)) in self.clients.iter().zip(goals).enumerate() {
            wait_until(&format!("client {number} of the load gets {goal} batches answered"), || {
                if let Some(error) = client.error.get() {
                    panic!("client {number} of the load has ended after {} batches: {error}", client.answered());
                }
                client.answered() >= goal
            });
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        for client in &self.clients {
            // This fails if the server has stopped, which ends the client too.
            let _ = client.stream.shutdown(Shutdown::Both);
        }
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

struct LoadClient {
    stream: TcpStream,
    answered: AtomicU64,
    /// Why the client has ended.
    error: OnceLock<io::Error>,
}

impl LoadClient {
    fn connect(server: &Server) -> Self {
        Self { stream: connect_raw(server.address), answered: AtomicU64::new(0), error: OnceLock::new() }
    }

    fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    fn repeat(&self, batches: &[Batch], first: usize) {
        let mut buffer = vec![0; 16 * 1024];
        for batch in batches.iter().cycle().skip(first) {
            if let Err(error) = self.exchange(batch, &mut buffer) {
                self.error.get_or_init(|| error);
                return;
            }
            self.answered.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn exchange(&self, batch: &Batch, buffer: &mut [u8]) -> io::Result<()> {
        let mut stream = &self.stream;
        stream.write_all(&batch.0)?;
        let mut filled = 0;
        while !buffer[..filled].ends_with(LAST_REPLY) {
            if filled == buffer.len() {
                // Keep the end, where the last reply may have begun.
                buffer.copy_within(filled - LAST_REPLY.len().., 0);
                filled = LAST_REPLY.len();
            }
            match stream.read(&mut buffer[filled..]) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(length) => filled += length,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
