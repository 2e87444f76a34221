//! XREAD: reads the entries after given ids. Commands: <https://redis.io/docs/latest/commands/xread/>.
//!
//! A read is parsed first ([`StreamRead::of_xread`]), then served ([`super::serve`], which handles groups too). Parsing
//! resolves `$` to an id, so that a blocked read means the same when it is retried.

use super::range::write_entry;
use super::read_group::no_key_or_group;
use super::read_limits::{ReadBudget, ReadLimits};
use crate::context::Context;
use simurgh_keyspace::blocking::{Awaits, BlockRequest, Null, deadline_of_milliseconds};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::collection::View;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::stream::Stream;
use simurgh_values::stream::id::StreamId;
use std::ops::Range;

/// From where on a stream is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadPosition {
    /// Behind this id. Of a group: what the consumer holds behind this id.
    After(StreamId),
    /// `+`: the last entry.
    Last,
    /// `>`: what no consumer of the group was given.
    New,
}

/// One stream of a reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamSource<'a> {
    /// The stream's key.
    pub key: &'a [u8],
    /// From where on it is read.
    pub from: ReadPosition,
}

/// The group and the consumer of XREADGROUP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Membership<'a> {
    /// The group.
    pub group: &'a [u8],
    /// The consumer, which the read creates if needed.
    pub consumer: &'a [u8],
    /// `NOACK`: delivered entries do not become pending.
    pub is_unacknowledged: bool,
    /// `CLAIM`: pending entries that are idle for this many milliseconds come before new ones.
    pub min_idle: Option<i64>,
}

/// A reading, as XREAD or XREADGROUP asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamRead<'a> {
    /// The streams.
    pub sources: Vec<StreamSource<'a>>,
    /// How large the reply may be.
    pub limits: ReadLimits,
    /// Whether the command blocks when there is no entry.
    pub waits: bool,
    /// Until when it waits, in milliseconds of Unix time; without end if there is none.
    pub deadline_ms: Option<i64>,
    /// The group and consumer of XREADGROUP.
    pub membership: Option<Membership<'a>>,
}

/// The words before the keys, as they were typed.
#[derive(Debug, Default)]
pub(crate) struct XreadArguments<'a> {
    pub(crate) limits: ReadLimits,
    pub(crate) min_idle: Option<i64>,
    waits: bool,
    deadline_ms: Option<i64>,
    pub(crate) group: Option<(&'a [u8], &'a [u8])>,
    pub(crate) is_unacknowledged: bool,
    /// The arguments behind `STREAMS`: first keys, then as many ids.
    pub(crate) streams: Option<Range<usize>>,
}

/// Which of the two commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StreamReadCommand {
    Xread,
    Xreadgroup,
}

impl<'a> XreadArguments<'a> {
    pub(crate) fn read(args: &Args<'a>, command: StreamReadCommand, now_ms: i64) -> Result<Self, CommandError> {
        let (mut typed, mut at) = (Self::default(), 1);
        while at < args.len() && typed.streams.is_none() {
            at += typed.read_one(args, at, command, now_ms)?;
        }
        if typed.streams.is_none() {
            return Err(CommandError::Syntax);
        }
        if command == StreamReadCommand::Xreadgroup && typed.group.is_none() {
            return Err(CommandError::Text("ERR Missing GROUP option for XREADGROUP"));
        }
        if typed.limits.total_count.is_some_and(|total| Some(total) < typed.limits.count) {
            return Err(CommandError::Text("ERR MAXCOUNT must be greater than or equal to COUNT"));
        }
        Ok(typed)
    }

    /// Reads the option at `at`. How many arguments it has.
    fn read_one(
        &mut self,
        args: &Args<'a>,
        at: usize,
        command: StreamReadCommand,
        now_ms: i64,
    ) -> Result<usize, CommandError> {
        let more = args.len() - 1 - at;
        if more >= 1 && args.is(at, "BLOCK") {
            self.deadline_ms = deadline_of_milliseconds(args.at(at + 1), now_ms)?;
            self.waits = true;
            return Ok(2);
        }
        if more >= 1 && self.read_number(args, at, command)? {
            return Ok(2);
        }
        if more >= 1 && args.is(at, "STREAMS") {
            if !more.is_multiple_of(2) {
                return Err(unbalanced(command));
            }
            self.streams = Some(at + 1..args.len());
            return Ok(1);
        }
        if more >= 2 && args.is(at, "GROUP") {
            if command == StreamReadCommand::Xread {
                let text = "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.";
                return Err(CommandError::Text(text));
            }
            self.group = Some((args.at(at + 1), args.at(at + 2)));
            return Ok(3);
        }
        if args.is(at, "NOACK") {
            if command == StreamReadCommand::Xread {
                let text = "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.";
                return Err(CommandError::Text(text));
            }
            self.is_unacknowledged = true;
            return Ok(1);
        }
        Err(CommandError::Syntax)
    }

    /// Reads a limit or `CLAIM`, with the number behind it. Returns false for any other option.
    fn read_number(&mut self, args: &Args<'a>, at: usize, command: StreamReadCommand) -> Result<bool, CommandError> {
        let number = parse_i64(args.at(at + 1));
        let positive = || -> Result<Option<usize>, CommandError> {
            Ok(usize::try_from(number.ok_or(CommandError::NotAnInteger)?).ok().filter(|number| *number > 0))
        };
        if args.is(at, "COUNT") {
            self.limits.count = positive()?;
        } else if args.is(at, "MAXCOUNT") {
            let count = positive()?.ok_or(CommandError::Text("ERR MAXCOUNT must be a positive integer"))?;
            self.limits.total_count = Some(count);
        } else if args.is(at, "MAXSIZE") {
            self.limits.bytes = Some(positive()?.ok_or(CommandError::Text("ERR MAXSIZE must be a positive integer"))?);
        } else if args.is(at, "CLAIM") {
            if command == StreamReadCommand::Xread {
                let text = "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.";
                return Err(CommandError::Text(text));
            }
            let min_idle = number.ok_or(CommandError::Text("ERR min-idle-time is not an integer or out of range"))?;
            if min_idle < 0 {
                return Err(CommandError::Text("ERR min-idle-time must be a positive integer"));
            }
            self.min_idle = Some(min_idle);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

fn unbalanced(command: StreamReadCommand) -> CommandError {
    CommandError::Text(match command {
        StreamReadCommand::Xread => {
            "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified."
        }
        StreamReadCommand::Xreadgroup => {
            "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
        }
    })
}

impl<'a> StreamRead<'a> {
    /// Parses XREAD.
    pub fn of_xread(cx: &mut Context<'_>, args: &Args<'a>) -> Result<Self, CommandError> {
        Self::parse(cx, args, StreamReadCommand::Xread)
    }

    /// Parses XREADGROUP.
    pub fn of_xreadgroup(cx: &mut Context<'_>, args: &Args<'a>) -> Result<Self, CommandError> {
        Self::parse(cx, args, StreamReadCommand::Xreadgroup)
    }

    fn parse(cx: &mut Context<'_>, args: &Args<'a>, command: StreamReadCommand) -> Result<Self, CommandError> {
        let typed = XreadArguments::read(args, command, cx.now_ms)?;
        let membership = typed.group.map(|(group, consumer)| Membership {
            group,
            consumer,
            is_unacknowledged: typed.is_unacknowledged,
            min_idle: typed.min_idle,
        });
        let streams = typed.streams.unwrap_or(0..0);
        let half = streams.len() / 2;
        let mut sources = Vec::with_capacity(half);
        for at in streams.take(half) {
            let key = args.at(at);
            let from = read_from(cx, key, args.at(at + half), membership.as_ref())?;
            sources.push(StreamSource { key, from });
        }
        Ok(Self { sources, limits: typed.limits, waits: typed.waits, deadline_ms: typed.deadline_ms, membership })
    }

    /// The words of an XREAD that means the same whenever it runs: with ids in the place of `$`.
    fn settled_words(&self) -> Vec<Box<[u8]>> {
        let mut words: Vec<Box<[u8]>> = Vec::with_capacity(self.sources.len() * 2 + 6);
        words.extend([&b"XREAD"[..], b"BLOCK", b"0"].map(Box::from));
        let ReadLimits { count, total_count, bytes } = self.limits;
        for (name, limit) in [("COUNT", count), ("MAXCOUNT", total_count), ("MAXSIZE", bytes)] {
            if let Some(limit) = limit {
                words.extend([name.as_bytes(), limit.to_string().as_bytes()].map(Box::from));
            }
        }
        words.push(Box::from(&b"STREAMS"[..]));
        words.extend(self.sources.iter().map(|source| Box::from(source.key)));
        words.extend(self.sources.iter().map(|source| match source.from {
            ReadPosition::After(id) => id.to_text().into(),
            ReadPosition::Last | ReadPosition::New => Box::from(&b"+"[..]),
        }));
        words
    }
}

const NO_LATEST: &str = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.";
const NO_LAST: &str = "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set.";

/// From where on the stream of `key` is read: the `text` that was typed as an id.
fn read_from(
    cx: &mut Context<'_>,
    key: &[u8],
    text: &[u8],
    membership: Option<&Membership<'_>>,
) -> Result<ReadPosition, CommandError> {
    let key = cx.key(key);
    let stream = match cx.peek(&key) {
        Some(entry) => Some(entry.collection().and_then(View::<Stream>::new).ok_or(CommandError::WrongType)?),
        None => None,
    };
    if let Some(membership) = membership {
        let group = stream.as_ref().and_then(|stream| stream.groups.get(membership.group));
        group.ok_or_else(|| no_key_or_group(key.bytes, membership.group))?;
    }
    match text {
        b"$" | b"+" if membership.is_some() => Err(CommandError::Text(if text == b"$" { NO_LATEST } else { NO_LAST })),
        b"+" if stream.as_ref().is_some_and(|stream| !stream.is_empty()) => Ok(ReadPosition::Last),
        // Where there is no last entry, the next one is.
        b"$" | b"+" => Ok(ReadPosition::After(stream.map_or(StreamId::MIN, |stream| stream.entries.last_id))),
        b">" => {
            let text =
                "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.";
            membership.map(|_| ReadPosition::New).ok_or(CommandError::Text(text))
        }
        text => StreamId::parse(text, 0).map(ReadPosition::After),
    }
}

/// `XREAD [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]`.
pub fn xread(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let reading = StreamRead::of_xread(cx, args)?;
    if !serve(cx, &reading)? {
        wait_or_reply(cx, &reading, None);
    }
    Ok(())
}

/// There is nothing to answer: waits for it, if the reading does; else says so.
pub(super) fn wait_or_reply(cx: &mut Context<'_>, reading: &StreamRead<'_>, retry_in_ms: Option<i64>) {
    if !reading.waits {
        return cx.reply.null_array();
    }
    let block = BlockRequest {
        keys: reading.sources.iter().map(|source| source.key.into()).collect(),
        awaits: if reading.membership.is_some() { Awaits::Group } else { Awaits::Stream },
        deadline_ms: reading.deadline_ms,
        retry_in_ms,
        words: reading.membership.is_none().then(|| reading.settled_words()),
    };
    cx.block(block, Null::Array);
}

/// Answers a reading of no group if there is anything to answer it with. Whether there was.
pub(super) fn serve(cx: &mut Context<'_>, reading: &StreamRead<'_>) -> Result<bool, CommandError> {
    let mark = cx.reply.len();
    let (mut answered, mut budget) = (0, ReadBudget::new(reading.limits, cx.reply));
    for source in &reading.sources {
        if !budget.begin_stream(cx.reply) {
            break;
        }
        let key = cx.key(source.key);
        answered += usize::from(serve_source(cx, &key, source.from, &mut budget)?);
    }
    close_answers(cx.reply, mark, answered);
    Ok(answered > 0)
}

/// Writes a stream's key and new entries, if it has any.
fn serve_source(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    from: ReadPosition,
    budget: &mut ReadBudget,
) -> Result<bool, CommandError> {
    let (stream, reply) = cx.look::<Stream>(key)?;
    let Some(stream) = stream.filter(|stream| !stream.is_empty()) else { return Ok(false) };
    let first = match from {
        ReadPosition::After(id) => match id.next().filter(|next| *next <= stream.entries.greatest_id()) {
            Some(next) => next,
            None => return Ok(false),
        },
        ReadPosition::Last => stream.entries.greatest_id(),
        ReadPosition::New => return Ok(false),
    };
    open_answer(reply, key.bytes);
    let mark = reply.open_array();
    for entry in stream.entries.range(first, StreamId::MAX) {
        if !budget.take(reply) {
            break;
        }
        write_entry(reply, &entry);
    }
    reply.close_array(mark, budget.given_of_stream());
    Ok(true)
}

/// Begins the answer of one stream: its key.
pub(super) fn open_answer(reply: &mut Reply, key: &[u8]) {
    if reply.protocol() == Protocol::Resp2 {
        reply.array(2);
    }
    reply.bulk(key);
}

/// Puts the header before the answers of `count` streams: a map from keys to entries, or an array of pairs.
pub(super) fn close_answers(reply: &mut Reply, mark: usize, count: usize) {
    if count > 0 {
        match reply.protocol() {
            Protocol::Resp2 => reply.close_array(mark, count),
            Protocol::Resp3 => reply.close_map(mark, count),
        }
    }
}
