//! Placement: the slot and shard of a key, and the shards that a request needs.

use simurgh_protocol::command::{Command, CommandSpec, CommandTraits, KeyRange, ShardNeed, each_key, has_unsure_keys};
use simurgh_protocol::{Args, ShardSet};
use simurgh_storage::{Key, Layout, scan};

/// Where one key lives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyPlace {
    /// The keyed hash, which the handler uses again.
    pub hash: u64,
    /// From 0 to 16383. A shard owns a contiguous range of slots.
    pub slot: u16,
    shard: u16,
}

impl KeyPlace {
    #[inline(always)]
    pub fn of(key: &Key<'_>, layout: &Layout) -> Self {
        Self { hash: key.hash, slot: key.slot() as u16, shard: layout.shard_of(key) as u16 }
    }

    /// The shard that owns the slot.
    #[inline]
    pub fn shard(self) -> usize {
        usize::from(self.shard)
    }
}

/// Where a request runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// Its only key is argument 1.
    Key(KeyPlace),
    /// It has no key, several, or one at another position.
    Shards(ShardSet),
}

impl Placement {
    /// Of a request that needs no shard.
    pub const NOWHERE: Self = Self::Shards(ShardSet::EMPTY);

    /// The shards to hold.
    #[inline]
    pub fn shards(&self) -> ShardSet {
        match self {
            Self::Key(key) => ShardSet::one(key.shard()),
            Self::Shards(set) => *set,
        }
    }

    /// Whether `held` has all shards of the request.
    #[inline]
    pub fn is_within(&self, held: &ShardSet) -> bool {
        match self {
            Self::Key(key) => held.has(key.shard()),
            Self::Shards(set) => held.covers(*set),
        }
    }

    /// The hash of argument 1, if that is the only key.
    #[inline]
    pub fn first_hash(&self) -> Option<u64> {
        if let Self::Key(key) = self { Some(key.hash) } else { None }
    }
}

/// Places a command of a transaction, a script or a file.
#[inline]
pub fn place(command: Command, args: &Args<'_>, layout: &Layout) -> Placement {
    place_by_row(command.spec(), args, layout, &mut |_| {})
}

/// Places a request that runs by itself, and passes the hash of each key to `note`. A walk begins with one shard.
#[inline(always)]
pub fn place_request(command: Command, args: &Args<'_>, layout: &Layout, note: &mut impl FnMut(u64)) -> Placement {
    if command.has(CommandTraits::WALKS_KEYSPACE)
        && let Some(slot) = args.get(1).and_then(scan::first_slot)
    {
        return Placement::Shards(ShardSet::one(layout.shard_of_slot(slot)));
    }
    if command.has(CommandTraits::TAKES_CENSUS) {
        return Placement::NOWHERE;
    }
    place_by_row(command.spec(), args, layout, note)
}

#[inline(always)]
fn place_by_row(spec: &CommandSpec, args: &Args<'_>, layout: &Layout, note: &mut impl FnMut(u64)) -> Placement {
    if spec.shards == ShardNeed::Keys
        && spec.takes_one_key()
        && let Some(key) = args.get(1)
    {
        return Placement::Key(place_key(key, layout, note));
    }
    Placement::Shards(match spec.shards {
        ShardNeed::None => ShardSet::EMPTY,
        ShardNeed::Keys if !spec.has_key_range() => shards_of_specs(spec, args, layout, note),
        ShardNeed::Keys if spec.key_range.first != 0 => shards_of_range(spec.key_range, args, layout, note),
        ShardNeed::Keys | ShardNeed::All => ShardSet::below(layout.shards),
    })
}

/// Hashes a key, and passes the hash to `note`.
#[inline(always)]
pub(crate) fn place_key(bytes: &[u8], layout: &Layout, note: &mut impl FnMut(u64)) -> KeyPlace {
    let key = layout.hasher.key(bytes);
    note(key.hash);
    KeyPlace::of(&key, layout)
}

/// The shards of keys that are located by a count or a keyword. A repeated keyword is ambiguous, so it takes all shards.
fn shards_of_specs(spec: &CommandSpec, args: &Args<'_>, layout: &Layout, note: &mut impl FnMut(u64)) -> ShardSet {
    if has_unsure_keys(spec, args) {
        return ShardSet::below(layout.shards);
    }
    let mut shards = ShardSet::EMPTY;
    let found = each_key(spec, args, |key| shards.insert(place_key(args.at(key.index), layout, note).shard()));
    match found {
        Ok(()) if !shards.is_empty() => shards,
        // The handler gives the better error, but may read a key first.
        Ok(()) | Err(_) => ShardSet::below(layout.shards),
    }
}

/// The shards of the keys in a range.
fn shards_of_range(range: KeyRange, args: &Args<'_>, layout: &Layout, note: &mut impl FnMut(u64)) -> ShardSet {
    let first = usize::try_from(range.first).unwrap_or(1);
    let last = if range.last < 0 {
        args.len().saturating_sub(usize::from(range.last.unsigned_abs()))
    } else {
        usize::try_from(range.last).unwrap_or(0)
    };
    let step = usize::try_from(range.step).unwrap_or(1).max(1);
    let mut shards = ShardSet::EMPTY;
    for index in (first..=last).step_by(step) {
        if let Some(bytes) = args.get(index) {
            shards.insert(place_key(bytes, layout, note).shard());
        }
    }
    // A request with too few arguments has no key. It takes shard 0 and then fails the arity check.
    if shards.is_empty() { ShardSet::one(0) } else { shards }
}

#[cfg(test)]
mod tests;
