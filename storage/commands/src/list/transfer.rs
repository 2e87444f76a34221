//! LMOVE, RPOPLPUSH: move an element from an end of one list to an end of another, or of the same.

use super::parse_end;
use super::pop_event;
use super::push_event;
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::CollectionKind as _;
use simurgh_values::list::{List, ListEnd, ListLimit};
use simurgh_values::packed::listpack::Item;
use simurgh_values::primitives::key_hash::Key;

/// `LMOVE source destination LEFT | RIGHT LEFT | RIGHT`: the element, or null without one.
pub fn lmove(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (from, to) = (parse_end(args, 3)?, parse_end(args, 4)?);
    let (source, destination) = (cx.first_key(args), cx.key(args.at(2)));
    if !move_one(cx, &source, &destination, from, to)? {
        cx.reply.null();
    }
    Ok(())
}

/// `RPOPLPUSH source destination`: LMOVE from the end to the beginning.
pub fn rpoplpush(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (source, destination) = (cx.first_key(args), cx.key(args.at(2)));
    if !move_one(cx, &source, &destination, ListEnd::Back, ListEnd::Front)? {
        cx.reply.null();
    }
    Ok(())
}

/// An element between two lists.
pub(super) enum MovedElement {
    Int(i64),
    Text(Vec<u8>),
}

impl MovedElement {
    pub fn of(item: Item<'_>) -> Self {
        match item {
            Item::Int(number) => Self::Int(number),
            Item::Bytes(text) => Self::Text(text.to_vec()),
        }
    }

    pub fn item(&self) -> Item<'_> {
        match self {
            Self::Int(number) => Item::Int(*number),
            Self::Text(text) => Item::Bytes(text),
        }
    }

    /// The length that counts towards the packed form's limit. As in Redis, integers count as 0.
    pub fn counted_length(&self) -> usize {
        match self {
            Self::Int(_) => 0,
            Self::Text(text) => text.len(),
        }
    }
}

/// The length of a key's list, without any trace of the look.
pub(super) fn length(cx: &mut Context<'_>, key: &Key<'_>) -> Result<Option<usize>, CommandError> {
    let Some(entry) = cx.peek(key) else { return Ok(None) };
    let collection = entry.collection().ok_or(CommandError::WrongType)?;
    List::of(&collection).map(|list| Some(list.len())).ok_or(CommandError::WrongType)
}

/// Moves an element, replies with it and emits events. Returns false, without a reply, if the source is missing.
pub fn move_one(
    cx: &mut Context<'_>,
    source: &Key<'_>,
    destination: &Key<'_>,
    from: ListEnd,
    to: ListEnd,
) -> Result<bool, CommandError> {
    let limit = ListLimit::new(&cx.settings.packing);
    if length(cx, source)?.is_none() {
        return Ok(false);
    }
    length(cx, destination)?;
    let (Some(mut list), reply) = cx.edit_with_reply::<List>(source)? else { return Ok(false) };
    let Some(element) = list.pop(from, MovedElement::of) else { return Ok(false) };
    element.item().write_to(reply);
    let add = |list: &mut List| {
        list.make_room(element.counted_length(), 1, limit);
        list.push(to, element.item(), limit);
    };
    if source.bytes == destination.bytes {
        add(&mut list);
        list.shrink(limit);
        drop(list);
    } else {
        list.shrink(limit);
        drop(list);
        add(&mut *cx.edit_or_create::<List>(destination)?);
        cx.invalidate_watches(source);
    }
    cx.changed(destination);
    cx.notify(Class::LIST, push_event(to), destination);
    cx.notify(Class::LIST, pop_event(from), source);
    cx.notify_if_gone(source);
    Ok(true)
}
