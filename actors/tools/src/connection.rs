//! The RESP client of the tools: one socket to one node. A reply may take any time, because a command may block.
//! `remote.rs` adds a login and time limits.

mod reply_buffer;

use crate::url::ServerUrl;
use anyhow::{Context as _, Result, anyhow};
use reply_buffer::ReplyBuffer;
use simurgh_cluster::replication::take_line;
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::net::{AsyncWrite, NetStream, WriteExt, connect_host, connect_unix};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::resp::encode_command;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

/// For the connection and the handshake. A port without TLS may never answer a handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const MOMENT: Duration = Duration::from_millis(1);

/// Where a node listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    Host(HostPort),
    Socket(String),
}

impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(address) => address.fmt(formatter),
            Self::Socket(path) => formatter.write_str(path),
        }
    }
}

/// Opens connections with the TLS settings of the command line.
pub struct Dialer {
    pub url: ServerUrl,
    pub tls: Option<TlsClient>,
    /// The limit for a connection and its handshake.
    pub timeout: Option<Duration>,
}

impl Dialer {
    pub async fn open(&self, place: &Place) -> Result<Connection> {
        let (stream, advice) = match place {
            Place::Socket(path) => {
                (connect_unix(path).await.with_context(|| format!("cannot connect to {path}"))?, None)
            }
            Place::Host(address) => {
                let url = ServerUrl { address: address.clone(), ..self.url.clone() };
                (open_stream(&url, self.tls.as_ref()).await?, Some(advice_on_silence(&url)))
            }
        };
        Ok(Connection { place: place.clone(), stream, input: ReplyBuffer::default(), advice })
    }
}

/// Connects, and completes the TLS handshake if the URL asks for TLS.
async fn open_stream(url: &ServerUrl, tls: Option<&TlsClient>) -> Result<NetStream> {
    let address = &url.address;
    let mut stream = time::timeout(CONNECT_TIMEOUT, connect_host(&address.host, address.port, None))
        .await
        .map_err(|_| anyhow!("cannot connect to {address} within {CONNECT_TIMEOUT:?}"))?
        .with_context(|| format!("cannot connect to {address}"))?;
    stream.set_nodelay(true)?;
    if let Some(tls) = tls.filter(|_| url.is_tls) {
        stream = time::timeout(CONNECT_TIMEOUT, tls.connect(stream, &address.host))
            .await
            .map_err(|_| anyhow!("{address} does not answer the TLS handshake. Check that it is the tls-port"))?
            .map_err(|error| {
                anyhow!("the TLS handshake with {address} failed: {error}. Check the port and --cacert")
            })?;
    }
    Ok(stream)
}

/// What to check if a server closes a new connection.
pub fn advice_on_silence(url: &ServerUrl) -> &'static str {
    if url.is_tls {
        "If it wants a client certificate, check --cert and --key"
    } else {
        "If it wants TLS, use rediss://"
    }
}

pub struct Connection {
    place: Place,
    stream: NetStream,
    input: ReplyBuffer,
    /// What to check if the node closes the connection before its first reply.
    advice: Option<&'static str>,
}

impl Connection {
    pub async fn open(url: &ServerUrl, tls: Option<&TlsClient>) -> Result<Self> {
        let stream = open_stream(url, tls).await?;
        Ok(Self { place: Place::Host(url.address.clone()), stream, input: ReplyBuffer::default(), advice: None })
    }

    pub fn place(&self) -> &Place {
        &self.place
    }

    pub async fn send(&mut self, words: &[impl AsRef<[u8]>]) -> Result<()> {
        let mut request = Vec::new();
        encode_command(&mut request, words.iter().map(AsRef::as_ref));
        self.send_bytes(&request).await
    }

    /// Collects replies meanwhile, because a server stops reading from a client that does not read.
    pub async fn send_bytes(&mut self, mut bytes: &[u8]) -> Result<()> {
        while !bytes.is_empty() {
            let sent = poll_fn(|cx| self.poll_send(cx, bytes)).await?;
            bytes = &bytes[sent..];
        }
        self.stream.flush().await.with_context(|| format!("cannot send to {}", self.place))
    }

    /// Ready with 0 if it has received bytes and sent none.
    fn poll_send(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        match Pin::new(&mut self.stream).poll_write(cx, bytes) {
            Poll::Ready(sent) => Poll::Ready(sent.with_context(|| format!("cannot send to {}", self.place))),
            Poll::Pending => self.poll_receive(cx).map_ok(|()| 0),
        }
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let reason = match ready!(self.stream.poll_read_into(cx, self.input.room())) {
            Ok(1..) => return Poll::Ready(Ok(())),
            Ok(0) => format!("{} closed the connection", self.place),
            Err(error) => format!("lost the connection to {}: {error}", self.place),
        };
        Poll::Ready(Err(self.advice.map_or_else(|| anyhow!("{reason}"), |advice| anyhow!("{reason}. {advice}"))))
    }

    /// Waits for more bytes.
    pub async fn receive(&mut self) -> Result<()> {
        poll_fn(|cx| self.poll_receive(cx)).await
    }

    /// The bytes after the last reply, for a snapshot or a change stream. The caller removes what it has used.
    pub fn unread(&mut self) -> &mut Vec<u8> {
        self.input.unread()
    }

    /// The next line that has arrived. Skips empty lines, which a primary sends while it prepares a snapshot.
    pub fn take_line(&mut self) -> Result<Option<Vec<u8>>> {
        loop {
            match take_line(self.input.unread()).with_context(|| format!("cannot read from {}", self.place))? {
                Some(line) if line.is_empty() => {}
                line => return Ok(line),
            }
        }
    }

    /// The next reply or push. Nothing is lost if the future is dropped.
    pub async fn read(&mut self) -> Result<Value> {
        loop {
            if let Some(reply) = self.take_received()? {
                return Ok(reply);
            }
            self.receive().await?;
        }
    }

    /// A reply that an earlier read has brought along.
    pub fn take_received(&mut self) -> Result<Option<Value>> {
        let reply = self.input.take().with_context(|| format!("{} does not speak RESP", self.place))?;
        if reply.is_some() {
            self.advice = None;
        }
        Ok(reply)
    }

    /// Reads what has arrived, if anything has. Fails if the node has closed the connection.
    pub async fn receive_arrived(&mut self) -> Result<()> {
        // Only a turn of the event loop tells which sockets are readable, so the first read waits a moment.
        let Ok(first) = time::timeout(MOMENT, self.receive()).await else { return Ok(()) };
        first?;
        poll_fn(|cx| {
            while self.poll_receive(cx)?.is_ready() {}
            Poll::Ready(Ok(()))
        })
        .await
    }

    /// A command of the client's own. Pushes before its reply are dropped.
    pub async fn ask(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        self.send(words).await?;
        loop {
            let reply = self.read().await?;
            if !matches!(reply, Value::Push(_)) {
                return Ok(reply);
            }
        }
    }
}
