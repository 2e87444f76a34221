//! The options with which every tool reaches a server. They are those of redis-cli.

use crate::argument_kinds::{bytes, bytes_option, option, switch};
use crate::tls_options::TlsOptions;
use crate::url::{ServerUrl, encoded};
use anyhow::{Context as _, Result, ensure};
use clap::{Arg, ArgMatches, value_parser};
use std::cell::OnceCell;
use std::io::IsTerminal;

/// The options of a tool that talks to one server, group or cluster.
pub fn arguments() -> Vec<Arg> {
    let address = vec![
        option("host", "HOST", "The server's host, if it is not 127.0.0.1").short('h').allow_hyphen_values(false),
        option("port", "PORT", "The server's port, if it is not 6379").short('p').value_parser(value_parser!(u16)),
        option("url", "URL", "The server, as [redis[s]://][[USER]:PASSWORD@]HOST[:PORT][/DB]").short('u'),
    ];
    [address, login_arguments("Use TLS, as rediss:// does")].concat()
}

/// The options of a tool that names its servers in arguments. `tls_summary` describes `--tls`.
pub fn login_arguments(tls_summary: &'static str) -> Vec<Arg> {
    let login = vec![
        bytes_option("user", "USER", "The user, unless the address names one"),
        bytes_option("pass", "PASSWORD", "The password, unless the address has one. Default: REDISCLI_AUTH").short('a'),
        switch("askpass", "Ask for the password, and do not show it").conflicts_with("pass"),
    ];
    [login, TlsOptions::arguments(tls_summary)].concat()
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectOptions {
    host: Option<String>,
    port: Option<u16>,
    url: Option<String>,
    user: Option<Vec<u8>>,
    password: Option<Vec<u8>>,
    asks_password: bool,
    /// The answer, so that a tool with several servers asks once.
    typed_password: OnceCell<Vec<u8>>,
    pub tls: TlsOptions,
}

impl ConnectOptions {
    /// Reads [`arguments`] or [`login_arguments`].
    pub fn from_matches(matches: &ArgMatches) -> Self {
        let text = |name| matches.try_get_one::<String>(name).ok().flatten().cloned();
        Self {
            host: text("host"),
            port: matches.try_get_one("port").ok().flatten().copied(),
            url: text("url"),
            user: bytes(matches, "user"),
            password: bytes(matches, "pass"),
            asks_password: matches.get_flag("askpass"),
            typed_password: OnceCell::new(),
            tls: TlsOptions::from_matches(matches),
        }
    }

    /// Whether `-h`, `-p` or `-u` stands in the place of the tool's ADDRESS.
    pub fn names_server(&self) -> bool {
        self.host.is_some() || self.port.is_some() || self.url.is_some()
    }

    /// Whether other users of this machine can read a password in the list of processes.
    pub fn shows_password(&self) -> bool {
        let url = self.url.as_ref().and_then(|text| ServerUrl::parse(text, false).ok());
        self.password.is_some() || url.is_some_and(|url| !url.login.password.is_empty())
    }

    /// The server of a tool that has no default: at `address`, or where the options say.
    pub fn required_server(&self, address: Option<&str>) -> Result<ServerUrl> {
        ensure!(address.is_some() || self.names_server(), "name a server: by ADDRESS, or by -h, -p or -u");
        ensure!(address.is_none() || !self.names_server(), "name the server once: by ADDRESS, or by -h, -p or -u");
        address.map_or_else(|| self.server(), |address| self.server_at(address, "the address"))
    }

    /// The server that the options name. `-h` and `-p` override those parts of `-u`.
    pub fn server(&self) -> Result<ServerUrl> {
        let mut url = self.server_at(self.url.as_deref().unwrap_or("127.0.0.1"), "the URL")?;
        if let Some(host) = &self.host {
            url.address.host = host.trim_matches(['[', ']']).to_owned();
        }
        url.address.port = self.port.unwrap_or(url.address.port);
        Ok(url)
    }

    /// The server at `address`. The options fill in the user and the password that it lacks. An error calls it `subject`.
    pub fn server_at(&self, address: &str, subject: &str) -> Result<ServerUrl> {
        let mut url =
            ServerUrl::parse(address, self.tls.is_forced).with_context(|| format!("cannot read {subject}"))?;
        if url.login.user.is_empty() {
            url.login.user = encoded(self.user.as_deref().unwrap_or_default());
        }
        if url.login.password.is_empty() {
            url.login.password = encoded(self.password()?);
        }
        Ok(url)
    }

    fn password(&self) -> Result<&[u8]> {
        if !self.asks_password {
            return Ok(self.password.as_deref().unwrap_or_default());
        }
        if let Some(typed) = self.typed_password.get() {
            return Ok(typed);
        }
        let typed = ask_password().context("cannot read the password")?;
        Ok(self.typed_password.get_or_init(|| typed.into_bytes()))
    }
}

fn ask_password() -> std::io::Result<String> {
    if std::io::stdin().is_terminal() {
        return rpassword::prompt_password("Password: ");
    }
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(words: &str) -> ConnectOptions {
        let command = clap::Command::new("tool").no_binary_name(true).disable_help_flag(true).args(arguments());
        ConnectOptions::from_matches(&command.get_matches_from(words.split_whitespace()))
    }

    fn shown(url: Result<ServerUrl>) -> String {
        let url = url.unwrap();
        let login = url.login.decoded();
        format!("{}|{}|{}", login.user.escape_ascii(), login.password.escape_ascii(), url.address)
    }

    #[test]
    fn options_fill_in_what_an_address_lacks() {
        assert_eq!(shown(options("").server()), "||127.0.0.1:6379");
        assert_eq!(shown(options("-h ::1 -p 7000 --user app -a a%41").server()), "app|a%41|::1:7000");
        assert_eq!(shown(options("-u redis://:own@db1:1 -p 2 -a other").server()), "|own|db1:2");
        assert_eq!(shown(options("-a secret").required_server(Some("db1:7000"))), "|secret|db1:7000");
    }

    #[test]
    fn a_tool_without_a_default_needs_its_server_named_once() {
        assert!(options("").required_server(None).is_err());
        assert!(options("-p 7000").required_server(Some("db1")).is_err());
    }
}
