//! A fast single-threaded load of unpipelined SETs, for measuring `appendfsync always`. redis-benchmark is slower than
//! the server, so it would measure itself.
//!
//! Usage: `set_load --port PORT --keys N --connections C --requests R`. One line of JSON: requests a second, and p50,
//! p99 and p99.9 in milliseconds.

use anyhow::{Result, bail, ensure};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use simurgh_tests::random::TestRandom;
use std::io::{ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::time::Instant;

const BEFORE_KEY: &[u8] = b"*3\r\n$3\r\nSET\r\n$16\r\n";
const KEY_BYTES: usize = 16;
const VALUE: &[u8] = b"\r\n$64\r\nyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy\r\n";
const REPLY: &[u8] = b"+OK\r\n";

struct LoadConnection {
    stream: TcpStream,
    asked: Instant,
}

struct SetLoad {
    random: TestRandom,
    keys: u64,
    request: Vec<u8>,
}

impl SetLoad {
    /// Sends the next request. Its replies are awaited one by one, so there is always room for it.
    fn ask(&mut self, connection: &mut LoadConnection) -> Result<()> {
        let key = format!("key:{:012}", self.random.below(self.keys));
        self.request[BEFORE_KEY.len()..][..KEY_BYTES].copy_from_slice(key.as_bytes());
        connection.asked = Instant::now();
        ensure!(connection.stream.write(&self.request)? == self.request.len(), "a request was sent in parts");
        Ok(())
    }
}

fn argument(name: &str) -> Result<u64> {
    match std::env::args().skip_while(|argument| argument != name).nth(1) {
        Some(value) => Ok(value.parse()?),
        None => bail!("{name} is missing"),
    }
}

fn main() -> Result<()> {
    let address = SocketAddr::from(([127, 0, 0, 1], u16::try_from(argument("--port")?)?));
    let (count, requests) = (argument("--connections")?, argument("--requests")?);
    let request = [BEFORE_KEY, &[b'0'; KEY_BYTES], VALUE].concat();
    let mut load = SetLoad { random: TestRandom::new(1), keys: argument("--keys")?, request };
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(1024));
    let mut connections = Vec::new();
    for number in 0..count {
        let stream = std::net::TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        let mut stream = TcpStream::from_std(stream);
        poll.registry().register(&mut stream, Token(usize::try_from(number)?), Interest::READABLE)?;
        connections.push(LoadConnection { stream, asked: Instant::now() });
    }
    let begin = Instant::now();
    for connection in &mut connections {
        load.ask(connection)?;
    }
    let mut waited_us = Vec::new();
    while (waited_us.len() as u64) < requests {
        poll.poll(&mut events, None)?;
        for event in &events {
            let connection = &mut connections[event.token().0];
            let mut reply = [0; 256];
            match connection.stream.read(&mut reply) {
                Ok(length) => ensure!(&reply[..length] == REPLY, "{}", String::from_utf8_lossy(&reply[..length])),
                Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error.into()),
            }
            waited_us.push(u32::try_from(connection.asked.elapsed().as_micros())?);
            load.ask(connection)?;
        }
    }
    let rate = waited_us.len() as f64 / begin.elapsed().as_secs_f64();
    waited_us.sort_unstable();
    let slowest = |part: usize| f64::from(waited_us[waited_us.len() - 1 - waited_us.len() / part]) / 1000.0;
    let (p50, p99, p999) = (slowest(2), slowest(100), slowest(1000));
    println!("{{\"rps\": {rate:.0}, \"p50\": {p50:.3}, \"p99\": {p99:.3}, \"p999\": {p999:.3}}}");
    Ok(())
}
