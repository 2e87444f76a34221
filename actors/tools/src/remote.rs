//! A running server that a tool has logged in to, and that must answer in time.
#![allow(clippy::wildcard_enum_match_arm, reason = "all other reply types of a remote server are treated alike")]

use super::url::{Login, ServerUrl};
use crate::connection::{Connection, advice_on_silence};
use crate::reply_fields::text_in;
use anyhow::{Context, Result, anyhow, bail};
use simurgh_cluster::replication::PayloadFrame;
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

/// How long a server may stay silent or take no bytes. It is Redis's default for `repl-timeout`.
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(60);
const PIECE_BYTES: usize = 64 << 10;

/// A server has answered with an error.
#[derive(Debug, thiserror::Error)]
#[error("{address} refused {command}: {reply}")]
pub struct Refusal {
    pub address: String,
    pub command: String,
    pub reply: String,
}

/// The limit at which a server evicts keys or refuses writes.
pub struct DataLimit {
    pub setting: &'static str,
    /// 0 is no limit.
    pub bytes: u64,
    pub used: u64,
}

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

    pub fn is_in_cluster(&self) -> bool {
        self.number("cluster_enabled") == 1
    }

    pub fn is_simurgh(&self) -> bool {
        !self.text("simurgh_version").is_empty()
    }

    /// Refuses a server of ours that is too old for this release's tools to fill it.
    pub fn check_release(&self) -> Result<()> {
        if self.is_simurgh() { crate::release::check_release(self.text("simurgh_version")) } else { Ok(()) }
    }

    /// Redis, Valkey and 0.5.0 allocate each member of a large set apart.
    pub fn packs_large_sets(&self) -> bool {
        !self.text("compression_enabled").is_empty()
    }

    /// About what so many bytes of this server's data take in `target`.
    pub fn bytes_in(&self, target: &Self, bytes: u64) -> u64 {
        let stored = self.number("used_memory_dataset");
        let plain = self.number("used_memory_dataset_plain");
        let stays = target.number("compression_enabled") == 1 || plain <= stored;
        if stays { bytes } else { (bytes as f64 * plain as f64 / stored.max(1) as f64) as u64 }
    }

    /// The memory that counts against `maxmemory`.
    pub fn counted_memory(&self) -> u64 {
        self.number("used_memory").saturating_sub(self.number("mem_not_counted_for_evict"))
    }

    /// With a storage engine, `maxmemory` limits only a cache.
    pub fn data_limit(&self) -> DataLimit {
        if self.has_engine() {
            let (bytes, used) = (self.number("engine_max_size"), self.number("engine_data_bytes"));
            DataLimit { setting: "engine-max-size", bytes, used }
        } else {
            DataLimit { setting: "maxmemory", bytes: self.number("maxmemory"), used: self.counted_memory() }
        }
    }

    pub fn has_engine(&self) -> bool {
        !matches!(self.text("storage_engine"), "" | "none")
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

    pub fn highest_database(&self) -> Option<usize> {
        self.databases().filter_map(|(database, _)| database.parse().ok()).max()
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
    items.as_chunks().0.iter().map(|[name, value]| (text_of(name), text_of(value))).collect()
}

/// Fails if `work` with the server at `place` takes longer than `limit`, as it does on a frozen node.
pub async fn within<T>(limit: Duration, place: &impl Display, work: impl Future<Output = Result<T>>) -> Result<T> {
    time::timeout(limit, work).await.map_err(|_| anyhow!("no reply from {place} within {limit:?}"))?
}

pub struct RemoteServer {
    pub url: ServerUrl,
    pub connection: Connection,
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

    /// Connects without logging in.
    pub async fn open(url: ServerUrl, tls: Option<&TlsClient>) -> Result<Self> {
        let connection = Connection::open(&url, tls).await?;
        Ok(Self { url, connection })
    }

    async fn log_in(&mut self, login: Login) -> Result<()> {
        if let Some(words) = login.command() {
            self.ask(&words).await?;
        }
        self.url.login = login;
        Ok(())
    }

    /// Fails on an error reply.
    pub async fn ask(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        match self.exchange(words).await? {
            Value::Error(text) => bail!(self.refusal(words[0].as_ref(), &text)),
            reply => Ok(reply),
        }
    }

    pub fn refusal(&self, command: &[u8], reply: &[u8]) -> Refusal {
        Refusal {
            address: self.url.address.to_string(),
            command: command.escape_ascii().to_string(),
            reply: String::from_utf8_lossy(reply).into_owned(),
        }
    }

    /// Returns an error reply like any other.
    pub async fn exchange(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        within(REPLY_TIMEOUT, &self.url.address, self.connection.ask(words)).await
    }

    /// Sends encoded commands. Each of their replies is read with [`Self::reply`].
    pub async fn send(&mut self, requests: &[u8]) -> Result<()> {
        for piece in requests.chunks(PIECE_BYTES) {
            let sent = time::timeout(REPLY_TIMEOUT, self.connection.send_bytes(piece)).await;
            sent.map_err(|_| anyhow!("{} has read nothing for {REPLY_TIMEOUT:?}", self.url.address))??;
        }
        Ok(())
    }

    /// The next reply or message, which may be an error. Nothing is lost if the future is dropped.
    pub async fn reply(&mut self) -> Result<Value> {
        within(REPLY_TIMEOUT, &self.url.address, self.connection.read()).await
    }

    /// Fetches a snapshot as a replica does, and passes it to `take` in pieces. The flag marks the last one.
    pub async fn fetch_snapshot(mut self, mut take: impl AsyncFnMut(&[u8], bool) -> Result<()>) -> Result<()> {
        // Without the capability `simurgh`, the server refuses data that an old Redis could not read.
        self.ask(&["REPLCONF", "capa", "eof", "capa", "simurgh", "rdb-only", "1"]).await?;
        self.send(b"*1\r\n$4\r\nSYNC\r\n").await?;
        let line = loop {
            match self.connection.take_line()? {
                Some(line) => break line,
                None => self.receive().await?,
            }
        };
        let refusal = || format!("{} refused SYNC: {}", self.url.address, String::from_utf8_lossy(&line));
        let mut frame = PayloadFrame::parse(&line).ok().with_context(refusal)?;
        loop {
            let piece = frame.take(self.connection.unread());
            take(&piece, frame.is_complete()).await?;
            if frame.is_complete() {
                return Ok(());
            }
            self.receive().await?;
        }
    }

    async fn receive(&mut self) -> Result<()> {
        within(REPLY_TIMEOUT, &self.url.address, self.connection.receive()).await
    }

    pub async fn info(&mut self) -> Result<RemoteInfo> {
        Ok(RemoteInfo(text_of(&self.ask(&["INFO"]).await?)))
    }

    /// The reply to a command that answers in the form of INFO. Empty if the server refuses it.
    pub async fn report(&mut self, words: &[&str]) -> Result<RemoteInfo> {
        Ok(RemoteInfo(text_of(&self.exchange(words).await?)))
    }

    /// The code of each library of functions, by its name. `None` if the server refuses to list them.
    pub async fn libraries(&mut self) -> Result<Option<BTreeMap<String, String>>> {
        let Value::Array(listed) = self.exchange(&["FUNCTION", "LIST", "WITHCODE"]).await? else { return Ok(None) };
        Ok(Some(listed.iter().map(|it| (text_in(it, "library_name"), text_in(it, "library_code"))).collect()))
    }

    pub async fn numeric_setting(&mut self, name: &str) -> Result<Option<usize>> {
        Ok(self.setting(name).await?.and_then(|text| text.parse().ok()))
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
