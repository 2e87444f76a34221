//! The commands of vector sets. Their handlers are in `storage/types/vectors`.

use crate::context::Context;
use crate::family::{self, Adapter};
use simurgh_keyspace::view_read::ViewRead;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_vectors::commands::SimilarView;

crate::family_handlers!(
    simurgh_vectors::commands:
    vadd, vcard, vdim, vemb, vgetattr, vinfo, vismember, vlinks, vrandmember, vrange, vrem, vsetattr,
);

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
