//! A proxy between a replica and its primary that cuts the link at random bytes.

use simurgh_tests::random::TestRandom;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// The replies of a handshake fit into this, so every cut falls into the stream.
const HANDSHAKE_BYTES: usize = 200;

/// How the last link began, and how many before it began the same way.
struct LinkProgress {
    start: Vec<u8>,
    repeats: u32,
    span: u64,
    random: TestRandom,
}

impl LinkProgress {
    /// How many more bytes a link may carry that has begun with `start`.
    fn draw_budget(&mut self, start: &[u8]) -> usize {
        self.repeats = if start == self.start { self.repeats + 1 } else { 0 };
        self.start = start.to_vec();
        self.random.below(self.span << self.repeats.min(20)) as usize
    }
}

pub struct CuttingProxy {
    pub port: u16,
    /// Cuts still to make.
    pub cuts: Arc<AtomicU64>,
}

impl CuttingProxy {
    /// A link is cut within `span` bytes. The span grows while the replica makes no progress, so large commands get through.
    pub fn start(primary: SocketAddr, span: u64) -> Self {
        let (listener, cuts) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::new(AtomicU64::new(0)));
        let proxy = Self { port: listener.local_addr().unwrap().port(), cuts: cuts.clone() };
        std::thread::spawn(move || {
            let progress = Arc::new(Mutex::new(LinkProgress {
                start: Vec::new(),
                repeats: 0,
                span,
                random: TestRandom::new(span),
            }));
            for replica in listener.incoming().flatten() {
                let (cuts, progress) = (cuts.clone(), progress.clone());
                std::thread::spawn(move || {
                    let _ = forward(&replica, primary, &progress, &cuts);
                    let _ = replica.shutdown(Shutdown::Both);
                });
            }
        });
        proxy
    }
}

fn forward(
    mut replica: &TcpStream,
    primary: SocketAddr,
    progress: &Mutex<LinkProgress>,
    cuts: &AtomicU64,
) -> std::io::Result<()> {
    let mut primary = TcpStream::connect(primary)?;
    replica.set_nodelay(true)?;
    primary.set_nodelay(true)?;
    let (mut from, mut to) = (replica.try_clone()?, primary.try_clone()?);
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut from, &mut to);
        to.shutdown(Shutdown::Both)
    });
    let (mut buffer, mut start, mut budget) = (vec![0; 64 << 10], Vec::new(), usize::MAX);
    while let count @ 1.. = primary.read(&mut buffer)? {
        let head = count.min(HANDSHAKE_BYTES - start.len());
        start.extend_from_slice(&buffer[..head]);
        if head > 0 && start.len() == HANDSHAKE_BYTES {
            budget = head + progress.lock().unwrap().draw_budget(&start);
        }
        if cuts.load(SeqCst) > 0 {
            if count > budget {
                let _ = cuts.try_update(SeqCst, SeqCst, |left| left.checked_sub(1));
                return replica.write_all(&buffer[..budget]);
            }
            budget -= count;
        }
        replica.write_all(&buffer[..count])?;
    }
    Ok(())
}
