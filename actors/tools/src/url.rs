//! The address of a server, as people and their clients write it.

use anyhow::{Context, Result, ensure};
use percent_encoding::percent_decode;
use simurgh_protocol::config::HostPort;

/// Each scheme, and whether it means TLS.
const SCHEMES: [(&str, bool); 4] = [("redis", false), ("rediss", true), ("valkey", false), ("valkeys", true)];

/// An absent user or password is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Login {
    pub user: Vec<u8>,
    pub password: Vec<u8>,
}

impl Login {
    /// The form in a URL of a login that is meant literally.
    pub fn encoded(&self) -> Self {
        Self { user: encoded(&self.user), password: encoded(&self.password) }
    }

    /// The words of AUTH. `None` without a user and a password.
    pub fn command(&self) -> Option<Vec<&[u8]>> {
        match (self.user.is_empty(), self.password.is_empty()) {
            (true, true) => None,
            (true, false) => Some(vec![b"AUTH", &self.password]),
            (false, _) => Some(vec![b"AUTH", &self.user, &self.password]),
        }
    }

    /// With `%40` turned into `@`, and so on.
    pub fn decoded(&self) -> Self {
        Self { user: percent_decode(&self.user).collect(), password: percent_decode(&self.password).collect() }
    }
}

/// The text that is decoded to `literal`.
pub fn encoded(literal: &[u8]) -> Vec<u8> {
    literal.split(|&byte| byte == b'%').collect::<Vec<_>>().join(&b"%25"[..])
}

/// `[redis[s]://][[USER]:PASSWORD@]HOST[:PORT][/DB]`.
#[derive(Debug, Clone)]
pub struct ServerUrl {
    pub address: HostPort,
    pub is_tls: bool,
    /// As it was typed. Once connected, as the server has accepted it.
    pub login: Login,
    /// Only `simurgh cli` selects it. The other tools work on all databases.
    pub database: Option<u32>,
}

impl ServerUrl {
    /// The errors leave the login out.
    pub fn parse(text: &str, mut is_tls: bool) -> Result<Self> {
        let mut text = text.trim_start();
        if let Some((scheme, rest)) = text.split_once("://")
            && let Some((_, means_tls)) = SCHEMES.iter().find(|(name, _)| scheme.eq_ignore_ascii_case(name))
        {
            is_tls |= means_tls;
            text = rest;
        }
        let (login, place) = text.rsplit_once('@').unwrap_or(("", text));
        ensure!(!place.contains("://"), "the scheme is neither redis:// nor rediss://");
        ensure!(!place.contains('?'), "leave out the options after '?'. `--help` lists those for TLS");
        let (address, database) = place.trim_end().split_once('/').unwrap_or((place.trim_end(), ""));
        let database = (!database.is_empty()).then(|| database.parse()).transpose();
        let database = database.ok().context("only a database's number may follow the '/'")?;
        let (host, port) = address.rsplit_once(':').filter(|_| !address.ends_with(']')).unwrap_or((address, "6379"));
        let port = port.parse().context("the port is not a number up to 65535")?;
        let (user, password) = login.split_once(':').unwrap_or(("", login));
        Ok(Self {
            address: HostPort { host: host.trim_matches(['[', ']']).into(), port },
            is_tls,
            login: Login { user: user.into(), password: password.into() },
            database,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(text: &str) -> Result<String> {
        let url = ServerUrl::parse(text, false)?;
        let Login { user, password } = url.login.decoded();
        Ok(format!("{}|{}|{}|{}", user.escape_ascii(), password.escape_ascii(), url.address, url.is_tls))
    }

    #[test]
    fn every_part_of_a_url_but_the_host_is_optional() {
        assert_eq!(parts("old").unwrap(), "||old:6379|false");
        assert_eq!(parts("secret@[::1]").unwrap(), "|secret|::1:6379|false");
        assert_eq!(parts("redis://app:a@b:c/d@[::1]:7000/").unwrap(), "app|a@b:c/d|::1:7000|false");
        assert_eq!(parts("REDISS://:a%40b%@old/0").unwrap(), "|a@b%|old:6379|true");
        for text in ["old:x", "http://old", "redis://old/x", "rediss://old?ssl_cert_reqs=none"] {
            assert!(parts(text).is_err(), "{text}");
        }
    }
}
