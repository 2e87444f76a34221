//! Makes a well-formed request malformed, where both servers must still answer alike.

use super::{CommandGenerator, RequestWords};

impl CommandGenerator {
    /// Too few arguments, too many, or one that belongs elsewhere.
    pub(super) fn damage(&mut self, arguments: &mut RequestWords) {
        match self.random.below(3) {
            0 => {
                arguments.pop();
                if arguments.is_empty() {
                    arguments.push(b"GET".to_vec());
                }
            }
            1 => arguments.push(self.value()),
            _ => {
                let at = self.random.below(arguments.len() as u64) as usize;
                if (1..=damageable(&arguments[0])).contains(&at) {
                    arguments[at] = self.value();
                }
            }
        }
    }
}

/// Whether mutating an argument could cause a legitimate difference or a hang. A missing count makes a command pick at
/// random, Redis truncates a large LSET index, a script may do either, and a changed timeout may never end. A sketch's
/// command, whose name has a dot, would allocate by a stray number. A vector set's arity errors name it in capitals.
pub(super) fn is_delicate(arguments: &RequestWords) -> bool {
    const NAMES: [&[u8]; 15] = [
        b"SPOP",
        b"SRANDMEMBER",
        b"ZRANDMEMBER",
        b"HRANDFIELD",
        b"LSET",
        b"WAIT",
        b"WAITAOF",
        b"CLIENT",
        b"HELLO",
        b"QUIT",
        b"COMMAND",
        b"MODULE",
        b"SHUTDOWN",
        b"AUTH",
        b"ACL",
    ];
    let name = arguments[0].as_slice();
    let begins = |start: &&[u8]| name.starts_with(start);
    NAMES.contains(&name)
        || name.contains(&b'.')
        || name.starts_with(b"V")
        || [&b"EVAL"[..], b"FCALL", b"BL", b"BRPOP", b"BZ", b"SUBS", b"PSUB", b"SSUB", b"UNSUB", b"PUNSUB", b"SUNSUB"]
            .iter()
            .any(begins)
        || arguments.iter().any(|word| word == b"BLOCK")
}

/// Up to which argument a command takes any value: a random time would let keys expire while the stream runs, and a
/// random offset would make a large string.
fn damageable(name: &[u8]) -> usize {
    match name {
        b"SET" => 2,
        b"HRANDFIELD" | b"ZRANDMEMBER" | b"SETRANGE" | b"RESTORE" | b"SETBIT" | b"BITFIELD" => 1,
        _ if name.windows(2).any(|two| two == b"EX" || two == b"XP") => 1,
        _ => usize::MAX,
    }
}
