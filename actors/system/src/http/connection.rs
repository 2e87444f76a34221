//! One HTTP connection. Requests are answered in turn, and every read and write has a deadline.

use super::HttpServer;
use super::console::relay;
use super::guard::record_rejection;
use super::request::{HEAD_BYTES_MAX, HttpMethod, HttpPeer, HttpRequest};
use super::response::HttpResponse;
use super::routes::route;
use simurgh_kernel::net::{NetStream, PeerAddress, WriteExt};
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::secret::wipe;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The longest wait for the TLS handshake, and for the first request.
const OPENING_MAX: Duration = Duration::from_secs(10);
/// How long input is discarded after the last response.
const LINGER: Duration = Duration::from_millis(500);

pub(super) async fn serve(
    server: &Arc<HttpServer>,
    stream: NetStream,
    address: PeerAddress,
    is_tls: bool,
) -> io::Result<()> {
    let patience = Duration::from_secs(server.node.configuration().current().settings.number(ConfigKey::HttpTimeout));
    let idle = &server.idle;
    let mut request_wait = patience.min(OPENING_MAX);
    let (mut stream, peer) = within(request_wait, idle.wait(open(&server.node, stream, address, is_tls))).await?;
    let mut input = Vec::with_capacity(HEAD_BYTES_MAX);
    loop {
        let (response, has_body, keeps_alive) =
            match within(request_wait, idle.wait(read_request(&mut stream, &mut input, &peer))).await? {
                Ok(request) => (route(server, &request).await, request.method != HttpMethod::Head, request.keeps_alive),
                Err(refusal) => (refusal, true, false),
            };
        within(patience, idle.wait(stream.write_all(&response.encode(has_body, keeps_alive)))).await?;
        let is_websocket = response.status == 101;
        if is_websocket {
            relay(server, &peer, &mut stream, &input, patience).await?;
        }
        if is_websocket || !keeps_alive {
            return within(LINGER, idle.wait(close(stream, input))).await;
        }
        request_wait = patience;
        core::yield_now().await;
    }
}

pub(super) async fn within<T>(patience: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    time::timeout(patience, work).await.map_err(|_| io::ErrorKind::TimedOut)?
}

async fn open(
    node: &Node,
    stream: NetStream,
    address: PeerAddress,
    is_tls: bool,
) -> io::Result<(NetStream, Arc<HttpPeer>)> {
    stream.set_nodelay(true)?;
    let (stream, certificate) = if is_tls {
        let secured = node.tls().current()?.accept(stream, &address.remote).await;
        secured
            .inspect_err(|error| record_rejection(node, &address.remote, &format!("TLS handshake failed: {error}")))?
    } else {
        (stream, None)
    };
    Ok((stream, Arc::new(HttpPeer { address, certificate })))
}

/// The next request, or the response to a malformed one.
async fn read_request(
    stream: &mut NetStream,
    input: &mut Vec<u8>,
    peer: &Arc<HttpPeer>,
) -> io::Result<Result<HttpRequest, HttpResponse>> {
    loop {
        if let Some(outcome) = HttpRequest::take_from(input, peer).transpose() {
            return Ok(outcome.inspect_err(|_| wipe(input)));
        }
        if stream.read_into(input).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

/// Closing a socket with unread input resets the connection, and the peer might lose the response.
async fn close(mut stream: NetStream, mut input: Vec<u8>) -> io::Result<()> {
    stream.shutdown().await?;
    loop {
        input.clear();
        if stream.read_into(&mut input).await? == 0 {
            return Ok(());
        }
    }
}
