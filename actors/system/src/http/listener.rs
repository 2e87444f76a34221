//! Accepts HTTP connections, up to `http-maxclients`. Beyond that, a new connection takes the place of an idle one.

use super::HttpServer;
use super::connection::serve;
use super::guard::{record_rejection, reject};
use simurgh_kernel::net::{Listener, WriteExt};
use simurgh_kernel::sync::OwnedSemaphorePermit;
use simurgh_kernel::{core, time};
use simurgh_protocol::config::ConfigKey;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The pause after a failed `accept`, which usually means that no descriptor is free.
const RETRY: Duration = Duration::from_millis(50);
const DISPLACED: &str = "This idle connection made room for a new one; raise http-maxclients";

pub(super) async fn accept_all((server, listener): (Arc<HttpServer>, Arc<Listener>)) {
    let is_tls = server.node.configuration().current().settings.on(ConfigKey::HttpTls);
    if let Ok(address) = listener.local_address() {
        tracing::info!("serving {}://{address}/", if is_tls { "https" } else { "http" });
    }
    loop {
        let (stream, address) = match listener.accept().await {
            Ok((socket, address)) => (socket.open(), address),
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => return,
            Err(error) => {
                tracing::debug!(%error, "cannot accept an HTTP connection");
                time::sleep(RETRY).await;
                continue;
            }
        };
        let Ok(mut stream) = stream else { continue };
        if let Some(seat) = take_seat(&server).await {
            let server = server.clone();
            core::spawn(async move {
                let remote = address.remote.clone();
                match serve(&server, stream, address, is_tls).await {
                    Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => {
                        record_rejection(&server.node, &remote, DISPLACED);
                    }
                    Err(error) => tracing::debug!(%error, "an HTTP connection has failed"),
                    Ok(()) => {}
                }
                drop(seat);
            });
        } else {
            let response = reject(&server.node, &address.remote, 503, "Too many connections; raise http-maxclients");
            if !is_tls {
                let _ = stream.write_all(&response.encode(true, false)).await;
            }
        }
    }
}

/// A free seat, or that of the connection that has been idle longest. `None` if every connection is busy.
async fn take_seat(server: &HttpServer) -> Option<OwnedSemaphorePermit> {
    if server.seats.available_permits() == 0 {
        // Connections that were just accepted get to send their response, or to become idle.
        core::yield_now().await;
    }
    match server.seats.clone().try_acquire_owned() {
        Ok(seat) => Some(seat),
        Err(_) if server.idle.displace_oldest() => server.seats.clone().acquire_owned().await.ok(),
        Err(_) => None,
    }
}
