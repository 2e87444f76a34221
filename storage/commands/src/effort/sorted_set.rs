//! Estimates for ranges and areas of sorted sets, whose members can be counted by their ranks.

use super::request::EstimatedRequest;
use crate::geo::members_searched;
use crate::sorted_set::ZrangeQuery;
use simurgh_protocol::command::DataCommand;

/// Decoding a place and measuring its distance.
const PLACE_STEPS: usize = 4;

pub(super) fn range(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let EstimatedRequest { command, args, .. } = *request;
    let source = if command == DataCommand::Zrangestore { 2 } else { 1 };
    request.in_large(source, |set, size| {
        let query = ZrangeQuery::of_command(command, &args)?;
        // A small LIMIT spares the search for the bounds.
        size.is_long_for(query.limit()).then(|| size.part(query.ranks(set).len()))
    })
}

pub(super) fn area(request: &mut EstimatedRequest<'_, '_>) -> Option<usize> {
    let EstimatedRequest { command, args, .. } = *request;
    let source = if command == DataCommand::Geosearchstore { 2 } else { 1 };
    request.in_large(source, |set, _| Some(members_searched(command, &args, set)? * PLACE_STEPS))
}
