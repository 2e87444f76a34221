//! A connection's incoming side: the read buffer, and the requests parsed from it but not yet executed.
//!
//! A whole batch is parsed before it runs, so that its keys can be hashed and prefetched. Inline requests are rewritten
//! as multibulk in a second buffer, so later stages see one form.

use simurgh_protocol::command::{Command, CommandTraits, DataCommand, Lookup, check_arity, lookup};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::{Limits, Progress, ProtocolError, Range, Request, RequestHead, RequestParser};
use simurgh_protocol::{Args, ShardSet};
use simurgh_storage::{Author, Layout};
use simurgh_store::shard::placement::{KeyPlace, Placement, place_request};
use simurgh_store::stats::redaction::takes_password;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// How many requests are parsed before they are executed.
const BATCH_MAX: usize = 128;
/// Before AUTH, requests are parsed one at a time: the limits for the next depend on whether this one signs in.
const BATCH_UNAUTHENTICATED: usize = 1;
/// The most keys to prefetch. More would leave the cache before they are used.
pub(crate) const AHEAD_MAX: usize = 256;
/// A batch ends with the request that brings it to so many keys, because those of the next might not be prefetched.
const BATCH_KEYS_MAX: usize = 160;

/// The buffer of [`Incoming`] that holds a request's bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SourceBuffer {
    Read,
    Inline,
    Large,
}

/// A parsed request and what could be found out about it without its shard.
#[derive(Clone, Copy, Debug)]
pub struct Prepared {
    pub request: Request,
    source: SourceBuffer,
    /// A script or MIGRATE.
    pub needs_fiber: bool,
    pub found: Lookup,
    /// The command, if it can take the short path: a data command in the encoder's form, with the right number of
    /// arguments, that is no walk.
    pub plain: Option<DataCommand>,
    pub placement: Placement,
}

/// The incoming side.
#[derive(Debug, Default)]
pub struct Incoming {
    /// Received bytes that are not released yet.
    pub buffer: Vec<u8>,
    /// Where the next request begins.
    start: usize,
    parser: RequestParser,
    ranges: Vec<Range>,
    inline: Vec<u8>,
    /// The former read buffer, while its batch with a large argument runs (`large.rs`).
    large: Option<Arc<Vec<u8>>>,
    requests: Vec<Prepared>,
    /// The hashes of all keys in the batch, for prefetching.
    ahead: Vec<u64>,
    /// The next request to be executed.
    next: usize,
    /// Until when this batch tries to share its shards, or 0 before the first failure.
    pub stands_aside_until_ns: u64,
    /// How often this batch has waited in the queue for shards.
    pub waits: u8,
    /// The heads of the two latest plain commands with one key. A request with such a head needs no lookup.
    recent: [Option<(RequestHead, DataCommand)>; 2],
    /// The version of the plug-ins among which the batch was looked up.
    plugins_version: u64,
    /// A request of this batch may hold a password (`secrets.rs`).
    has_secret: bool,
    /// A name in this batch is spelled like another server's write (`spelling.rs`).
    has_marked_names: bool,
    /// A protocol error, reported after the requests before it have run.
    pub error: Option<ProtocolError>,
}

/// The input buffers of an active client. An idle client has none, which reads as empty. Boxed, so that moving it is cheap.
#[derive(Debug, Default)]
pub struct LentIncoming(Option<Box<Incoming>>);

impl LentIncoming {
    /// Whether there is one.
    #[inline]
    pub fn is_lent(&self) -> bool {
        self.0.is_some()
    }
}

impl Deref for LentIncoming {
    type Target = Incoming;

    #[inline]
    fn deref(&self) -> &Incoming {
        static NONE: Incoming = Incoming {
            buffer: Vec::new(),
            start: 0,
            parser: RequestParser::new(),
            ranges: Vec::new(),
            inline: Vec::new(),
            large: None,
            requests: Vec::new(),
            ahead: Vec::new(),
            next: 0,
            waits: 0,
            stands_aside_until_ns: 0,
            recent: [None; 2],
            plugins_version: 0,
            has_secret: false,
            has_marked_names: false,
            error: None,
        };
        self.0.as_deref().unwrap_or(&NONE)
    }
}

impl DerefMut for LentIncoming {
    #[inline]
    fn deref_mut(&mut self) -> &mut Incoming {
        self.0.get_or_insert_default()
    }
}

impl Incoming {
    /// The next request to be executed.
    #[inline]
    pub fn peek(&self) -> Option<&Prepared> {
        self.requests.get(self.next)
    }

    /// The requests that are parsed and not executed.
    pub fn waiting(&self) -> &[Prepared] {
        &self.requests[self.next.min(self.requests.len())..]
    }

    /// The hash of the only key, if the batch is one plain request that uses no other.
    #[inline]
    pub fn only_key(&self) -> Option<u64> {
        let [only] = &self.requests[..] else { return None };
        let roaming = CommandTraits::FORMS_KEYS | CommandTraits::REACHES_PARTNERS;
        only.placement.first_hash().filter(|_| only.plain.is_some_and(|it| !it.spec().traits.intersects(roaming)))
    }

    /// The hashes of the keys that this batch names.
    pub fn ahead(&self) -> &[u64] {
        &self.ahead
    }

    /// The batch's keys are prefetched.
    pub fn forget_ahead(&mut self) {
        self.ahead.clear();
    }

    /// Gives the next request more shards.
    pub fn widen_next(&mut self, more: ShardSet) {
        if let Some(prepared) = self.requests.get_mut(self.next) {
            prepared.placement = Placement::Shards(prepared.placement.shards() | more);
        }
    }

    /// The next request has done its work, and needs a hold only for its reply. One shard is enough for that.
    /// Returns whether it had more.
    pub fn narrow_next(&mut self) -> bool {
        let wide = self.requests.get_mut(self.next).filter(|it| it.placement.shards().count() > 1);
        wide.map(|prepared| prepared.placement = Placement::Shards(ShardSet::one(0))).is_some()
    }

    /// Assigns all shards to the requests that `is_wide` selects.
    pub fn widen(&mut self, layout: &Layout, is_wide: impl Fn(&Args<'_>) -> bool) {
        for at in self.next..self.requests.len() {
            let prepared = self.requests[at];
            if prepared.needs_fiber && is_wide(&self.args(&prepared)) {
                self.requests[at].placement = Placement::Shards(ShardSet::below(layout.shards));
            }
        }
    }

    /// Whether all received input has been executed.
    #[inline]
    pub fn is_at_rest(&self) -> bool {
        self.buffer.is_empty() && self.large.is_none() && self.peek().is_none() && self.error.is_none()
    }

    /// Whether a batch with several keys begins.
    #[inline]
    pub fn is_fresh(&self) -> bool {
        self.next == 0 && self.ahead.len() > 1
    }

    /// Advances past the next request.
    #[inline]
    pub fn advance(&mut self) {
        self.next += 1;
    }

    /// Moves on behind `count` requests.
    #[inline]
    pub fn advance_by(&mut self, count: usize) {
        self.next += count;
    }

    /// A request's arguments.
    #[inline]
    pub fn args(&self, prepared: &Prepared) -> Args<'_> {
        prepared.request.args(self.source(prepared), &self.ranges)
    }

    /// A request's own bytes, if they are as an encoder would write them.
    #[inline]
    pub fn raw(&self, prepared: &Prepared) -> Option<&[u8]> {
        let request = prepared.request;
        request.canonical.then(|| &self.source(prepared)[request.start..request.end])
    }

    /// The arguments and bytes of a plain request, which always lies in the read buffer.
    #[inline(always)]
    pub fn plain_parts(&self, prepared: &Prepared) -> (Args<'_>, &[u8]) {
        let request = &prepared.request;
        (request.args(&self.buffer, &self.ranges), &self.buffer[request.start..request.end])
    }

    /// The words of all plain requests, which `args_from` indexes.
    #[inline(always)]
    pub fn plain_words(&self) -> Args<'_> {
        Args::new(&self.buffer, &self.ranges)
    }

    #[inline]
    fn source(&self, prepared: &Prepared) -> &[u8] {
        match prepared.source {
            SourceBuffer::Read => &self.buffer,
            SourceBuffer::Inline => &self.inline,
            SourceBuffer::Large => self.large.as_deref().expect("it is kept until the batch is released"),
        }
    }

    /// The received bytes after the parsed requests.
    pub fn unparsed(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Bytes received but not executed.
    #[inline]
    pub fn pending_bytes(&self) -> usize {
        match self.peek() {
            Some(prepared) if prepared.source == SourceBuffer::Read => self.buffer.len() - prepared.request.start,
            _ => self.buffer.len() - self.start,
        }
    }

    /// The query buffer's size for CLIENT LIST. Like Redis, it excludes the bytes before a large argument.
    #[inline]
    pub fn shown_bytes(&self) -> usize {
        let before = if self.peek().is_none() { self.parser.before_large_argument() } else { None };
        self.buffer.len() - before.map_or(0, |before| (self.start + before).min(self.buffer.len()))
    }

    /// Memory that the incoming side holds, in bytes.
    #[inline]
    pub fn memory(&self) -> usize {
        self.large.as_ref().map_or(0, |large| large.capacity())
            + self.buffer.capacity()
            + self.inline.capacity()
            + self.ranges.capacity() * size_of::<Range>()
    }

    /// Frees the bytes of executed requests. Call it only between batches.
    #[inline(always)]
    pub fn release(&mut self) {
        debug_assert!(self.next >= self.requests.len());
        self.wipe_secrets();
        let was_full = self.requests.len() >= Knob::Batch.or(BATCH_MAX) || self.ahead.len() >= BATCH_KEYS_MAX;
        self.requests.clear();
        self.ahead.clear();
        self.ranges.clear();
        self.inline.clear();
        self.large = None;
        self.waits = 0;
        self.stands_aside_until_ns = 0;
        self.next = 0;
        if self.start == self.buffer.len() {
            self.buffer.clear();
        } else if was_full && self.start < self.buffer.len() / 2 {
            // A long pipeline moves only once half of it has run, or its cost would grow with the square of its length.
            return;
        } else if self.start > 0 {
            self.buffer.drain(..self.start);
        }
        self.start = 0;
    }

    /// Forgets everything received, as before a close.
    pub fn discard(&mut self) {
        self.requests.clear();
        self.next = 0;
        self.start = self.buffer.len();
    }

    /// How much room the next read should have.
    #[inline]
    pub fn wanted_room(&self) -> usize {
        self.parser.missing(self.buffer.len() - self.start)
    }

    /// Parses up to a batch of requests.
    #[inline(always)]
    pub fn parse(&mut self, layout: &Layout, limits: Limits) {
        let most = if limits.unauthenticated { BATCH_UNAUTHENTICATED } else { Knob::Batch.or(BATCH_MAX) };
        while self.requests.len() < most && self.error.is_none() {
            if self.parser.allows_small(&self.buffer, limits) {
                if layout.hasher.is_for_cluster() {
                    self.parse_recent_in_cluster(layout)
                } else {
                    self.parse_recent::<false>(layout)
                }
            }
            if self.start == self.buffer.len() || self.requests.len() >= most {
                return;
            }
            if !self.parse_next(layout, limits) || self.ahead.len() >= BATCH_KEYS_MAX {
                return;
            }
        }
    }

    /// Parses one request of any form. Returns false if more bytes are needed.
    #[inline(never)]
    fn parse_next(&mut self, layout: &Layout, limits: Limits) -> bool {
        match self.parser.next(&self.buffer, self.start, &mut self.ranges, limits) {
            Ok(Progress::Incomplete) => return false,
            Ok(Progress::Request(request)) => {
                self.start = request.end;
                self.push(request, false, layout);
            }
            Ok(Progress::Inline { start, length, end }) => {
                self.start = end;
                let line = &self.buffer[start..start + length];
                match RequestParser::inline(line, &mut self.inline, &mut self.ranges) {
                    Ok(Some(request)) => self.push(request, true, layout),
                    Ok(None) => {}
                    Err(error) => self.error = Some(error),
                }
            }
            Err(error) => self.error = Some(error),
        }
        true
    }

    /// A copy of its own, so that a server outside a cluster pays nothing for CRC16.
    #[inline(never)]
    fn parse_recent_in_cluster(&mut self, layout: &Layout) {
        self.parse_recent::<true>(layout);
    }

    /// Parses requests for as long as they repeat a recent command.
    #[inline(always)]
    fn parse_recent<const IS_CLUSTER: bool>(&mut self, layout: &Layout) {
        let mut last_miss = usize::MAX;
        while self.requests.len() < Knob::Batch.or(BATCH_MAX)
            && let Some((head, command)) = &self.recent[0]
        {
            let Some(request) = head.read(&self.buffer, self.start, &mut self.ranges) else {
                if self.start == self.buffer.len() || self.recent[1].is_none() {
                    return;
                }
                self.recent.swap(0, 1);
                if std::mem::replace(&mut last_miss, self.start) == self.start {
                    return;
                }
                continue;
            };
            self.start = request.end;
            let key = Args::new(&self.buffer, &self.ranges).at(request.args_from + 1);
            let key = layout.hasher.key_in_mode::<IS_CLUSTER>(key);
            self.ahead.push(key.hash);
            let placement = Placement::Key(KeyPlace::of(&key, layout));
            let (found, plain) = (Lookup::Found(Command::Data(*command)), Some(*command));
            self.requests.push(Prepared {
                request,
                source: SourceBuffer::Read,
                needs_fiber: false,
                found,
                plain,
                placement,
            });
        }
    }

    /// Looks up a request's command, places its keys, and adds it to the batch.
    #[inline(never)]
    fn push(&mut self, request: Request, is_inline: bool, layout: &Layout) {
        if request.args_count == 0 {
            return;
        }
        let (buffer, source) =
            if is_inline { (SourceBuffer::Inline, &self.inline) } else { (SourceBuffer::Read, &self.buffer) };
        let args = request.args(source, &self.ranges);
        let found = lookup(args.at(0), args.get(1));
        let mut prepared =
            Prepared { request, source: buffer, needs_fiber: false, found, plain: None, placement: Placement::NOWHERE };
        if let Lookup::Found(command) = found {
            prepared.needs_fiber = command.may_suspend();
            self.has_secret |= takes_password(command);
            let is_marked = Author::marks(command, &args);
            self.has_marked_names |= is_marked;
            prepared.placement = place_request(command, &args, layout, &mut |hash| {
                if self.ahead.len() < AHEAD_MAX {
                    self.ahead.push(hash);
                }
            });
            if let Command::Data(data) = command
                && request.canonical
                && !is_inline
                && !command.has(CommandTraits::LISTS_KEYS)
                && check_arity(command.spec(), args.len()).is_ok()
            {
                prepared.plain = Some(data);
                // Argument 1 is a key, so it is no subcommand, and the first word alone names the command.
                if let Placement::Key(_) = prepared.placement
                    && !is_marked
                    && let Some(head) = RequestHead::of(&source[request.start..])
                {
                    self.recent = [Some((head, data)), self.recent[0]];
                }
            }
        }
        self.requests.push(prepared);
    }
}

mod large;
mod plugins;
mod renamed;
mod secrets;
mod spelling;
mod waiting;
