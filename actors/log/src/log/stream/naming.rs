//! The names of commands in the stream of a primary that uses `rename-command`.
//!
//! Records have original names, which a replica of ours reads under any configuration. Redis and Valkey know only the names in
//! force. They send those to their replicas, so their replicas share their renames. The stream does the same from the moment at
//! which such a replica attaches.

use crate::log::Log;
use simurgh_protocol::command::{CommandFlags, Lookup, Renames, lookup};
use simurgh_protocol::number::parse_i64;

/// Commands that enter the stream although they lack the flag `write`.
const OTHERS_SENT: [&str; 4] = ["function", "pfcount", "publish", "spublish"];

/// The renamed commands that can enter the stream.
#[derive(Debug)]
pub(crate) struct StreamNaming {
    names: Vec<(&'static str, Vec<u8>)>,
    /// A replica has attached that needs the new names.
    pub is_in_use: bool,
    /// The offset after the last record that has an original name instead.
    pub original_up_to: u64,
}

impl StreamNaming {
    /// `None` if no such command is renamed.
    pub fn of(renames: &Renames) -> Option<Box<Self>> {
        let writes = |name: &str| matches!(lookup(name.as_bytes(), None), Lookup::Found(command) if command.spec().flags.contains(CommandFlags::WRITE));
        let names: Vec<_> = renames
            .pairs()
            .filter(|(original, name)| !name.is_empty() && (writes(original) || OTHERS_SENT.contains(original)))
            .map(|(original, name)| (original, name.to_vec()))
            .collect();
        (!names.is_empty()).then(|| Box::new(Self { names, is_in_use: false, original_up_to: 0 }))
    }

    pub fn new_name(&self, original: &[u8]) -> Option<&[u8]> {
        self.names.iter().find(|(name, _)| name.as_bytes().eq_ignore_ascii_case(original)).map(|(_, new)| &new[..])
    }

    /// Whole `records` with the new names. `None` if they have no renamed command.
    pub fn apply(&self, records: &[u8]) -> Option<Vec<u8>> {
        let (mut renamed, mut copied, mut at) = (Vec::new(), 0, 0);
        while at < records.len() {
            for index in 0..read_length(records, &mut at)? {
                let start = at;
                let length = read_length(records, &mut at)?;
                let word = records.get(at..at + length)?;
                at += length + 2;
                if index == 0
                    && let Some(name) = self.new_name(word)
                {
                    renamed.extend_from_slice(&records[copied..start]);
                    renamed.extend([format!("${}\r\n", name.len()).as_bytes(), name, b"\r\n"].concat());
                    copied = at;
                }
            }
        }
        (copied > 0).then(|| [&renamed[..], &records[copied..]].concat())
    }
}

/// Reads the line `*n` or `$n` at `at`, and moves past it.
fn read_length(records: &[u8], at: &mut usize) -> Option<usize> {
    let digits = records.get(*at + 1..)?.split(|&byte| byte == b'\r').next()?;
    *at += digits.len() + 3;
    parse_i64(digits)?.try_into().ok()
}

impl Log {
    /// A Redis or Valkey replica attaches.
    pub(super) fn use_new_names(&self) {
        if let Some(naming) = &mut self.state().naming {
            naming.is_in_use = true;
        }
    }
}
