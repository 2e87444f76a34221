//! Finds out which server has written a log or a stream, so that its JSON commands run by its rules.

use simurgh_protocol::Args;
use simurgh_protocol::resp::Range;
use simurgh_search::INDEXES_AUX;
use simurgh_storage::json::Author;
use simurgh_storage::rdb::read::RdbItem;

/// The last version of index definitions that Redis Stack has written.
const STACK_INDEXES_VERSION: u16 = 23;

/// What a snapshot says about the author of the commands that follow it.
#[derive(Clone, Copy, Debug, Default)]
pub struct SnapshotAuthor(Option<Author>);

impl SnapshotAuthor {
    /// Later items say more than earlier ones.
    pub fn note(&mut self, item: &RdbItem<'_>) {
        if let RdbItem::Aux { name, value } = item {
            self.0 = match (&**name, &**value) {
                (b"valkey-ver", _) => Some(Author::Valkey),
                (b"redis-ver", [b'1'..=b'7', b'.', ..]) => self.0.or(Some(Author::RedisStack)),
                (b"redis-ver", _) => self.0.or(Some(Author::Redis8)),
                _ if name.starts_with(b"simurgh-") => Some(Author::Simurgh),
                _ => self.0,
            };
        }
        // A later server can load the modules of Redis Stack, which leave this in every file.
        if matches!(item, RdbItem::ModuleAux(data) if data.is_of((INDEXES_AUX.0, 0..=STACK_INDEXES_VERSION))) {
            self.0 = Some(Author::RedisStack);
        }
    }

    /// The log is one file, as before Redis 7.
    pub(crate) fn note_single_file(&mut self) {
        self.0.get_or_insert(Author::RedisStack);
    }

    pub fn get(self) -> Author {
        self.0.unwrap_or(Author::SomeRedis)
    }

    /// A copy of a command with its name marked, in the parts that make an [`Args`].
    pub(crate) fn mark(self, args: &Args<'_>) -> (Vec<u8>, Vec<Range>) {
        let mut bytes = Vec::new();
        let mut ranges = Vec::new();
        for word in args.from(0) {
            ranges.push(Range { start: bytes.len() as u32, length: word.len() as u32 });
            bytes.extend_from_slice(word);
        }
        self.get().mark(&mut bytes[..args.at(0).len()]);
        (bytes, ranges)
    }
}
