//! `simurgh health`: pings the server that a configuration describes. A container image needs no other client for that.

mod container;

use crate::connection::{Connection, Dialer, Place};
use crate::load::load;
use crate::remote::{RemoteInfo, text_of};
use crate::sources::{Sources, path_of};
use crate::url::{Login, ServerUrl};
use anyhow::{Context, Result, anyhow, bail, ensure};
use simurgh_kernel::net::tls::{IdentityFiles, ServerCheck, TlsClient, TlsClientSettings};
use simurgh_kernel::{core, time};
use simurgh_protocol::config::{Config, ConfigKey, ConfigValues, HostPort};
use simurgh_protocol::resp::decode::Value;
use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);
const ASKS_FOR_PASSWORD: &str = "the server answers and asks for a password";

/// The line to print for a healthy server, or the reason why it is not healthy.
pub fn check(mut sources: Sources) -> Result<&'static str> {
    let has_arguments = sources.file.is_some() || sources.stdin || !sources.options.is_empty();
    let user = take_option(&mut sources, b"user").unwrap_or_default();
    let password = take_option(&mut sources, b"pass");
    let own_settings = &load(&sources)?.settings;
    let password = password.or_else(|| std::env::var_os("REDISCLI_AUTH").map(OsStringExt::into_vec));
    let password = password.or_else(|| Some(own_settings.text(ConfigKey::RequirePass)).filter(|own| !own.is_empty()));
    let server_settings = if has_arguments { None } else { container::server_settings(&sources, own_settings) };
    let settings = server_settings.as_ref().unwrap_or(own_settings);
    // The password that the server began with may have been replaced since, by CONFIG SET or by a user's rules.
    let is_guess = password.is_none() && user.is_empty();
    let login = Login { user, password: password.unwrap_or_else(|| settings.text(ConfigKey::RequirePass)) };
    let checked = async { ping(connect(settings).await?, &login, is_guess).await };
    core::run(async { time::timeout(TIMEOUT, checked).await })?.map_err(|_| anyhow!("no reply within {TIMEOUT:?}"))?
}

/// Removes an option with one value from the server's arguments. `--user NAME RULE...` stays, because it declares a user.
fn take_option(sources: &mut Sources, name: &[u8]) -> Option<Vec<u8>> {
    let index = sources.options.iter().position(|line| line.words.len() == 2 && line.words[0] == name)?;
    Some(sources.options.remove(index).words[1].clone())
}

/// Connects to the Unix socket, or else to the first `bind` address that accepts.
async fn connect(settings: &ConfigValues) -> Result<Connection> {
    let config = settings.config();
    let is_tls = config.unix_socket.is_none() && config.port == 0;
    ensure!(!is_tls || config.tls_port != 0, "the configuration has no port, tls-port or unixsocket");
    let port = if is_tls { config.tls_port } else { config.port };
    let address = |host: &str| HostPort { host: host.to_owned(), port };
    let url = ServerUrl { address: address("localhost"), is_tls, login: Login::default(), database: None };
    let dialer = Dialer { url, tls: is_tls.then(|| tls_client(settings, &config)).transpose()?, timeout: None };
    if let Some(name) = &config.unix_socket {
        return dialer.open(&Place::Socket(path_of(&config.names.dir).join(path_of(name)).display().to_string())).await;
    }
    let mut first_failure = None;
    for host in &config.names.bind {
        let host = match host.trim_start_matches('-') {
            "*" => "127.0.0.1",
            "::*" => "::1",
            other => other,
        };
        match dialer.open(&Place::Host(address(host))).await {
            Ok(connection) => return Ok(connection),
            Err(error) => first_failure = first_failure.or(Some(error)),
        }
    }
    Err(first_failure.unwrap_or_else(|| anyhow!("bind names no address")))
}

/// Presents what the server presents to its peers. The server's certificate is not checked, because the address is this machine's.
fn tls_client(settings: &ConfigValues, config: &Config) -> Result<TlsClient> {
    let path = |key| settings.filled(key).map(|name| path_of(&config.names.dir).join(path_of(&name)));
    let identity = |certificate, key, passphrase| {
        Some(IdentityFiles { certificate: path(certificate)?, key: path(key)?, passphrase: settings.text(passphrase) })
    };
    let identity = identity(ConfigKey::TlsClientCertFile, ConfigKey::TlsClientKeyFile, ConfigKey::TlsClientKeyFilePass)
        .or_else(|| identity(ConfigKey::TlsCertFile, ConfigKey::TlsKeyFile, ConfigKey::TlsKeyFilePass))
        .filter(|_| settings.text(ConfigKey::TlsAuthClients) == b"yes");
    let (authority_file, authority_folder, server_name) = Default::default();
    let tls =
        TlsClientSettings { identity, authority_file, authority_folder, check: ServerCheck::Nothing, server_name };
    TlsClient::load(&tls).context("cannot load the server's certificate")
}

/// If the password `is_guess`, its refusal counts as a request for a password.
async fn ping(mut server: Connection, login: &Login, is_guess: bool) -> Result<&'static str> {
    let mut reply = line_of(server.ask(&["PING"]).await?);
    if reply.starts_with("NOAUTH") || !login.user.is_empty() {
        let Some(command) = login.command() else { return Ok(ASKS_FOR_PASSWORD) };
        reply = line_of(server.ask(&command).await?);
        if reply == "OK" {
            reply = line_of(server.ask(&["PING"]).await?);
        }
        if is_guess && ["WRONGPASS", "NOPERM"].iter().any(|refusal| reply.starts_with(refusal)) {
            return Ok(ASKS_FOR_PASSWORD);
        }
    }
    ensure!(reply == "PONG", "the server is not ready: {reply}");
    // The field is missing outside a group, and if INFO is denied or renamed.
    match RemoteInfo(text_of(&server.ask(&["INFO", "group"]).await?)).text("group_readiness") {
        "" | "ok" => Ok("the server is ready"),
        cause => bail!("the server is not ready in its group: {}. See GROUP STATUS", cause.escape_debug()),
    }
}

/// The text of a status or an error, which must not control the terminal.
fn line_of(reply: Value) -> String {
    let text =
        if let Value::Error(text) = reply { String::from_utf8_lossy(&text).into_owned() } else { text_of(&reply) };
    text.replace(char::is_control, "")
}
