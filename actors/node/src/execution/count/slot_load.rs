//! Charges a finished request to its slot, for CLUSTER SLOT-STATS. A request with keys of several slots is charged to none.

use crate::client::session::Session;
use crate::execution::count::Sizes;
use crate::execution::request_size::encoded_bytes;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, Origin, each_key};
use simurgh_protocol::{Args, HashSlot};
use simurgh_storage::Effects;
use simurgh_store::stats::slot_loads::SlotLoad;

const MULTI_BYTES: u64 = b"*1\r\n$5\r\nMULTI\r\n".len() as u64;

/// A transaction or a script counts as a whole, for the slot that its commands have used.
#[inline(never)]
pub(crate) fn note_slot_load(
    session: &mut Session,
    command: Command,
    args: &Args<'_>,
    sizes: Sizes,
    nanos: u64,
    effects: &Effects,
) {
    let (origin, spec, loads) = (session.origin(), command.spec(), &session.node.stats.slot_loads);
    let Some(request) = &mut session.identity.request_load else { return };
    if command.has(CommandTraits::ROUTED_WITHOUT_KEYS) {
        spec.key_range.positions(args.len()).for_each(|index| request.add_slot(HashSlot::of_key(args.at(index))));
    } else {
        let _ = each_key(spec, args, |key| request.add_slot(HashSlot::of_key(args.at(key.index))));
    }
    // The copy that a replica gets is about as long as the command.
    if matches!(command, Command::Data(_)) && spec.flags.contains(CommandFlags::WRITE) && effects.changed() {
        request.bytes_out += encoded_bytes(args) as u64 * loads.replicas();
    }
    match origin {
        Origin::Transaction => request.bytes_in += encoded_bytes(args) as u64,
        Origin::Script | Origin::Replay | Origin::Timer => {}
        Origin::Client | Origin::Primary | Origin::Import => {
            let request = std::mem::take(request);
            let Some(slot) = request.slot() else { return };
            let opening = if command == Command::EXEC { MULTI_BYTES } else { 0 };
            let bytes_out = if origin == Origin::Primary { 0 } else { request.bytes_out + sizes.reply };
            loads.add(slot, SlotLoad { nanos, bytes_in: request.bytes_in + opening + sizes.request, bytes_out });
        }
    }
}

/// Adds the messages that SPUBLISH has sent to the load of its request.
pub fn note_shard_messages(session: &mut Session, args: &Args<'_>, receivers: usize) {
    if let Some(request) = &mut session.identity.request_load {
        // `smessage` is as long as `spublish`.
        request.bytes_out += (encoded_bytes(args) * receivers) as u64;
    }
}
