//! redis-rs over TLS. Usage: redis-rs-tls PORT [CERTIFICATE KEY], in the folder of ca.crt.

use anyhow::{Context, Result};
use redis::{Client, ClientTlsConfig, TlsCertificates};
use std::fs::read;

fn main() -> Result<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let (port, identity) = words.split_first().context("usage: redis-rs-tls PORT [CERTIFICATE KEY]")?;
    let client_tls = match identity {
        [certificate, key] => Some(ClientTlsConfig { client_cert: read(certificate)?, client_key: read(key)? }),
        _ => None,
    };
    let certificates = TlsCertificates { client_tls, root_cert: Some(read("ca.crt")?) };
    let client = Client::build_with_tls(format!("rediss://127.0.0.1:{port}"), certificates)?;
    println!("{}", redis::cmd("PING").query::<String>(&mut client.get_connection()?)?);
    Ok(())
}
