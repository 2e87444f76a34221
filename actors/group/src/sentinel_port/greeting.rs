//! The subcommands of CLIENT that libraries send on every connection, also to a Sentinel.

use simurgh_protocol::Reply;

/// What a connection of the Sentinel port can ask about itself.
pub(super) struct Greeting {
    pub id: usize,
    name: Vec<u8>,
}

impl Greeting {
    pub fn new(id: usize) -> Self {
        Self { id, name: Vec::new() }
    }

    pub fn set_name(&mut self, name: &[u8]) -> Result<(), &'static str> {
        if !name.iter().all(u8::is_ascii_graphic) {
            return Err("ERR Client names cannot contain spaces, newlines or special characters.");
        }
        self.name = name.to_vec();
        Ok(())
    }

    /// Answers `CLIENT subcommand words...`.
    pub fn answer(&mut self, subcommand: &[u8], words: &[Vec<u8>], reply: &mut Reply) -> Result<(), &'static str> {
        match (subcommand.to_ascii_lowercase().as_slice(), words) {
            (b"id", []) => reply.count(self.id),
            (b"getname", []) if self.name.is_empty() => reply.null(),
            (b"getname", []) => reply.bulk(&self.name),
            (b"setname", [name]) => self.set_name(name).map(|()| reply.ok())?,
            (b"setinfo" | b"capa", [_, ..]) => reply.ok(),
            // The port has no keys to track or touch, and evicts no client.
            (b"tracking", [switch, ..]) | (b"no-evict" | b"no-touch", [switch]) => {
                if !switch.eq_ignore_ascii_case(b"on") && !switch.eq_ignore_ascii_case(b"off") {
                    return Err("ERR syntax error");
                }
                reply.ok();
            }
            _ => return Err("ERR unknown subcommand or wrong number of arguments for 'client'"),
        }
        Ok(())
    }
}
