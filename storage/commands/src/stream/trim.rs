//! Trimming by XADD and XTRIM: its options, and the removal of the oldest entries.

use super::idempotent::IdempotentOption;
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::stream::Stream;
use simurgh_values::stream::entries::Entries;
use simurgh_values::stream::id::{NewId, StreamId};
use simurgh_values::stream::node::NodeEntries;
use std::ops::{Range, RangeInclusive};

/// How groups' references to removed entries are handled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum References {
    /// `KEEPREF`: it stays.
    #[default]
    Keep,
    /// `DELREF`: it goes too.
    Delete,
    /// `ACKED`: only entries are removed of which no group holds or awaits anything.
    Spare,
}

impl References {
    /// The option of this name.
    pub(super) fn named(args: &Args<'_>, index: usize) -> Option<Self> {
        [Self::Keep, Self::Delete, Self::Spare].into_iter().find(|option| args.is(index, option.name()))
    }

    /// The option's name.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Keep => "KEEPREF",
            Self::Delete => "DELREF",
            Self::Spare => "ACKED",
        }
    }
}

/// The threshold of a trim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrimBound {
    /// `MAXLEN`: until it has no more entries than that.
    Length(u64),
    /// `MINID`: until it has none before that.
    Id(StreamId),
}

/// A trimming that was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trim {
    /// The threshold.
    pub bound: TrimBound,
    /// `~`: only nodes are removed, whole.
    pub is_approximate: bool,
    /// `LIMIT`: no more entries than this are removed; 0 means any number.
    pub limit: u64,
    /// How groups' references are handled.
    pub references: References,
    /// In a replay, the result must not depend on node boundaries.
    pub is_replayed: bool,
}

/// The options of XADD and XTRIM.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TrimOptions {
    pub bound: Option<TrimBound>,
    pub is_approximate: bool,
    limit: Option<u64>,
    pub references: Option<References>,
    /// `NOMKSTREAM`.
    pub only_existing: bool,
    /// `IDMP` or `IDMPAUTO`.
    pub(super) idempotent: Option<IdempotentOption>,
    /// XADD's id.
    pub id: Option<NewId>,
    /// The first argument behind all that.
    pub end: usize,
}

/// Which of the two commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TrimCommand {
    Xadd,
    /// XADD from a primary or a file, where `IDMP` comes with the id that the entry got.
    RepeatedXadd,
    Xtrim,
}

impl TrimOptions {
    /// Reads the options; XADD's end with its id.
    pub(crate) fn read(args: &Args<'_>, command: TrimCommand) -> Result<Self, CommandError> {
        let mut options = Self { end: 2, ..Self::default() };
        while options.end < args.len() && options.id.is_none() {
            options.read_one(args, command)?;
        }
        let has_own_id = options.id.is_some_and(|id| id != NewId::Auto);
        if options.idempotent.is_some() && has_own_id && command == TrimCommand::Xadd {
            return Err(CommandError::Text("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"));
        }
        if options.bound.is_none() {
            if options.limit.is_some_and(|limit| limit > 0) {
                let text = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy";
                return Err(CommandError::Text(text));
            }
            if command == TrimCommand::Xtrim {
                return Err(CommandError::Text("ERR syntax error, XTRIM must be called with a trimming strategy"));
            }
        }
        Ok(options)
    }

    fn read_one(&mut self, args: &Args<'_>, command: TrimCommand) -> Result<(), CommandError> {
        let (at, has_more) = (self.end, self.end + 1 < args.len());
        let is_xadd = command != TrimCommand::Xtrim;
        if is_xadd && args.at(at) == b"*" {
            self.id = Some(NewId::Auto);
        } else if is_xadd && let Some(option) = IdempotentOption::at(args, at) {
            if self.idempotent.replace(option).is_some() {
                return Err(CommandError::Text("ERR syntax error, IDMP/IDMPAUTO specified multiple times"));
            }
            option.check(args)?;
            self.end = option.last();
        } else if has_more && (args.is(at, "MAXLEN") || args.is(at, "MINID")) {
            self.read_bound(args)?;
        } else if has_more && args.is(at, "LIMIT") {
            let limit = parse_i64(args.at(at + 1)).ok_or(CommandError::NotAnInteger)?;
            let negative = CommandError::Text("ERR The LIMIT argument must be >= 0.");
            self.limit = Some(u64::try_from(limit).map_err(|_| negative)?);
            self.end += 1;
        } else if is_xadd && args.is(at, "NOMKSTREAM") {
            self.only_existing = true;
        } else if self.references.is_none()
            && let Some(references) = References::named(args, at)
        {
            self.references = Some(references);
        } else if is_xadd {
            self.id = Some(NewId::parse(args.at(at))?);
        } else {
            return Err(CommandError::Syntax);
        }
        self.end += 1;
        Ok(())
    }

    /// Reads `MAXLEN` or `MINID`, up to the threshold.
    fn read_bound(&mut self, args: &Args<'_>) -> Result<(), CommandError> {
        if self.bound.is_some() {
            let text = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible";
            return Err(CommandError::Text(text));
        }
        let is_length = args.is(self.end, "MAXLEN");
        self.end += 1;
        self.is_approximate = false;
        if self.end + 1 < args.len() && (args.is(self.end, "~") || args.is(self.end, "=")) {
            self.is_approximate = args.is(self.end, "~");
            self.end += 1;
        }
        let threshold = args.at(self.end);
        self.bound = Some(if is_length {
            let length = parse_i64(threshold).ok_or(CommandError::NotAnInteger)?;
            let negative = CommandError::Text("ERR The MAXLEN argument must be >= 0.");
            TrimBound::Length(u64::try_from(length).map_err(|_| negative)?)
        } else {
            TrimBound::Id(StreamId::parse(threshold, 0)?)
        });
        Ok(())
    }

    /// The trimming that the options ask for.
    pub(crate) fn trim(&self, cx: &Context<'_>) -> Result<Option<Trim>, CommandError> {
        self.trim_with(cx.is_repeating(), cx.settings.packing.stream_node_entries)
    }

    /// The same without a context. `node_entries` is `stream-node-max-entries`.
    pub(crate) fn trim_with(&self, is_replayed: bool, node_entries: u64) -> Result<Option<Trim>, CommandError> {
        let limit = if is_replayed {
            // A replayed trim was within its limit when it first ran.
            0
        } else if self.is_approximate {
            self.limit.unwrap_or_else(|| default_limit(node_entries))
        } else if self.limit.is_some() {
            return Err(CommandError::Text("ERR syntax error, LIMIT cannot be used without the special ~ option"));
        } else {
            0
        };
        let references = self.references.unwrap_or_default();
        let is_approximate = self.is_approximate;
        Ok(self.bound.map(|bound| Trim { bound, is_approximate, limit, references, is_replayed }))
    }

    /// Whether a replay as it was sent could come to another result.
    pub(super) fn depends_on_nodes(&self) -> bool {
        let is_spared = self.references == Some(References::Spare) && matches!(self.bound, Some(TrimBound::Length(_)));
        self.is_approximate || self.limit.is_some() || is_spared
    }
}

impl Trim {
    fn exceeds_limit(&self, removed: u64) -> bool {
        self.limit > 0 && removed > self.limit
    }
}

/// The limit of an approximate trimming without `LIMIT`: a hundred full nodes.
fn default_limit(node_entries: u64) -> u64 {
    match node_entries.saturating_mul(100) {
        0 => 10_000,
        limit => limit.min(1_000_000),
    }
}

/// Words that trim a stream as `trim` did, to what `entries` are now, wherever nodes begin and end.
pub(super) fn exact_words(entries: &Entries, trim: &Trim) -> Vec<Vec<u8>> {
    let bound = match trim.bound {
        TrimBound::Length(_) => TrimBound::Length(entries.len()),
        // Entries that were spared may stand before those that went.
        TrimBound::Id(_) if trim.is_approximate && trim.references == References::Spare => {
            TrimBound::Length(entries.len())
        }
        TrimBound::Id(_) if trim.is_approximate && entries.is_empty() => TrimBound::Id(StreamId::MAX),
        TrimBound::Id(_) if trim.is_approximate => TrimBound::Id(entries.first_id()),
        TrimBound::Id(_) => trim.bound,
    };
    let (name, threshold) = match bound {
        TrimBound::Length(length) => (&b"MAXLEN"[..], length.to_string().into_bytes()),
        TrimBound::Id(id) => (&b"MINID"[..], id.to_text()),
    };
    let mut words = vec![name.to_vec(), b"=".to_vec(), threshold];
    if trim.references != References::Keep {
        words.insert(0, trim.references.name().into());
    }
    words
}

/// Records an XTRIM with the words of [`exact_words`].
pub(super) fn log_trim(cx: &mut Context<'_>, key: &Key<'_>, exact: &[Vec<u8>]) {
    let mut words: Vec<&[u8]> = vec![b"XTRIM", key.bytes];
    exact.iter().for_each(|word| words.push(word));
    cx.log_instead(&words);
}

/// Trims. How many entries were removed.
pub fn trim_stream(stream: &mut Stream, trim: &Trim) -> u64 {
    // With references, entries must be looked at one by one. So `~` is exact there, but for its limit.
    if trim.references == References::Keep { trim_nodes(stream, trim) } else { trim_entries(stream, trim) }
}

/// For pages: a rank in the first node of which a trim may keep entries. It is found without reading a node.
pub(crate) fn first_kept_rank(entries: &Entries, trim: &Trim) -> Option<usize> {
    entries.pages()?;
    let rank = match trim.bound {
        TrimBound::Length(_) => excess(entries, trim.bound),
        TrimBound::Id(id) => entries.ranks_of_node(id)?.start as u64,
    };
    usize::try_from(if trim.limit > 0 { rank.min(trim.limit) } else { rank }).ok()
}

/// Removes nodes while all their entries go; then, if it is to be exact, entries of the next one.
fn trim_nodes(stream: &mut Stream, trim: &Trim) -> u64 {
    let entries = &mut stream.entries;
    let unread =
        first_kept_rank(entries, trim).and_then(|rank| entries.ranks_of_node_at(rank)).map_or(0, |ranks| ranks.start);
    entries.remove_nodes(0..unread);
    let mut removed = unread as u64;
    while let Some((valid, last_ever)) = entries.first_node() {
        if trim.exceeds_limit(removed + valid) {
            return removed;
        }
        let goes = match trim.bound {
            TrimBound::Length(length) => entries.len().checked_sub(valid).is_some_and(|left| left >= length),
            TrimBound::Id(id) => last_ever < id,
        };
        let is_done = match trim.bound {
            TrimBound::Length(length) => entries.len() <= length,
            TrimBound::Id(_) => false,
        };
        if is_done || !goes {
            break;
        }
        removed += entries.remove_first_node();
    }
    if !trim.is_approximate {
        let mut surplus = excess(entries, trim.bound);
        removed += entries.remove_from_first_node(|id| is_surplus(trim.bound, &mut surplus, id));
    }
    removed
}

/// Removes entries with what groups hold of them, or only those that no group refers to.
fn trim_entries(stream: &mut Stream, trim: &Trim) -> u64 {
    let surplus = Surplus::find(stream, trim);
    if trim.references == References::Delete {
        stream.groups.forget(&surplus.ids);
    }
    surplus.unread.iter().rev().for_each(|ranks| stream.entries.remove_nodes(ranks.clone()));
    stream.entries.remove_all(&surplus.ids);
    surplus.count
}

/// The entries that a trim with `DELREF` or `ACKED` removes.
#[derive(Default)]
pub(crate) struct Surplus {
    ids: Vec<StreamId>,
    /// For pages: the ascending ranks of further nodes. No group refers to their entries, so they go whole, and unread.
    unread: Vec<Range<usize>>,
    count: u64,
    /// The rank behind the nodes that lose entries.
    pub end: usize,
}

impl Surplus {
    /// Goes from the front on until the bound is met.
    pub fn find(stream: &Stream, trim: &Trim) -> Self {
        let (entries, spares) = (&stream.entries, trim.references == References::Spare);
        let last = if spares { stream.groups.delivered_up_to() } else { StreamId::MAX };
        let (mut found, mut nodes) = (Self::default(), entries.nodes_between(StreamId::MIN, last));
        let mut left = excess(entries, trim.bound);
        while let Some((master, node)) = nodes.next() {
            let valid = node.valid();
            let (is_met, is_last) = match trim.bound {
                // Redis looks no further than the node that would be the last to lose entries if no group referred to any.
                TrimBound::Length(_) => (left == 0, !trim.is_replayed && left < valid),
                TrimBound::Id(least) => (master >= least, false),
            };
            if is_met || trim.exceeds_limit(found.count + valid) {
                break;
            }
            let mut ids: Vec<_> = NodeEntries::new(master, node).map(|entry| entry.id).collect();
            let behind = ids.last().and_then(|id| id.next()).unwrap_or(StreamId::MAX);
            if spares {
                stream.groups.retain_unreferenced(&mut ids);
            }
            let before = found.ids.len();
            found.ids.extend(ids.into_iter().take_while(|id| is_surplus(trim.bound, &mut left, *id)));
            (found.count, found.end) = (found.count + (found.ids.len() - before) as u64, found.end + valid as usize);
            if is_last {
                break;
            }
            if let Some(end) = found.end_of_unread(stream, trim, left, behind..=last) {
                let count = (end - found.end) as u64;
                found.unread.push(found.end..end);
                (found.count, found.end, left) = (found.count + count, end, left.saturating_sub(count));
                nodes.skip_to(end);
            }
        }
        found
    }

    /// For pages: the rank behind the next nodes, as far as they go whole. The trim may remove the `ids`, and `left` more by its length.
    fn end_of_unread(&self, stream: &Stream, trim: &Trim, left: u64, ids: RangeInclusive<StreamId>) -> Option<usize> {
        let entries = Some(&stream.entries).filter(|entries| entries.pages().is_some())?;
        let (most, first_kept) = match trim.bound {
            TrimBound::Length(_) => (left, *ids.end()),
            TrimBound::Id(least) => (u64::MAX, least.min(*ids.end())),
        };
        let most = if trim.limit > 0 { most.min(trim.limit - self.count) } else { most };
        let by_count = entries.ranks_of_node_at(self.end.saturating_add(usize::try_from(most).ok()?))?.start;
        let groups = stream.groups.iter().take_while(|_| by_count > self.end);
        let held = groups.filter_map(|(_, group)| Some(group.pending_in(ids.clone()).next()?.0));
        let by_id = entries.ranks_of_node(held.fold(first_kept, Ord::min))?.start;
        Some(by_count.min(by_id)).filter(|end| *end > self.end)
    }
}

/// How many entries there are beyond `MAXLEN`.
fn excess(entries: &Entries, bound: TrimBound) -> u64 {
    match bound {
        TrimBound::Length(length) => entries.len().saturating_sub(length),
        TrimBound::Id(_) => 0,
    }
}

/// Whether the next entry from the front is one to go; `surplus` is how many more are there beyond `MAXLEN`.
fn is_surplus(bound: TrimBound, surplus: &mut u64, id: StreamId) -> bool {
    match bound {
        TrimBound::Length(_) => {
            let goes = *surplus > 0;
            *surplus = surplus.saturating_sub(1);
            goes
        }
        TrimBound::Id(least) => id < least,
    }
}

/// `XTRIM key MAXLEN|MINID [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]`.
pub fn xtrim(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options = TrimOptions::read(args, TrimCommand::Xtrim)?;
    let Some(trim) = options.trim(cx)? else { return Err(CommandError::Syntax) };
    let key = cx.first_key(args);
    let Some(mut stream) = cx.edit::<Stream>(&key)? else {
        cx.reply.integer(0);
        return Ok(());
    };
    let removed = trim_stream(&mut stream, &trim);
    let exact = exact_words(&stream.entries, &trim);
    drop(stream);
    cx.reply.count(usize::try_from(removed).unwrap_or(usize::MAX));
    if removed == 0 {
        return Ok(());
    }
    cx.notify(Class::STREAM, "xtrim", &key);
    if options.depends_on_nodes() {
        log_trim(cx, &key, &exact);
    }
    cx.changed_unawaited(&key);
    Ok(())
}
