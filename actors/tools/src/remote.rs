//! A connection to a running server.
#![allow(clippy::wildcard_enum_match_arm, reason = "all other reply types of a remote server are treated alike")]

use super::url::{Login, ServerUrl};
use anyhow::{Context, Result, anyhow, bail, ensure};
use simurgh_cluster::replication::PayloadFrame;
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::net::{NetStream, WriteExt, connect_host};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

const REPLY_TIMEOUT: Duration = Duration::from_secs(60);
/// For the connection and the handshake. A port without TLS may never answer a handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const READ_BYTES: usize = 64 << 10;
/// The longest line before a snapshot.
const LINE_BYTES_MAX: usize = 4096;

/// A server has answered with an error.
#[derive(Debug)]
pub struct Refusal {
    address: String,
    command: String,
    pub reply: String,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} refused {}: {}", self.address, self.command, self.reply)
    }
}

impl std::error::Error for Refusal {}

/// The reply to INFO.
pub struct RemoteInfo(pub String);

impl RemoteInfo {
    /// Empty if the field is absent.
    pub fn text(&self, name: &str) -> &str {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).unwrap_or_default()
    }

    pub fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    pub fn is_in_group(&self) -> bool {
        self.number("group_enabled") == 1
    }

    /// How much a counter has grown.
    pub fn growth_since(&self, earlier: &Self, name: &str) -> u64 {
        self.number(name).saturating_sub(earlier.number(name))
    }

    /// Each database that has keys, with their count.
    pub fn databases(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.lines().filter_map(|line| {
            let (database, counts) = line.strip_prefix("db")?.split_once(":keys=")?;
            Some((database, counts.split(',').next()?.parse().ok()?))
        })
    }

    /// Each database that has keys without an expiry, with their count. Clocks do not change it.
    pub fn lasting_keys(&self) -> Vec<(&str, u64)> {
        let lasting = |(database, keys): (_, u64)| {
            let expiring =
                self.text(&format!("db{database}")).split(',').find_map(|part| part.strip_prefix("expires="));
            (database, keys.saturating_sub(expiring.and_then(|count| count.parse().ok()).unwrap_or(0)))
        };
        self.databases().map(lasting).filter(|&(_, keys)| keys > 0).collect()
    }

    /// The commands in the section `commandstats` that have run, without their subcommands.
    pub fn used_commands(&self) -> BTreeSet<String> {
        let rows = self.0.lines().filter_map(|line| line.strip_prefix("cmdstat_")?.rsplit_once(":calls="));
        let used = rows.filter(|(_, counts)| !counts.starts_with("0,"));
        used.filter_map(|(name, _)| name.split('|').next()).map(str::to_lowercase).collect()
    }

    /// Whether a replica waits for its snapshot.
    pub fn prepares_snapshot(&self) -> bool {
        self.0.contains("state=wait_bgsave")
    }

    /// Whether it has no keys, function libraries or search indexes, and loads none.
    pub fn is_empty(&self) -> bool {
        let others = ["number_of_libraries", "search_number_of_indexes", "loading"];
        self.keys() == 0 && others.iter().all(|name| self.number(name) == 0)
    }

    pub fn keys(&self) -> u64 {
        self.databases().map(|(_, keys)| keys).sum()
    }
}

/// The text of a string reply, and else nothing.
pub fn text_of(value: &Value) -> String {
    match value {
        Value::Bulk(bytes) | Value::Simple(bytes) | Value::Verbatim(_, bytes) => {
            String::from_utf8_lossy(bytes).into_owned()
        }
        _ => String::new(),
    }
}

/// The strings in a reply of names and values.
pub fn fields_of(value: &Value) -> BTreeMap<String, String> {
    let Value::Array(items) = value else { return BTreeMap::new() };
    items.chunks_exact(2).map(|pair| (text_of(&pair[0]), text_of(&pair[1]))).collect()
}

/// Connects, and completes the TLS handshake if the URL asks for TLS.
pub async fn open_stream(url: &ServerUrl, tls: Option<&TlsClient>) -> Result<NetStream> {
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

/// Fails if `work` with the server at `place` takes longer than `limit`, as it does on a frozen node.
pub async fn within<T>(limit: Duration, place: &impl Display, work: impl Future<Output = Result<T>>) -> Result<T> {
    time::timeout(limit, work).await.map_err(|_| anyhow!("no reply from {place} within {limit:?}"))?
}

/// What to check if a server closes a new connection.
pub fn advice_on_silence(url: &ServerUrl) -> &'static str {
    if url.is_tls {
        "If it wants a client certificate, check --cert and --key"
    } else {
        "If it wants TLS, use rediss://"
    }
}

pub struct RemoteServer {
    pub url: ServerUrl,
    stream: NetStream,
    input: Vec<u8>,
}

impl RemoteServer {
    /// Connects and logs in.
    pub async fn connect(url: ServerUrl, tls: Option<&TlsClient>) -> Result<Self> {
        let typed = url.login.clone();
        let mut server = Self::open(url, tls).await?;
        let hint = advice_on_silence(&server.url);
        let address = server.url.address.clone();
        let greeting = server.exchange(&["PING"]).await.map_err(|error| anyhow!("{error:#}. {hint}"))?;
        let mut login = typed.decoded();
        if login.password.is_empty() && (!login.user.is_empty() || matches!(greeting, Value::Error(_))) {
            login.password = std::env::var_os("REDISCLI_AUTH").unwrap_or_default().into_vec();
        }
        match server.log_in(login).await {
            // A password may hold a literal `%41`.
            Err(_) if typed != typed.decoded() => server.log_in(typed).await,
            result => result,
        }
        .with_context(|| format!("cannot log in to {address}"))?;
        Ok(server)
    }

    /// A further connection to the same server.
    pub async fn connect_again(&self, tls: Option<&TlsClient>) -> Result<Self> {
        let mut server = Self::open(self.url.clone(), tls).await?;
        server.log_in(self.url.login.clone()).await?;
        Ok(server)
    }

    async fn open(url: ServerUrl, tls: Option<&TlsClient>) -> Result<Self> {
        let stream = open_stream(&url, tls).await?;
        Ok(Self { url, stream, input: Vec::new() })
    }

    async fn log_in(&mut self, login: Login) -> Result<()> {
        if !login.user.is_empty() {
            self.ask(&[&b"AUTH"[..], &login.user, &login.password]).await?;
        } else if !login.password.is_empty() {
            self.ask(&[&b"AUTH"[..], &login.password]).await?;
        }
        self.url.login = login;
        Ok(())
    }

    /// Fails on an error reply.
    pub async fn ask(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        match self.exchange(words).await? {
            Value::Error(text) => bail!(Refusal {
                address: self.url.address.to_string(),
                command: words[0].as_ref().escape_ascii().to_string(),
                reply: String::from_utf8_lossy(&text).into_owned(),
            }),
            reply => Ok(reply),
        }
    }

    /// Returns an error reply like any other.
    pub async fn exchange(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        let (mut request, address) = (Vec::new(), self.url.address.clone());
        encode_command(&mut request, words.iter().map(AsRef::as_ref));
        let exchange = async {
            self.stream.write_all(&request).await.with_context(|| format!("cannot send to {address}"))?;
            self.read().await
        };
        let reply = time::timeout(REPLY_TIMEOUT, exchange).await;
        reply.map_err(|_| anyhow!("no reply from {address} within {REPLY_TIMEOUT:?}"))?
    }

    /// The next reply or message. Nothing is lost if the future is dropped.
    pub async fn read(&mut self) -> Result<Value> {
        let address = &self.url.address;
        loop {
            if let Some((reply, length)) =
                decode(&self.input).ok().with_context(|| format!("{address} does not speak RESP"))?
            {
                self.input.drain(..length);
                return Ok(reply);
            }
            self.input.reserve(READ_BYTES);
            let count =
                self.stream.read_into(&mut self.input).await.with_context(|| format!("no reply from {address}"))?;
            ensure!(count > 0, "{address} closed the connection");
        }
    }

    /// Sends encoded commands. Their replies are read with [`Self::replies`].
    pub async fn send(&mut self, requests: &[u8]) -> Result<()> {
        let address = &self.url.address;
        for piece in requests.chunks(READ_BYTES) {
            let sent = time::timeout(REPLY_TIMEOUT, self.stream.write_all(piece)).await;
            let sent = sent.map_err(|_| anyhow!("{address} has read nothing for {REPLY_TIMEOUT:?}"))?;
            sent.with_context(|| format!("cannot send to {address}"))?;
        }
        Ok(())
    }

    /// The next `count` replies, errors among them.
    pub async fn replies(&mut self, count: usize) -> Result<Vec<Value>> {
        let mut replies = Vec::with_capacity(count);
        while replies.len() < count {
            let reply = time::timeout(REPLY_TIMEOUT, self.read()).await;
            replies.push(reply.map_err(|_| anyhow!("no reply from {} within {REPLY_TIMEOUT:?}", self.url.address))??);
        }
        Ok(replies)
    }

    /// Fetches a snapshot as a replica does, and passes it to `take` in pieces.
    pub async fn fetch_snapshot(mut self, mut take: impl AsyncFnMut(&[u8]) -> Result<()>) -> Result<()> {
        // Without the capability `simurgh`, the server refuses data that an old Redis could not read.
        self.ask(&["REPLCONF", "capa", "eof", "capa", "simurgh", "rdb-only", "1"]).await?;
        self.send(b"*1\r\n$4\r\nSYNC\r\n").await?;
        let line = self.next_line().await?;
        let refusal = || format!("{} refused SYNC: {}", self.url.address, String::from_utf8_lossy(&line));
        let mut frame = PayloadFrame::parse(&line).ok().with_context(refusal)?;
        loop {
            take(&frame.take(&mut self.input)).await?;
            if frame.is_complete() {
                return Ok(());
            }
            self.receive().await?;
        }
    }

    /// Skips empty lines, which a server sends while it prepares a snapshot.
    async fn next_line(&mut self) -> Result<Vec<u8>> {
        loop {
            while let Some(end) = self.input.iter().position(|&byte| byte == b'\n') {
                let line = self.input.drain(..=end).as_slice().trim_ascii().to_vec();
                if !line.is_empty() {
                    return Ok(line);
                }
            }
            ensure!(self.input.len() <= LINE_BYTES_MAX, "{} does not speak RESP", self.url.address);
            self.receive().await?;
        }
    }

    async fn receive(&mut self) -> Result<()> {
        let address = &self.url.address;
        self.input.reserve(READ_BYTES);
        let read = time::timeout(REPLY_TIMEOUT, self.stream.read_into(&mut self.input)).await;
        let read = read.map_err(|_| anyhow!("{address} has sent nothing for {REPLY_TIMEOUT:?}"))?;
        ensure!(read.with_context(|| format!("no reply from {address}"))? > 0, "{address} closed the connection");
        Ok(())
    }

    pub async fn info(&mut self) -> Result<RemoteInfo> {
        Ok(RemoteInfo(text_of(&self.ask(&["INFO"]).await?)))
    }

    /// The value of a setting, if the server has it and tells it.
    pub async fn setting(&mut self, name: &str) -> Result<Option<String>> {
        Ok(fields_of(&self.exchange(&["CONFIG", "GET", name]).await?).remove(name))
    }

    /// The commands among `names` that the server lacks. `None` if it does not tell.
    pub async fn unknown_among(&mut self, names: &BTreeSet<String>) -> Result<Option<Vec<String>>> {
        if names.is_empty() {
            return Ok(Some(Vec::new()));
        }
        let words: Vec<&str> = ["COMMAND", "INFO"].into_iter().chain(names.iter().map(String::as_str)).collect();
        let Value::Array(rows) = self.exchange(&words).await? else { return Ok(None) };
        let unknown = names.iter().zip(rows).filter(|(_, row)| *row == Value::Null);
        Ok(Some(unknown.map(|(name, _)| name.clone()).collect()))
    }
}
