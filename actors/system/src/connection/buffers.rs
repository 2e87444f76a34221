//! Each core's pool of connection buffers. A connection borrows them only while it has requests or replies, so idle
//! connections hold none.

use super::limits;
use simurgh_node::client::Client;
use simurgh_node::client::incoming::LentIncoming;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::planted;
use std::cell::RefCell;
use std::sync::atomic::Ordering::Relaxed;

/// Room that a read should find, in bytes.
const READ_ROOM: usize = 16 * 1024;
const READ_ROOM_UNAUTHENTICATED: usize = 1024;
/// A client that fills its buffer gets so many times that room. Each read costs a system call, and so does the write of its replies.
const WIDENING: usize = 3;
/// Buffers of requests, records and replies up to this size are kept for the core's next connection.
const POOLED_BYTES_MAX: usize = 256 * 1024;
/// A core mostly needs one set. Further ones must be this small, because they count against `maxmemory`.
const FURTHER_BYTES_MAX: usize = 32 * 1024;
/// How many of each a core keeps.
const POOLED: usize = 4;
/// Reply buffers above this are given back once they are empty.
const REPLY_KEPT: usize = 64 * 1024;
/// The same for a client that has no request under way.
const LISTENER_REPLY_KEPT: usize = 128;

/// The buffers of an active connection.
struct Buffers {
    incoming: LentIncoming,
    records: Vec<u8>,
    replies: Vec<u8>,
}

thread_local! {
    /// The buffers of connections that are at rest: ten thousand idle ones take none.
    static POOL: RefCell<Vec<Buffers>> = const { RefCell::new(Vec::new()) };
}

/// The minimum room for a read. It is small before authentication, to bound the memory of unknown clients.
pub(crate) fn read_room(client: &Client) -> usize {
    if client.session.authenticated { Knob::ReadRoom.or(READ_ROOM) } else { READ_ROOM_UNAUTHENTICATED }
}

/// Makes room for longer reads, for a client that sends more than one read takes. A large argument gets room of its own size.
/// Under `maxmemory-clients` no buffer is widened, because that could close a client.
#[cold]
pub(crate) fn widen_buffer(client: &mut Client) {
    let room = read_room(client);
    if client.session.authenticated && client.incoming.wanted_room() <= room && !limits::counts_all(client) {
        let buffer = &mut client.incoming.buffer;
        buffer.reserve_exact((WIDENING * room).saturating_sub(buffer.len()));
    }
}

/// Shrinks the buffer of a client that has input left. It may wait long for a key, or for the rest of a request.
#[cold]
fn narrow_buffer(client: &mut Client) {
    let (room, is_waiting) = (read_room(client), client.pending.is_answer_due());
    let incoming = &mut *client.incoming;
    if is_waiting {
        incoming.pack();
    }
    if incoming.buffer.len() + incoming.wanted_room() <= room {
        incoming.buffer.shrink_to(room);
    }
}

/// All replies have been sent. A client that only listens sends no request after which its buffer would go back to the pool.
#[inline]
pub(crate) fn trim_sent_output(client: &mut Client) {
    let kept_bytes =
        if client.incoming.is_lent() && !client.pending.is_answer_due() { REPLY_KEPT } else { LISTENER_REPLY_KEPT };
    if client.reply.capacity() > kept_bytes && !client.node.debug().keeps_reply_buffers.load(Relaxed) {
        *client.reply.buffer() = Vec::new();
        client.reply.note_progress();
        client.reply.holds.shrink();
    }
}

/// Gives an idle client buffers to read into.
pub(crate) fn lend_buffers(client: &mut Client) {
    let pooled = if client.session.authenticated { POOL.with_borrow_mut(Vec::pop) } else { None };
    match pooled {
        Some(buffers) => {
            client.incoming = buffers.incoming;
            client.effects.lend_buffer(buffers.records);
            if client.reply.capacity() == 0 {
                *client.reply.buffer() = buffers.replies;
            }
        }
        None => client.incoming.buffer = Vec::with_capacity(read_room(client)),
    }
}

/// Takes the buffers back from a client that has nothing to execute, and the replies' too if they have been sent.
#[inline(never)]
pub(crate) fn take_buffers_back(client: &mut Client) {
    if !client.incoming.is_lent() {
        return client.publish_input();
    }
    let records = client.effects.take_buffers();
    client.outbox.free_buffers();
    if !client.incoming.is_at_rest() && !client.incoming.release_if_done() {
        narrow_buffer(client);
        if client.reply.is_empty() {
            trim_sent_output(client);
        }
        client.reply.publish(&client.shared);
        return client.publish_input();
    }
    let is_given_back = !client.node.debug().keeps_reply_buffers.load(Relaxed);
    let are_free = client.reply.is_empty() && is_given_back;
    planted!(MixedReplies, let are_free = true);
    let replies = if are_free { std::mem::take(client.reply.buffer()) } else { Vec::new() };
    let buffers = Buffers { incoming: std::mem::take(&mut client.incoming), records, replies };
    client.publish_input();
    client.shared.output_capacity.store(client.reply.capacity() as u64, Relaxed);
    let bytes = buffers.incoming.memory() + buffers.records.capacity() + buffers.replies.capacity();
    if buffers.incoming.buffer.capacity() >= Knob::ReadRoom.or(READ_ROOM) && bytes <= POOLED_BYTES_MAX {
        POOL.with_borrow_mut(|pool| {
            if pool.is_empty() || (pool.len() < POOLED && bytes <= FURTHER_BYTES_MAX) {
                pool.push(buffers);
            }
        });
    } else if are_free {
        drop(buffers);
        client.reply.note_progress();
    }
}
