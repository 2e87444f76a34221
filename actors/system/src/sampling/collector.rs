//! Posts traces to an OpenTelemetry collector once a second. Traces that it does not take are dropped and counted.

use super::otlp;
use simurgh_kernel::net::{NetStream, WriteExt, connect_host};
use simurgh_kernel::sync::{Mutex, mpsc};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_store::stats::traces::{BatchTrace, QUEUED_TRACES_MAX};
use std::io;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);
const DEADLINE: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: usize = 16 * 1024;

/// Why traces cannot be exported.
#[derive(Debug, thiserror::Error)]
pub enum CollectorError {
    #[error(
        "otlp-endpoint is set, but this build cannot export traces. Remove it, or build with --features opentelemetry"
    )]
    NotBuilt,
    #[error("otlp-endpoint must have the form http://HOST:PORT[/PATH]. For TLS or credentials, use a local collector")]
    Endpoint,
}

/// The address of an OTLP/HTTP receiver.
#[derive(Clone)]
pub(crate) struct Collector {
    /// As in a URL: an IPv6 address has brackets.
    host: String,
    port: u16,
    path: String,
}

impl Collector {
    pub fn at(url: &str) -> Option<Self> {
        let rest = url.strip_prefix("http://").filter(|rest| rest.bytes().all(|byte| byte.is_ascii_graphic()))?;
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = authority.rsplit_once(':').filter(|(host, _)| !host.is_empty() && !host.contains('@'))?;
        let path = if path.is_empty() { "v1/traces" } else { path };
        Some(Self { host: host.into(), port: port.parse().ok()?, path: path.into() })
    }

    pub async fn export(self, node: Arc<Node>, queue: Arc<Mutex<mpsc::Receiver<BatchTrace>>>) {
        let mut queue = queue.lock().await;
        let (mut traces, mut was_failing) = (Vec::new(), false);
        while queue.recv_many(&mut traces, QUEUED_TRACES_MAX).await > 0 {
            let posted = time::timeout(DEADLINE, self.post(otlp::encode(&node.process().run_id, &traces))).await;
            let failure = posted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).err();
            let Self { host, port, .. } = &self;
            match (&failure, was_failing) {
                (Some(error), false) => tracing::warn!(
                    "cannot export traces to {host}:{port}: {error}. They are dropped; check the collector and otlp-endpoint"
                ),
                (None, true) => tracing::info!("traces are exported to {host}:{port} again"),
                (Some(_), true) | (None, false) => {}
            }
            was_failing = failure.is_some();
            node.stats().traces.dropped.add(if was_failing { traces.len() as u64 } else { 0 });
            traces.clear();
            time::sleep(INTERVAL).await;
        }
    }

    async fn post(&self, body: String) -> io::Result<()> {
        let (Self { host, port, path }, length) = (self, body.len());
        let request = format!(
            "POST /{path} HTTP/1.1\r\nHost: {host}:{port}\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
        );
        let mut stream = connect_host(host.trim_matches(['[', ']']), *port, None).await?;
        stream.write_all(request.as_bytes()).await?;
        match read_status(&mut stream).await? {
            200..300 => Ok(()),
            status => Err(io::Error::other(format!("HTTP status {status}"))),
        }
    }
}

async fn read_status(stream: &mut NetStream) -> io::Result<u16> {
    let mut input = Vec::with_capacity(RESPONSE_BYTES_MAX);
    while input.len() < RESPONSE_BYTES_MAX && stream.read_into(&mut input).await? > 0 {
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut response = httparse::Response::new(&mut headers);
        if response.parse(&input).map_err(io::Error::other)?.is_complete() {
            return Ok(response.code.unwrap_or_default());
        }
    }
    Err(io::Error::other("no HTTP response"))
}
