//! The clients that MONITOR shows every command, and the format of their lines.

use crate::registry::shared::ClientShared;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_protocol::Args;
use simurgh_protocol::command::Command;
use simurgh_protocol::quoted::quote;
use simurgh_store::stats::redaction;
use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// The monitors of a node.
#[derive(Debug, Default)]
pub struct Monitors {
    clients: Lock<Vec<Arc<ClientShared>>>,
    /// Read for every batch, without the lock.
    has_any: AtomicBool,
}

impl Monitors {
    /// All monitors, locked.
    pub fn all(&self) -> LockGuard<'_, Vec<Arc<ClientShared>>> {
        self.clients.lock()
    }

    /// Whether there is a monitor.
    #[inline]
    pub fn has_any(&self) -> bool {
        self.has_any.load(Relaxed)
    }

    /// Makes `client` a monitor.
    pub fn add(&self, client: &Arc<ClientShared>) {
        let mut all = self.all();
        client.is_monitor.store(true, Relaxed);
        all.push(client.clone());
        self.has_any.store(true, Relaxed);
    }

    /// Removes `client`, if it is a monitor.
    pub fn remove(&self, client: &ClientShared) {
        if client.is_monitor.swap(false, Relaxed) {
            let mut all = self.all();
            all.retain(|monitor| monitor.id != client.id);
            self.has_any.store(!all.is_empty(), Relaxed);
        }
    }
}

/// `+1339518083.107412 [0 127.0.0.1:60866] "keys" "*"`.
pub(crate) fn monitor_line(now_us: i64, database: usize, address: &str, command: Command, args: &Args<'_>) -> Vec<u8> {
    let mut line = Vec::with_capacity(64);
    let (seconds, micros) = (now_us / 1_000_000, now_us % 1_000_000);
    // Writing into memory does not fail.
    let _ = write!(line, "+{seconds}.{micros:06} [{database} {}]", MonitoredAddress(address));
    for index in 0..args.len() {
        line.push(b' ');
        line.extend(quote(redaction::shown(command, args, index)));
    }
    line.extend(b"\r\n");
    line
}

/// Where a command came from; for Unix sockets Redis writes `unix:` and the path.
struct MonitoredAddress<'a>(&'a str);

impl std::fmt::Display for MonitoredAddress<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0.strip_suffix(":0") {
            Some(path) => write!(formatter, "unix:{path}"),
            None => formatter.write_str(self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::command::{Lookup, lookup};
    use simurgh_protocol::resp::Range;

    fn shown(words: &[&[u8]]) -> String {
        let (mut buffer, mut ranges) = (Vec::new(), Vec::new());
        for word in words {
            ranges.push(Range { start: buffer.len() as u32, length: word.len() as u32 });
            buffer.extend_from_slice(word);
        }
        let args = Args::new(&buffer, &ranges);
        let Lookup::Found(command) = lookup(args.at(0), args.get(1)) else { panic!("{words:?} is no command") };
        let line = monitor_line(1_339_518_083_007_412, 3, "127.0.0.1:60866", command, &args);
        String::from_utf8(line).expect("text")
    }

    #[test]
    fn lines_are_as_redis_writes_them() {
        assert_eq!(
            shown(&[b"get", b"a\"b\\c\r\n\t\x07\x08\x00\x7f\xff '"]),
            "+1339518083.007412 [3 127.0.0.1:60866] \"get\" \"a\\\"b\\\\c\\r\\n\\t\\a\\b\\x00\\x7f\\xff '\"\r\n"
        );
    }

    #[test]
    fn secrets_are_not_shown() {
        assert!(shown(&[b"AUTH", b"x"]).ends_with("\"AUTH\" \"(redacted)\"\r\n"));
        assert!(shown(&[b"AUTH", b"u", b"x"]).ends_with("\"AUTH\" \"(redacted)\" \"(redacted)\"\r\n"));
        assert!(
            shown(&[b"HELLO", b"3", b"auth", b"u", b"x", b"SETNAME", b"n"])
                .ends_with("\"HELLO\" \"3\" \"auth\" \"(redacted)\" \"(redacted)\" \"SETNAME\" \"n\"\r\n")
        );
    }

    #[test]
    fn unix_sockets_are_called_so() {
        assert_eq!(MonitoredAddress("/run/simurgh.sock:0").to_string(), "unix:/run/simurgh.sock");
    }
}
