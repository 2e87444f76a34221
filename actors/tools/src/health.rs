//! `simurgh health`: pings the server that a configuration describes. A container image needs no other client for that.

use crate::sources::path_of;
use anyhow::{Context, Result, bail, ensure};
use simurgh_protocol::config::{Config, ConfigKey, ConfigValues};
use simurgh_protocol::resp::encode_command;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::net::UnixStream;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);
const REPLY_BYTES_MAX: u64 = 4096;

/// The line to print for a healthy server, or the reason why it is not healthy.
pub fn check(settings: &ConfigValues) -> Result<&'static str> {
    let config = settings.config();
    let password = std::env::var_os("REDISCLI_AUTH").map(OsStringExt::into_vec);
    let password = password.unwrap_or_else(|| settings.text(ConfigKey::RequirePass));
    if let Some(name) = &config.unix_socket {
        let path = path_of(&config.names.dir).join(path_of(name));
        let socket = UnixStream::connect(&path).with_context(|| format!("cannot connect to {}", path.display()))?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        return ping(socket, &password);
    }
    ensure!(config.port != 0, "port is 0, and health does not speak TLS. Set unixsocket for the server");
    let socket = connect(&config).with_context(|| format!("cannot connect to port {}", config.port))?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    ping(socket, &password)
}

/// Connects to the first `bind` address that accepts.
fn connect(config: &Config) -> io::Result<TcpStream> {
    let hosts = config.names.bind.iter().map(|host| match host.trim_start_matches('-') {
        "*" => "127.0.0.1",
        "::*" => "::1",
        other => other,
    });
    let mut first_failure = None;
    for address in hosts.flat_map(|host| (host, config.port).to_socket_addrs()).flatten() {
        match TcpStream::connect_timeout(&address, TIMEOUT) {
            Ok(socket) => return Ok(socket),
            Err(error) => first_failure = first_failure.or(Some(error)),
        }
    }
    Err(first_failure.unwrap_or_else(|| io::Error::other("bind names no address")))
}

fn ping(socket: impl Read + Write, password: &[u8]) -> Result<&'static str> {
    let mut socket = BufReader::new(socket);
    let mut reply = ask(&mut socket, &[b"PING"])?;
    if reply.starts_with("-NOAUTH") {
        if password.is_empty() {
            return Ok("the server answers and asks for a password");
        }
        reply = ask(&mut socket, &[b"AUTH", password])?;
        if reply == "+OK" {
            reply = ask(&mut socket, &[b"PING"])?;
        }
    }
    ensure!(reply == "+PONG", "the server is not ready: {}", reply.trim_start_matches('-'));
    check_group(&mut socket)?;
    Ok("the server is ready")
}

/// Passes outside a group, and if INFO is denied or renamed.
fn check_group(socket: &mut BufReader<impl Read + Write>) -> Result<()> {
    let header = ask(socket, &[b"INFO", b"group"])?;
    let Some(length) = header.strip_prefix('$').and_then(|length| length.parse().ok()) else { return Ok(()) };
    let mut info = String::new();
    socket.take(REPLY_BYTES_MAX.min(length)).read_to_string(&mut info).context("cannot read the server's reply")?;
    match info.lines().find_map(|line| line.strip_prefix("group_readiness:")) {
        None | Some("ok") => Ok(()),
        Some(cause) => bail!("the server is not ready in its group: {}. See GROUP STATUS", cause.escape_debug()),
    }
}

/// Sends a command, and returns the first line of its reply.
fn ask(socket: &mut BufReader<impl Read + Write>, words: &[&[u8]]) -> Result<String> {
    let (mut request, mut reply) = (Vec::new(), String::new());
    encode_command(&mut request, words.iter().copied());
    socket.get_mut().write_all(&request).context("cannot send to the server")?;
    match socket.take(REPLY_BYTES_MAX).read_line(&mut reply) {
        Ok(0) => bail!("the server closed the connection"),
        Ok(_) => Ok(reply.replace(char::is_control, "")),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => bail!("no reply within {TIMEOUT:?}"),
        Err(error) => Err(error).context("cannot read the server's reply"),
    }
}
