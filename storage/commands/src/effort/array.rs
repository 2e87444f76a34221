//! Estimates for arrays.

use super::request::{EstimatedRequest, count_after, count_at};
use simurgh_arrays::Array;
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;

fn index_at(args: &Args<'_>, at: usize) -> Option<u64> {
    match args.get(at)? {
        b"-" => Some(0),
        b"+" => Some(u64::MAX),
        digits => std::str::from_utf8(digits).ok()?.parse().ok(),
    }
}

/// The number of indexes between argument `at` and the next one, up to about `length`.
fn width(args: &Args<'_>, at: usize, length: u64) -> Option<usize> {
    let start = index_at(args, at)?.min(length);
    let end = index_at(args, at + 1)?.min(length);
    Some(start.abs_diff(end).saturating_add(1) as usize)
}

pub(super) fn range(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let EstimatedRequest { command, args, .. } = *request;
    let of_elements = request.in_large(1, |array: &Array, size| {
        let end = if command == DataCommand::Ardelrange { args.len() } else { 4 };
        let widths = (2..end).step_by(2).filter_map(|at| width(&args, at, array.length()));
        // The LIMIT of ARGREP counts matches, and there may be none.
        let limit = count_after(&args, 4, "LIMIT").filter(|_| command == DataCommand::Arscan);
        Some(size.part(widths.fold(0, usize::saturating_add).min(limit.unwrap_or(usize::MAX))))
    });
    // ARGETRANGE answers for holes too.
    if command == DataCommand::Argetrange { of_elements.max(width(&args, 2, u64::MAX)) } else { of_elements }
}

pub(super) fn ring(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let args = request.args;
    request.in_large(1, |array: &Array, size| (!array.fits_ring(count_at(&args, 2)? as u64)).then_some(size.steps))
}
