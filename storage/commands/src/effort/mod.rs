//! Estimates the work of a request from the `effort` of its row, so that a long one can run where it delays nobody else.
//!
//! Work is counted in *steps*. A step is the visit of one small element. An estimate changes nothing and leaves no trace. It need not
//! be exact, and the arguments may be invalid: an estimator returns `None` for a request that is refused or too quick to count.
//!
//! A cold key counts as missing. Its request waits for the engine, and is estimated again once the value is in memory.

mod array;
mod list;
pub(crate) mod request;
mod size;
mod sorted_set;
mod stream;
mod string;
#[cfg(test)]
mod tests;
mod values;

use crate::context::Context;
use request::EstimatedRequest;
use simurgh_protocol::Args;
use simurgh_protocol::command::{DataCommand, Effort, check_arity};
pub use size::long_steps;
use size::{DECODED_BYTES_PER_STEP, LONG_STEPS, ValueSize};

/// An argument usually costs a lookup or an allocation.
const ARGUMENT_STEPS: usize = 4;
/// Merging the registers of one HyperLogLog.
const REGISTER_STEPS: usize = 512;
/// A view costs about a microsecond, so it pays from this share of a long request on.
const VIEWS_PER_LONG_REQUEST: usize = 32;

static WORDS_LEAST: [u16; DataCommand::ALL.len()] = {
    let mut table = [0; DataCommand::ALL.len()];
    let mut index = 0;
    while index < table.len() {
        table[index] = words_least_of(DataCommand::ALL[index].effort()) as u16;
        index += 1;
    }
    table
};

#[expect(clippy::wildcard_enum_match_arm, reason = "it is always right to estimate")]
const fn words_least_of(effort: Effort) -> usize {
    match effort {
        Effort::Arguments => LONG_STEPS / ARGUMENT_STEPS,
        Effort::Count | Effort::Sample | Effort::Registers => 3,
        Effort::CountOption | Effort::Compression => 5,
        // Each key is looked up for the estimate, and few keys are seldom long.
        Effort::Decompression => 16,
        _ => 0,
    }
}

/// A request with fewer words than this is never long. So a quick command pays one comparison, and no estimate.
#[must_use]
#[inline]
pub fn words_least(command: DataCommand) -> usize {
    WORDS_LEAST[command as usize].into()
}

/// Whether this request would take long. The shards of its keys must be held.
#[inline(never)]
pub fn is_long(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> bool {
    steps(command, cx, args) >= long_steps()
}

/// Whether the handler can leave a [`simurgh_keyspace::view_read::ViewRead`] in place of its reply.
#[must_use]
#[inline]
pub fn offers_view(command: DataCommand) -> bool {
    command == DataCommand::Vsim
}

/// The steps from which on a view is worth its cost.
#[must_use]
#[inline]
pub fn view_steps() -> usize {
    long_steps() / VIEWS_PER_LONG_REQUEST
}

/// Whether this request is long, or worth a view. The shards of its keys must be held.
#[inline(never)]
pub fn runs_apart(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> bool {
    steps(command, cx, args) >= if offers_view(command) { view_steps() } else { long_steps() }
}

/// The steps that this request would take. The shards of its keys must be held.
#[inline]
pub fn steps(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) -> usize {
    // Scaled, or every request would be long where the simulator lowers the threshold.
    let of_arguments = args.len() * (ARGUMENT_STEPS * long_steps() / LONG_STEPS);
    if args.len() < words_least(command) {
        return of_arguments;
    }
    steps_in_data(&mut EstimatedRequest { command, cx, args: *args }).unwrap_or(0).saturating_add(of_arguments)
}

fn steps_in_data(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    check_arity(request.command.spec(), args.len()).ok()?;
    match request.command.effort() {
        Effort::Arguments => None,
        Effort::Always => Some(usize::MAX),
        Effort::Keyspace => values::keyspace(request),
        Effort::Flush => values::flushed(request),
        Effort::Payload => Some(payload_steps(&args)),
        Effort::FirstValue => request.size(1).map(|size| size.steps),
        Effort::AllSources => values::combined(request, ValueSize::plus),
        Effort::FirstSource => values::combined(request, |first, _| first),
        Effort::SmallestSource => values::combined(request, ValueSize::min),
        Effort::Count => values::counted(request),
        Effort::Sample => values::sampled(request),
        Effort::CountOption => values::counted_by_option(request),
        Effort::StringRange => string::range(request),
        Effort::StringGrowth => string::growth(request),
        Effort::StringProduct => string::product(request),
        Effort::Decompression => string::decompression(request),
        Effort::Compression => string::compression(request),
        Effort::BitSearch => string::bit_search(request),
        Effort::Registers => Some(args.len() * REGISTER_STEPS),
        Effort::ListRange => list::range(request),
        Effort::ListTrim => list::trim(request),
        Effort::ListSearch => list::search(request),
        Effort::SortedRange => sorted_set::range(request),
        Effort::Area => sorted_set::area(request),
        Effort::StreamRange => stream::range(request),
        Effort::StreamRead => stream::read(request),
        Effort::StreamTrim => stream::trim(request),
        Effort::StreamInfo => stream::info(request),
        Effort::Pending => stream::pending(request),
        Effort::ArrayRange => array::range(request),
        Effort::ArrayRing => array::ring(request),
        Effort::ByValue => Some(values::by_value(request).unwrap_or(0).saturating_add(payload_steps(&args))),
        Effort::ByValues => Some(values::by_values(request).saturating_add(payload_steps(&args))),
    }
}

fn payload_steps(args: &Args<'_>) -> usize {
    args.from(1).map(<[u8]>::len).sum::<usize>() / DECODED_BYTES_PER_STEP
}
