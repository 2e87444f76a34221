//! A proxy between a replica and its primary that cuts the link at random bytes.

use simurgh_tests::random::TestRandom;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

/// The replies of a handshake fit into this, so every cut falls into the stream.
const HANDSHAKE_BYTES: u64 = 200;

pub struct CuttingProxy {
    pub port: u16,
    /// Cuts still to make.
    pub cuts: Arc<AtomicU64>,
}

impl CuttingProxy {
    /// A link is cut within `span` bytes. Some links last much longer, so that large commands get through.
    pub fn start(primary: SocketAddr, span: u64) -> Self {
        let (listener, cuts) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::new(AtomicU64::new(0)));
        let proxy = Self { port: listener.local_addr().unwrap().port(), cuts: cuts.clone() };
        std::thread::spawn(move || {
            let mut random = TestRandom::new(span);
            for replica in listener.incoming().flatten() {
                let span = if random.one_in(4) { span * 8 } else { span };
                let (budget, cuts) = (HANDSHAKE_BYTES + random.below(span), cuts.clone());
                std::thread::spawn(move || {
                    let _ = forward(&replica, primary, budget as usize, &cuts);
                    let _ = replica.shutdown(Shutdown::Both);
                });
            }
        });
        proxy
    }
}

fn forward(mut replica: &TcpStream, primary: SocketAddr, mut budget: usize, cuts: &AtomicU64) -> std::io::Result<()> {
    let mut primary = TcpStream::connect(primary)?;
    replica.set_nodelay(true)?;
    primary.set_nodelay(true)?;
    let (mut from, mut to) = (replica.try_clone()?, primary.try_clone()?);
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut from, &mut to);
        to.shutdown(Shutdown::Both)
    });
    let mut buffer = vec![0; 64 << 10];
    while let count @ 1.. = primary.read(&mut buffer)? {
        if cuts.load(SeqCst) > 0 {
            if count > budget {
                let _ = cuts.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1));
                return replica.write_all(&buffer[..budget]);
            }
            budget -= count;
        }
        replica.write_all(&buffer[..count])?;
    }
    Ok(())
}
