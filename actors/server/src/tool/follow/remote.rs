//! A blocking connection to a running server.

use anyhow::{Context, Result, bail, ensure};
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

/// `[redis://][[USER]:PASSWORD@]HOST[:PORT]`. An absent user or password is empty.
#[derive(Debug)]
pub struct ServerUrl {
    pub address: HostPort,
    pub user: String,
    pub password: String,
}

impl ServerUrl {
    fn parse(text: &str) -> Result<Self> {
        ensure!(
            !text.starts_with("rediss://"),
            "follow does not speak TLS. Set tls-replication and send REPLICAOF instead"
        );
        let text = text.strip_prefix("redis://").unwrap_or(text);
        let (login, address) = text.rsplit_once('@').unwrap_or(("", text));
        let (user, password) = login.split_once(':').unwrap_or(("", login));
        let (host, port) = address.rsplit_once(':').filter(|_| !address.ends_with(']')).unwrap_or((address, "6379"));
        let port = port.parse().with_context(|| format!("'{port}' is not a port"))?;
        let address = HostPort { host: host.trim_matches(['[', ']']).into(), port };
        Ok(Self { address, user: user.into(), password: password.into() })
    }
}

/// The reply to INFO.
pub struct RemoteInfo(String);

impl RemoteInfo {
    /// Empty if the field is absent.
    pub fn text(&self, name: &str) -> &str {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).unwrap_or_default()
    }

    pub fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    /// Each database that has keys, with their count.
    pub fn databases(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.lines().filter_map(|line| {
            let (database, counts) = line.strip_prefix("db")?.split_once(":keys=")?;
            Some((database, counts.split(',').next()?.parse().ok()?))
        })
    }

    pub fn keys(&self) -> u64 {
        self.databases().map(|(_, keys)| keys).sum()
    }
}

pub struct RemoteServer {
    pub url: ServerUrl,
    socket: TcpStream,
}

impl RemoteServer {
    pub fn connect(text: &str) -> Result<Self> {
        let mut url = ServerUrl::parse(text)?;
        let socket = TcpStream::connect((url.address.host.as_str(), url.address.port));
        let socket = socket.with_context(|| format!("cannot connect to {}", url.address))?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let (user, mut password) = (url.user.clone(), std::mem::take(&mut url.password));
        let mut server = Self { url, socket };
        if password.is_empty() && (!user.is_empty() || server.ask(&["PING"]).is_err()) {
            password = std::env::var("REDISCLI_AUTH").unwrap_or_default();
        }
        if !user.is_empty() {
            server.ask(&["AUTH", &user, &password])?;
        } else if !password.is_empty() {
            server.ask(&["AUTH", &password])?;
        }
        server.url.password = password;
        Ok(server)
    }

    /// Fails on an error reply.
    pub fn ask(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        match self.exchange(words)? {
            Value::Error(text) => {
                bail!(
                    "{} refused {}: {}",
                    self.url.address,
                    words[0].as_ref().escape_ascii(),
                    String::from_utf8_lossy(&text)
                )
            }
            reply => Ok(reply),
        }
    }

    /// Returns an error reply like any other.
    pub fn exchange(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Value> {
        let (mut request, mut input, address) = (Vec::new(), Vec::new(), &self.url.address);
        encode_command(&mut request, words.iter().map(AsRef::as_ref));
        self.socket.write_all(&request).with_context(|| format!("cannot send to {address}"))?;
        loop {
            let mut chunk = [0; 16 << 10];
            let count = self.socket.read(&mut chunk).with_context(|| format!("no reply from {address}"))?;
            ensure!(count > 0, "{address} closed the connection");
            input.extend_from_slice(&chunk[..count]);
            if let Some((reply, _)) = decode(&input).ok().with_context(|| format!("{address} does not speak RESP"))? {
                return Ok(reply);
            }
        }
    }

    pub fn info(&mut self) -> Result<RemoteInfo> {
        let Value::Bulk(text) = self.ask(&["INFO"])? else { bail!("{} sent no text for INFO", self.url.address) };
        Ok(RemoteInfo(String::from_utf8_lossy(&text).into_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_of_a_url_but_the_host_is_optional() {
        let parts = |text| ServerUrl::parse(text).map(|url| format!("{}|{}|{}", url.user, url.password, url.address));
        assert_eq!(parts("old").unwrap(), "||old:6379");
        assert_eq!(parts("secret@[::1]").unwrap(), "|secret|::1:6379");
        assert_eq!(parts("redis://app:a@b:c@[::1]:7000").unwrap(), "app|a@b:c|::1:7000");
        assert!(parts("old:x").is_err() && parts("rediss://old:1").is_err());
    }
}
