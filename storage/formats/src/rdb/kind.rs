//! The names of RDB type bytes, for error messages.

/// The readable name of a type byte, or `None` if no server writes it.
pub fn type_name(byte: u8) -> Option<&'static str> {
    Some(match byte {
        0 => "string",
        1 | 10 | 14 | 18 => "list",
        2 | 11 | 20 => "set",
        3 | 5 | 12 | 17 => "sorted set",
        4 | 9 | 13 | 16 => "hash",
        6 | 7 => "module value",
        15 | 19 | 21 | 26 | 27 => "stream",
        22..=25 => "hash with expiring fields",
        28 => "array",
        _ => return None,
    })
}
