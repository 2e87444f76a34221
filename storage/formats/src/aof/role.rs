//! Records that structure an append-only file (MULTI, EXEC, SELECT), as opposed to commands that change data.

use simurgh_protocol::resp::Args;

/// A record's structural role.
pub(super) enum RecordRole {
    Multi,
    Exec,
    Select(Option<u32>),
    Command,
}

impl RecordRole {
    pub(super) fn of(arguments: &Args<'_>) -> Self {
        let name = arguments.get(0).unwrap_or_default();
        match arguments.len() {
            1 if name.eq_ignore_ascii_case(b"MULTI") => Self::Multi,
            1 if name.eq_ignore_ascii_case(b"EXEC") => Self::Exec,
            2 if name.eq_ignore_ascii_case(b"SELECT") => {
                let number = arguments.get(1).filter(|word| word.iter().all(u8::is_ascii_digit));
                Self::Select(number.and_then(|word| std::str::from_utf8(word).ok()?.parse().ok()))
            }
            _ => Self::Command,
        }
    }
}
