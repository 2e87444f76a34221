//! Takes connections from a listening socket, as cheaply as their rate calls for.
//!
//! Usually the listeners' thread accepts, so that no slow core keeps clients from the others. That wakes two threads for a
//! connection. So in a storm of connections the first core accepts, each time for a short lease. If that core stalls, the
//! listeners' thread goes on when the lease ends, and grants no other until that core runs again.

use super::admit;
use simurgh_kernel::net::{AcceptedSocket, Listener, PeerAddress, is_exhausted};
use simurgh_kernel::sync::Mutex;
use simurgh_kernel::time;
use simurgh_node::Node;
use std::future::poll_fn;
use std::io;
use std::ops::ControlFlow;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// How long to wait when no descriptor or memory is left.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(50);
/// So many connections within this time are a storm.
const STORM_CONNECTIONS: usize = 32;
const STORM_NS: u64 = 64_000_000;
const LEASE: Duration = Duration::from_millis(250);

/// Accepts connections until the socket is stopped.
pub(super) async fn listen((node, listener): (Arc<Node>, Arc<Listener>)) {
    let mut accepting = Accepting { node, next_core: 0, preset_keepalive: None, is_inherited: false };
    let lease = Arc::new(Mutex::new(()));
    while accepting.until_storm(listener.twin().as_ref().unwrap_or(&listener)).await.is_continue() {
        let (Some(twin), Ok(lease)) = (listener.twin(), lease.clone().try_lock_owned()) else { continue };
        let mut lessee = accepting.clone();
        let end_ns = time::monotonic_ns() + LEASE.as_nanos() as u64;
        accepting.node.core(0).spawn(async move {
            let accept = pin!(async { while lessee.accept_one(&twin).await.is_continue() {} });
            time::until_deadline(Some(end_ns), accept).await;
            drop(lease);
        });
        time::sleep(LEASE).await;
        accepting.preset_keepalive = None;
    }
}

/// The state of a task that accepts.
#[derive(Clone)]
struct Accepting {
    node: Arc<Node>,
    next_core: usize,
    /// The `tcp-keepalive` that the socket passes on to its connections, which saves each of them six system calls.
    preset_keepalive: Option<u32>,
    /// No connection from before that waits in the socket's queue.
    is_inherited: bool,
}

impl Accepting {
    async fn until_storm(&mut self, listener: &Listener) -> ControlFlow<()> {
        loop {
            let began_ns = time::monotonic_ns();
            for _ in 0..STORM_CONNECTIONS {
                self.accept_one(listener).await?;
            }
            if time::monotonic_ns() - began_ns < STORM_NS {
                return ControlFlow::Continue(());
            }
        }
    }

    /// Breaks once the socket is stopped.
    async fn accept_one(&mut self, listener: &Listener) -> ControlFlow<()> {
        match self.next_connection(listener).await {
            Ok((incoming, address)) => {
                let keepalive = self.node.configuration().current().config.tcp_keepalive_seconds;
                if self.preset_keepalive != Some(keepalive) {
                    self.preset_keepalive = listener.preset(keepalive).then_some(keepalive);
                    self.is_inherited = false;
                }
                admit(&self.node, &mut self.next_core, incoming, address, self.is_inherited).await;
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => return ControlFlow::Break(()),
            Err(error) if is_exhausted(&error) => {
                tracing::warn!(%error, "cannot accept connections for now; raise the limit of open files or lower maxclients");
                time::sleep(EXHAUSTED_PAUSE).await;
            }
            Err(error) => tracing::debug!(%error, "a connection was gone before it was accepted"),
        }
        ControlFlow::Continue(())
    }

    /// Leaves connections in the queue of a service manager's socket while this node would refuse or close them.
    async fn next_connection(&mut self, listener: &Listener) -> io::Result<(AcceptedSocket, PeerAddress)> {
        let node = &self.node;
        let mut accepted = pin!(listener.accept());
        poll_fn(|cx| {
            let is_closed = || node.store().shutdown().is_asked() || node.listening().switch.poll_open(cx).is_pending();
            if listener.is_activated() && is_closed() {
                return Poll::Pending;
            }
            let polled = accepted.as_mut().poll(cx);
            self.is_inherited = self.is_inherited || (polled.is_pending() && listener.is_drained());
            polled
        })
        .await
    }
}
