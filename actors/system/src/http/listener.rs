//! Accepts HTTP connections, up to `http-maxclients`.

use super::HttpServer;
use super::connection::serve;
use super::guard::reject;
use simurgh_kernel::net::{Listener, WriteExt};
use simurgh_kernel::{core, time};
use simurgh_protocol::config::ConfigKey;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The pause after a failed `accept`, which usually means that no descriptor is free.
const RETRY: Duration = Duration::from_millis(50);

pub(super) async fn accept_all(server: Arc<HttpServer>, listener: Listener) {
    let is_tls = server.node.configuration.current().settings.on(ConfigKey::HttpTls);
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
        if let Ok(seat) = server.seats.clone().try_acquire_owned() {
            let server = server.clone();
            core::spawn(async move {
                if let Err(error) = serve(&server, stream, address, is_tls).await {
                    tracing::debug!(%error, "an HTTP connection has failed");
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
