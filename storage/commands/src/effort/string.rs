//! Estimates for strings and bitmaps.

use super::request::EstimatedRequest;
use super::size::{BYTES_PER_STEP, CODED_BYTES_PER_STEP, DECODED_BYTES_PER_STEP, long_steps};
use crate::bitmap::range::picked_bytes;
use crate::growth::written_end;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::shared_bytes::SharedBytes;

/// How far BITPOS is tried out. A search that gets further costs about as much as a thread.
const PROBED_BYTES: usize = 256 * 1024;

fn length(request: &mut EstimatedRequest<'_, '_>, at: usize) -> Option<usize> {
    let stored = request.stored(at)?;
    let Some(entry) = stored.plain() else { return Some(stored.bytes_to_expand()) };
    Some(entry.string().ok()?.text_length())
}

pub(super) fn range(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let length = length(request, 1).filter(|length| *length >= BYTES_PER_STEP)?;
    Some(picked_bytes(&request.args, 2, length)?.len() / BYTES_PER_STEP)
}

pub(super) fn product(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    Some(length(request, 1)?.saturating_mul(length(request, 2)?) / DECODED_BYTES_PER_STEP)
}

pub(super) fn compression(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    request.cx.layout.library.has_tables().then_some(())?;
    Some(request.args.from(1).map(<[u8]>::len).sum::<usize>() / CODED_BYTES_PER_STEP)
}

pub(super) fn decompression(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    request.cx.layout.library.has_tables().then_some(())?;
    let lengths = (1..request.args.len()).filter_map(|at| Some(request.stored(at)?.bytes_to_expand()));
    Some(lengths.sum::<usize>() / CODED_BYTES_PER_STEP)
}

pub(super) fn bit_search(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    if let Some(string) = request.entry(1)?.paged_string() {
        return Some(picked_bytes(&args, 3, string.text_length())?.len() / BYTES_PER_STEP);
    }
    let string = request.entry(1)?.shared()?;
    let searched = string.get(picked_bytes(&args, 3, string.len())?)?;
    let steps = searched.len() / BYTES_PER_STEP;
    if steps < long_steps() {
        return None;
    }
    let skipped = [if args.is(2, "0") { 0xff } else { 0 }; BYTES_PER_STEP];
    let mut probed = searched.as_chunks::<BYTES_PER_STEP>().0.iter().take(PROBED_BYTES / BYTES_PER_STEP);
    probed.all(|chunk| *chunk == skipped).then_some(steps)
}

/// A string that outgrows its buffer may be copied as a whole.
pub(super) fn growth(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let end = end_of_write(request).filter(|end| end / BYTES_PER_STEP >= long_steps())?;
    if request.entry(1).is_some_and(|entry| entry.paged_string().is_some()) {
        return None;
    }
    let string = request.entry(1).and_then(|entry| entry.shared());
    let added = end.saturating_sub(string.map_or(0, |string| string.len()));
    let touched = if added <= string.map_or(0, SharedBytes::spare) { added } else { end };
    Some(touched / BYTES_PER_STEP)
}

/// About the length that the string needs for this write.
fn end_of_write(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    if request.command == DataCommand::Append {
        return length(request, 1)?.checked_add(request.args.at(2).len());
    }
    written_end(request.command, &request.args)?.try_into().ok()
}
