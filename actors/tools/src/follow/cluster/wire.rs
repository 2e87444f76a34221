//! A connection for plain bytes: a replica's link, or a pipeline of commands.

use crate::url::ServerUrl;
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::net::{NetStream, WriteExt, connect_host};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a peer may stay silent or take no bytes. It is Redis's default for `repl-timeout`.
pub const PATIENCE: Duration = Duration::from_secs(60);
const PIECE_BYTES: usize = 256 << 10;

pub struct Wire {
    pub address: HostPort,
    /// Received and not consumed yet.
    pub input: Vec<u8>,
    stream: NetStream,
}

impl Wire {
    /// Connects without logging in.
    pub async fn open(url: &ServerUrl, tls: Option<&TlsClient>) -> Result<Self> {
        let address = url.address.clone();
        let connect = async {
            let stream = connect_host(&address.host, address.port, None).await?;
            stream.set_nodelay(true)?;
            match tls.filter(|_| url.is_tls) {
                Some(tls) => tls.connect(stream, &address.host).await.map_err(|error| anyhow!("{error}")),
                None => Ok(stream),
            }
        };
        let stream = time::timeout(CONNECT_TIMEOUT, connect).await.unwrap_or_else(|_| Err(anyhow!("no answer")));
        let stream = stream.with_context(|| format!("cannot connect to {address}"))?;
        Ok(Self { address, input: Vec::new(), stream })
    }

    pub async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        for piece in bytes.chunks(PIECE_BYTES) {
            let write = async {
                self.stream.write_all(piece).await?;
                self.stream.flush().await
            };
            let written = time::timeout(PATIENCE, write).await;
            let written = written.map_err(|_| anyhow!("{} has read nothing for {PATIENCE:?}", self.address))?;
            written.with_context(|| format!("cannot send to {}", self.address))?;
        }
        Ok(())
    }

    /// Appends to the input. Returns false if nothing has come within `limit`.
    pub async fn receive(&mut self, limit: Duration) -> Result<bool> {
        if self.input.len() < PIECE_BYTES {
            self.input.shrink_to(2 * PIECE_BYTES);
        }
        self.input.reserve(PIECE_BYTES);
        let Ok(count) = time::timeout(limit, self.stream.read_into(&mut self.input)).await else { return Ok(false) };
        let count = count.with_context(|| format!("cannot read from {}", self.address))?;
        ensure!(count > 0, "{} closed the connection", self.address);
        Ok(true)
    }
}
