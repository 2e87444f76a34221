//! Finds out which server has written a log or a stream, so that its JSON commands run by its rules.

use simurgh_protocol::Args;
use simurgh_protocol::resp::Range;
use simurgh_search::INDEXES_AUX;
use simurgh_storage::Author;
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::rdb::read::RdbItem;

/// The last version of index definitions that Redis Stack has written.
const STACK_INDEXES_VERSION: u16 = 23;

/// What a snapshot says about the author of the commands that follow it.
#[derive(Clone, Copy, Debug, Default)]
pub struct SnapshotAuthor {
    author: Option<Author>,
    keeps_own_rules: bool,
    /// An unknown server has continued a file of ours.
    is_after_own: bool,
    /// Whether a command has been given the author's rules.
    pub(crate) has_marked: bool,
}

impl SnapshotAuthor {
    /// Later items say more than earlier ones.
    pub fn note(&mut self, item: &RdbItem<'_>) {
        if let RdbItem::Aux { name, value } = item {
            self.author = match (&**name, &**value) {
                (b"valkey-ver", _) => Some(Author::Valkey),
                (b"redis-ver", [b'1'..=b'7', b'.', ..]) => self.author.or(Some(Author::RedisStack)),
                (b"redis-ver", [b'8', b'.', b'0', b'.', ..] | b"8.2.0") => self.author.or(Some(Author::EarlyRedis8)),
                (b"redis-ver", _) => self.author.or(Some(Author::Redis8)),
                _ if name.starts_with(b"simurgh-") => Some(Author::Simurgh),
                _ => self.author,
            };
        }
        // A later server can load the modules of Redis Stack, which leave this in every file.
        if matches!(item, RdbItem::ModuleAux(data) if data.is_of((INDEXES_AUX.0, 0..=STACK_INDEXES_VERSION))) {
            self.author = Some(Author::RedisStack);
        }
    }

    /// The log is one file, as before Redis 7.
    pub(crate) fn note_single_file(&mut self) {
        self.author.get_or_insert(Author::RedisStack);
    }

    /// Releases up to 0.4 replay every log by our rules. If one of them has continued the log, its writes build on that result.
    pub(crate) fn note_manifest(&mut self, manifest: &Manifest) {
        self.keeps_own_rules = manifest.lineage.is_some() && !manifest.has_foreign_rules;
    }

    pub(crate) fn note_appended(&mut self) {
        self.is_after_own = true;
    }

    pub fn get(self) -> Author {
        if self.keeps_own_rules { Author::Simurgh } else { self.author.unwrap_or(Author::SomeRedis) }
    }

    /// A copy of a command with its name marked, in the parts that make an [`Args`].
    pub(crate) fn mark(&mut self, args: &Args<'_>) -> (Vec<u8>, Vec<Range>) {
        self.has_marked |= !self.keeps_own_rules;
        // A snapshot of ours says nothing about the server that has gone on from it.
        let is_unknown = self.is_after_own || (self.get() == Author::Simurgh && !self.keeps_own_rules);
        let author = if is_unknown { Author::SomeRedis } else { self.get() };
        let mut bytes = Vec::new();
        let mut ranges = Vec::new();
        for word in args.from(0) {
            ranges.push(Range { start: bytes.len() as u32, length: word.len() as u32 });
            bytes.extend_from_slice(word);
        }
        author.mark(&mut bytes[..args.at(0).len()]);
        (bytes, ranges)
    }
}
