//! The commands of vector sets. Their handlers are in `storage/types/vectors`.

use crate::context::Context;
use crate::family::{self, Adapter, FamilyHandler};
use simurgh_keyspace::view_read::ViewRead;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_vectors::commands::SimilarView;
use std::sync::atomic::Ordering::Relaxed;

crate::family_handlers!(
    simurgh_vectors::commands:
    vcard, vdim, vemb, vgetattr, vinfo, vismember, vlinks, vrandmember, vrange, vsetattr,
);

/// VADD.
pub fn vadd(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    change_graph(cx, args, DataCommand::Vadd, handlers::vadd)
}

/// VREM.
pub fn vrem(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    change_graph(cx, args, DataCommand::Vrem, handlers::vrem)
}

/// Runs a write, and counts the work that a replay would do again.
fn change_graph(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    command: DataCommand,
    handler: FamilyHandler,
) -> Result<(), CommandError> {
    let steps = crate::effort::steps(command, cx, args);
    family::run(cx, args, handler)?;
    if cx.effects.changed() {
        cx.layout.replay_steps.fetch_add(steps as u64, Relaxed);
    }
    Ok(())
}

/// VSIM. It leaves the search to a caller that wants a view.
pub fn vsim(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if !cx.effects.wants_view {
        return family::run(cx, args, handlers::vsim);
    }
    if let Some(view) = SimilarView::take(&mut Adapter::new(cx, args), args)? {
        cx.effects.view = Some(Box::new(SimilarRead(view)));
    }
    Ok(())
}

#[derive(Debug)]
struct SimilarRead(SimilarView);

impl ViewRead for SimilarRead {
    fn answer(&self, args: &Args<'_>, reply: &mut Reply) -> Result<(), CommandError> {
        self.0.answer(args, reply)
    }

    fn release(self: Box<Self>) -> Option<Box<dyn Send>> {
        self.0.release()
    }
}
