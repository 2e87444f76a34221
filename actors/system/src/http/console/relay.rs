//! Copies bytes between a WebSocket and a client connection.
//!
//! The client gets one end of a socket pair under the browser's address, so the request path does not know about WebSockets.
//! Each direction holds one piece at a time: a slow browser meets the same output limits as any slow client.

use super::websocket::{FrameOpcode, FrameReader, NORMAL_CLOSURE, PROTOCOL_ERROR, encode_frame};
use crate::http::HttpServer;
use crate::http::connection::within;
use crate::http::guard::record_rejection;
use crate::http::request::HttpPeer;
use crate::listener::admit_relayed;
use simurgh_kernel::interruption::first_of;
use simurgh_kernel::net::{AcceptedSocket, AsyncRead, AsyncWrite, NetStream, ReadExt, WriteExt, split};
use simurgh_kernel::sync::Mutex;
use simurgh_kernel::time;
use simurgh_protocol::secret::{Secret, wipe};
use std::future::pending;
use std::io;
use std::time::Duration;

const PIECE_BYTES: usize = 32 * 1024;
/// A ping keeps proxies from closing an idle connection, and reveals a peer that has gone.
const PING_AFTER: Duration = Duration::from_secs(25);
const FULL: &str = "ERR too many console connections; close a tab or raise http-maxclients";

/// Serves a WebSocket until either side ends it. `early` arrived with the handshake, and `patience` limits each write.
pub(in crate::http) async fn relay(
    server: &HttpServer,
    peer: &HttpPeer,
    stream: &mut NetStream,
    early: &[u8],
    patience: Duration,
) -> io::Result<()> {
    let (from_browser, to_browser) = split(stream);
    let browser = FrameWriter { sink: Mutex::new(Some(to_browser)), patience };
    let Ok(_seat) = server.console_seats.try_acquire() else {
        record_rejection(&server.node, &peer.address.remote, FULL);
        browser.send(FrameOpcode::Binary, format!("-{FULL}\r\n").as_bytes()).await?;
        return browser.close(NORMAL_CLOSURE).await;
    };
    let (near, far) = AcceptedSocket::pair()?;
    let (from_client, to_client) = split(near.open()?);
    admit_relayed(&server.node, far, peer.address.clone(), peer.certificate.clone()).await;
    let requests = copy_requests(FrameReader::new(early.chain(from_browser)), to_client, &browser);
    match first_of(requests, copy_replies(from_client, &browser)).await {
        Ok(()) => browser.close(NORMAL_CLOSURE).await,
        Err(error) if error.kind() == io::ErrorKind::InvalidData => browser.close(PROTOCOL_ERROR).await,
        Err(error) => Err(error),
    }
}

async fn copy_requests(
    mut frames: FrameReader<impl AsyncRead + Unpin>,
    mut client: impl AsyncWrite + Unpin,
    browser: &FrameWriter<impl AsyncWrite + Unpin>,
) -> io::Result<()> {
    let mut room = Secret::from(vec![0; PIECE_BYTES]);
    loop {
        match frames.read_piece(&mut room).await? {
            (FrameOpcode::Binary, piece) => {
                if client.write_all(piece).await.is_err() {
                    // The other direction ends the relay, after the reply that says why the client was closed.
                    return pending().await;
                }
                // The page signs in with AUTH, and may stay open for long.
                let length = piece.len();
                wipe(&mut room[..length]);
            }
            (FrameOpcode::Ping, payload) => browser.send(FrameOpcode::Pong, payload).await?,
            (FrameOpcode::Pong, _) => {}
            (FrameOpcode::Close, _) => return Ok(()),
        }
    }
}

async fn copy_replies(
    mut client: impl AsyncRead + Unpin,
    browser: &FrameWriter<impl AsyncWrite + Unpin>,
) -> io::Result<()> {
    let mut room = Secret::from(vec![0; PIECE_BYTES]);
    loop {
        match time::timeout(PING_AFTER, client.read(&mut room)).await {
            Ok(Ok(0) | Err(_)) => return Ok(()),
            Ok(Ok(count)) => browser.send(FrameOpcode::Binary, &room[..count]).await?,
            Err(_) => browser.send(FrameOpcode::Ping, &[]).await?,
        }
    }
}

/// Lets both directions write whole frames.
struct FrameWriter<W> {
    /// `None` after an interrupted write, because a further frame would be read as the rest of its payload.
    sink: Mutex<Option<W>>,
    patience: Duration,
}

impl<W: AsyncWrite + Unpin> FrameWriter<W> {
    async fn send(&self, opcode: FrameOpcode, payload: &[u8]) -> io::Result<()> {
        let mut slot = self.sink.lock().await;
        let mut sink = slot.take().ok_or(io::ErrorKind::BrokenPipe)?;
        within(self.patience, sink.write_all(&encode_frame(opcode, payload))).await?;
        *slot = Some(sink);
        Ok(())
    }

    async fn close(&self, status: u16) -> io::Result<()> {
        self.send(FrameOpcode::Close, &status.to_be_bytes()).await
    }
}
