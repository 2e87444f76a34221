//! The listener task: accepts connections on one address and deals them out to the cores in turn.
//!
//! An `accept` error never stops the listener (CVE-2025-48367). An aborted connection is skipped, and without
//! descriptors the listener retries after a pause.

mod accepting;
mod handshake;
mod spare_seats;

use crate::connection::serve;
use handshake::{handshake, needs_tls};
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_kernel::net::{AcceptedSocket, Address, Listener, NetStream, PeerAddress, WriteExt};
use simurgh_kernel::sync::mpsc;
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_node::access::admission::{Admission, Peer, Way, admission};
use simurgh_node::access::audit_line::AuditLine;
use simurgh_node::listening::AcceptPause;
use simurgh_node::registry::shared::ClientShared;
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::news::Topic;
use simurgh_store::services;
use std::sync::Arc;
use std::time::Duration;

/// Requests wait for data files of up to this size to load, instead of getting `-LOADING`.
const SMALL_DATA_BYTES: u64 = 32 << 20;
/// How long they wait at most.
const LOADING_WAIT: Duration = Duration::from_secs(5);

/// Starts a listener for each socket that the node gets.
pub(crate) async fn serve_sockets(node: Arc<Node>, mut sockets: mpsc::UnboundedReceiver<Arc<Listener>>) {
    while let Some(listener) = sockets.recv().await {
        core::spawn(node.store().supervisor().restarting(
            services::LISTENER,
            (node.clone(), listener),
            accepting::listen,
        ));
    }
}

/// Hands a connection to the next core, or closes it before another is accepted. A burst of refused connections therefore
/// takes one descriptor, and leaves those that are reserved for snapshots.
async fn admit(
    node: &Arc<Node>,
    next_core: &mut usize,
    incoming: AcceptedSocket,
    address: PeerAddress,
    has_options: bool,
) {
    let live = node.configuration().current();
    let (remote, is_tls) = (address.remote.clone(), needs_tls(&address.local, &live.config));
    if !is_tls && let Some(refusal) = refusal_of(&live, &address, None) {
        return turn_away(node, &remote, incoming.open().ok(), &refusal).await;
    }
    let core = node.cores().for_connection(*next_core);
    let limit = live.config.max_clients as usize;
    let is_spare = node.clients().len() >= limit;
    let spare_seats = if is_spare { spare_seats::count(node) } else { 0 };
    match node.clients().add(address, core, time::wall_ms(), limit + spare_seats) {
        // Checked after registering, so either the shutdown sees this client or the client sees the shutdown.
        Some(shared) if node.store().shutdown().is_asked() => node.clients().remove(shared.id),
        Some(shared) => {
            *next_core = core + 1;
            node.core(core).spawn(welcome(node.clone(), shared, incoming, is_tls, spare_seats > 0, has_options));
        }
        // A TLS client cannot be told without a handshake.
        None => turn_away(node, &remote, incoming.open().ok().filter(|_| !is_tls), FULL).await,
    }
}

/// Leaves new connections to the next start, if a service manager owns the sockets.
pub fn pause_accepting(node: &Node) -> AcceptPause {
    node.listening().switch.pause()
}

/// Serves a connection of the console, whose bytes the caller relays from `address`. The caller has applied TLS.
pub(crate) async fn admit_relayed(
    node: &Arc<Node>,
    incoming: AcceptedSocket,
    address: PeerAddress,
    certificate: Option<CertificateFacts>,
) {
    let (own, remote, core) = (node.clone(), address.remote.clone(), node.process().cores - 1);
    let limit = node.configuration().current().config.max_clients as usize;
    match node.clients().add(address, core, time::wall_ms(), limit) {
        Some(shared) if node.store().shutdown().is_asked() => node.clients().remove(shared.id),
        Some(shared) => node.core(core).spawn(async move {
            let Ok(stream) = incoming.open() else { return own.clients().remove(shared.id) };
            own.stats().total_connections_received.add(1);
            serve(own, shared, stream, Way::Console, certificate);
        }),
        None => turn_away(node, &remote, incoming.open().ok(), FULL).await,
    }
}

/// Serves a connection on its core.
async fn welcome(
    node: Arc<Node>,
    shared: Arc<ClientShared>,
    incoming: AcceptedSocket,
    is_tls: bool,
    is_spare: bool,
    has_options: bool,
) {
    let Ok(stream) = incoming.open() else { return node.clients().remove(shared.id) };
    if !has_options {
        let _ = stream.set_nodelay(true);
        let _ = stream.set_keepalive(node.configuration().current().config.tcp_keepalive_seconds);
    }
    let opened = if is_tls { Box::pin(secure(&node, &shared, stream)).await } else { Some((stream, None)) };
    let Some((mut stream, certificate)) = opened else { return node.clients().remove(shared.id) };
    if is_spare && Box::pin(spare_seats::admit(&node, &shared, &mut stream)).await.is_none() {
        node.clients().remove(shared.id);
        return Box::pin(turn_away(&node, &shared.address.remote, Some(stream), FULL)).await;
    }
    node.stats().total_connections_received.add(1);
    if is_loading_briefly(&node) {
        let _ =
            time::timeout(LOADING_WAIT, node.store().news().until(Topic::State, || !is_loading_briefly(&node))).await;
    }
    serve(node, shared, stream, Way::ClientPort, certificate);
}

/// Performs the TLS handshake. Protected mode is applied after it, so that the client can read the reason.
async fn secure(
    node: &Node,
    shared: &ClientShared,
    stream: NetStream,
) -> Option<(NetStream, Option<CertificateFacts>)> {
    let remote = &shared.address.remote;
    match handshake(node, shared, stream).await {
        Ok((stream, certificate)) => {
            let refusal = refusal_of(&node.configuration().current(), &shared.address, certificate.as_ref());
            let Some(refusal) = refusal else { return Some((stream, certificate)) };
            turn_away(node, remote, Some(stream), &refusal).await;
        }
        Err(error) => record_rejection(node, remote, &format!("TLS handshake failed: {error}")),
    }
    None
}

/// The error for a peer that is not admitted at all.
fn refusal_of(live: &ActiveSettings, address: &PeerAddress, certificate: Option<&CertificateFacts>) -> Option<String> {
    let peer = Peer { way: Way::ClientPort, address, certificate };
    if let Admission::Refused(reason) = admission(live, peer) { Some(format!("DENIED {reason}")) } else { None }
}

/// Whether data is loading and will be there in a moment. Test suites use a server as soon as its port is open.
fn is_loading_briefly(node: &Node) -> bool {
    node.store().loading().is_loading()
        && node.store().loading().figures().total_bytes <= SMALL_DATA_BYTES
        && node.configuration().current().config.key_load_delay == 0
}

const FULL: &str = "ERR max number of clients reached";

fn record_rejection(node: &Node, remote: &Address, reason: &str) {
    tracing::debug!("closed the connection from {remote}: {reason}");
    if let Some(trail) = node.audit() {
        trail.record(AuditLine::rejected(remote, reason));
    }
}

async fn turn_away(node: &Node, remote: &Address, stream: Option<NetStream>, reason: &str) {
    node.stats().rejected_connections.add(1);
    record_rejection(node, remote, reason);
    let Some(mut stream) = stream else { return };
    let _ = stream.write_all(format!("-{reason}\r\n").as_bytes()).await;
    let _ = stream.flush().await;
}
