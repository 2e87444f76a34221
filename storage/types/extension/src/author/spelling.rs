//! The stored form of an [`Author`]: the letter case of a command's name, such as `jsoN.DEL`.
//!
//! So the author stays with its command in our log, a journal or a migration, no offset of a stream moves, and every other server
//! still reads the command. A client's own spelling never counts: the node removes a mark from the name before the command runs.

use super::Author;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Categories, Command};

/// Stored logs have these spellings, so they never change.
const MARKS: [(Author, &[u8; 5]); 5] = [
    (Author::RedisStack, b"jsoN."),
    (Author::EarlyRedis8, b"JsOn."),
    (Author::Redis8, b"JsoN."),
    (Author::SomeRedis, b"JSoN."),
    (Author::Valkey, b"jSOn."),
];

impl Author {
    /// The author that the name of a recorded command stores.
    ///
    /// The mark of a Bloom filter is like `Bf.rESERVE`. That of a time series is like `tS.aDD` for Redis Stack, and like `Ts.aDD`
    /// for any other Redis. No client spells a name so by habit.
    #[must_use]
    #[inline]
    pub fn of_record(name: &[u8]) -> Self {
        match name {
            [b't', b'S', b'.', b'a'..=b'z', b'A'..=b'Z', ..] => Self::RedisStack,
            [b'T', b's', b'.', b'a'..=b'z', b'A'..=b'Z', ..] | [b'B', b'f', b'.', b'a'..=b'z', b'A'..=b'Z', ..] => {
                Self::SomeRedis
            }
            _ => MARKS.iter().find(|(_, mark)| name.starts_with(*mark)).map_or(Self::Simurgh, |(author, _)| *author),
        }
    }

    /// Whether a name has any author's mark.
    #[must_use]
    pub fn is_marked(name: &[u8]) -> bool {
        Self::of_record(name).is_foreign()
    }

    /// Whether the name in this request for `command` has any author's mark.
    #[must_use]
    #[inline]
    pub fn marks(command: Command, args: &Args<'_>) -> bool {
        Self::matters_to(command.spec().categories) && Self::is_marked(args.at(0))
    }

    /// Whether commands of these categories may need a mark.
    #[must_use]
    #[inline]
    pub fn matters_to(categories: Categories) -> bool {
        categories.intersects(Categories::JSON | Categories::BLOOM | Categories::TIMESERIES)
    }

    /// Spells the name of a JSON, Bloom or series command so that it runs by this author's rules. Any other name stays as it is.
    pub fn mark(self, name: &mut [u8]) {
        if let Some((_, mark)) = MARKS.iter().find(|(author, _)| *author == self)
            && let Some(front) = name.first_chunk_mut::<5>()
            && front.eq_ignore_ascii_case(*mark)
        {
            *front = **mark;
        } else if self.may_be_redis_8()
            && let Some(front) = name.first_chunk_mut::<5>()
            && front[..3].eq_ignore_ascii_case(b"BF.")
        {
            *front = [b'B', b'f', b'.', front[3].to_ascii_lowercase(), front[4].to_ascii_uppercase()];
        } else if self.is_foreign()
            && let Some(front) = name.first_chunk_mut::<5>()
            && front[..3].eq_ignore_ascii_case(b"TS.")
        {
            let [first, second] = if self == Self::RedisStack { *b"tS" } else { *b"Ts" };
            *front = [first, second, b'.', front[3].to_ascii_lowercase(), front[4].to_ascii_uppercase()];
        }
    }

    /// Joins commands in RESP, each with its name marked.
    pub fn mark_all<'a>(self, commands: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
        let mut bytes = Vec::new();
        for command in commands {
            let start = bytes.len();
            bytes.extend_from_slice(command);
            self.mark_record(&mut bytes[start..]);
        }
        bytes
    }

    /// Marks the command in RESP at the front of these bytes.
    pub fn mark_record(self, bytes: &mut [u8]) {
        if let Some(name) = bytes.split_mut(|byte| *byte == b'\n').nth(2) {
            self.mark(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Author::{self, EarlyRedis8, Redis8, RedisStack, Simurgh, SomeRedis, Valkey};

    fn stored(author: Author, name: &str) -> (String, Author) {
        let mut name = name.as_bytes().to_vec();
        author.mark(&mut name);
        let read = Author::of_record(&name);
        (String::from_utf8(name).unwrap(), read)
    }

    #[test]
    fn a_record_keeps_as_much_of_its_author_as_its_family_needs() {
        for (author, name, spelled, read) in [
            (Simurgh, "JSON.DEL", "JSON.DEL", Simurgh),
            (RedisStack, "JSON.DEL", "jsoN.DEL", RedisStack),
            (EarlyRedis8, "json.del", "JsOn.del", EarlyRedis8),
            (Redis8, "JSON.DEL", "JsoN.DEL", Redis8),
            (SomeRedis, "JSON.DEL", "JSoN.DEL", SomeRedis),
            (Valkey, "JSON.DEL", "jSOn.DEL", Valkey),
            (Redis8, "BF.RESERVE", "Bf.rESERVE", SomeRedis),
            (RedisStack, "BF.RESERVE", "BF.RESERVE", Simurgh),
            (RedisStack, "TS.ADD", "tS.aDD", RedisStack),
            (Redis8, "TS.ADD", "Ts.aDD", SomeRedis),
            (Simurgh, "Ts.Add", "Ts.Add", Simurgh),
            (Redis8, "SETEX", "SETEX", Simurgh),
        ] {
            assert_eq!(stored(author, name), (spelled.to_owned(), read), "{author:?} {name}");
        }
    }
}
