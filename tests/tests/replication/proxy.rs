//! A proxy between a replica and its primary that cuts the link at random bytes.

use simurgh_tests::random::TestRandom;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// The replies of a handshake fit into this, so every cut falls into the stream.
const HANDSHAKE_BYTES: u64 = 200;

/// How the last link began, and how many before it began the same way.
#[derive(Default)]
struct LinkProgress {
    start: Vec<u8>,
    repeats: u32,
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
            let mut random = TestRandom::new(span);
            let progress = Arc::new(Mutex::new(LinkProgress::default()));
            for replica in listener.incoming().flatten() {
                let span = span << (2 * progress.lock().unwrap().repeats).min(20);
                let (budget, cuts, progress) = (HANDSHAKE_BYTES + random.below(span), cuts.clone(), progress.clone());
                std::thread::spawn(move || {
                    if let Ok(start) = forward(&replica, primary, budget as usize, &cuts) {
                        let mut progress = progress.lock().unwrap();
                        *progress = LinkProgress {
                            repeats: if start == progress.start { progress.repeats + 1 } else { 0 },
                            start,
                        };
                    }
                    let _ = replica.shutdown(Shutdown::Both);
                });
            }
        });
        proxy
    }
}

/// Returns the first bytes that the primary sent.
fn forward(
    mut replica: &TcpStream,
    primary: SocketAddr,
    mut budget: usize,
    cuts: &AtomicU64,
) -> std::io::Result<Vec<u8>> {
    let mut primary = TcpStream::connect(primary)?;
    replica.set_nodelay(true)?;
    primary.set_nodelay(true)?;
    let (mut from, mut to) = (replica.try_clone()?, primary.try_clone()?);
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut from, &mut to);
        to.shutdown(Shutdown::Both)
    });
    let (mut buffer, mut start) = (vec![0; 64 << 10], Vec::new());
    while let count @ 1.. = primary.read(&mut buffer)? {
        start.extend_from_slice(&buffer[..count.min(HANDSHAKE_BYTES as usize - start.len())]);
        if cuts.load(SeqCst) > 0 {
            if count > budget {
                let _ = cuts.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1));
                return replica.write_all(&buffer[..budget]).map(|()| start);
            }
            budget -= count;
        }
        replica.write_all(&buffer[..count])?;
    }
    Ok(start)
}
