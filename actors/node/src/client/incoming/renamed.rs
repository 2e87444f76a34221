//! Applies `rename-command` to a parsed batch. It is a pass of its own, so a server without renames pays nothing per request.

use super::{Incoming, Prepared};
use simurgh_protocol::command::{Lookup, Naming, Renames, with_name};
use simurgh_protocol::resp::{Limits, Request};
use simurgh_protocol::secret::{Secret, reserve};
use simurgh_storage::Layout;
use simurgh_store::shard::placement::Placement;

impl Incoming {
    /// [`Incoming::parse`] by the names in force.
    #[inline(never)]
    pub fn parse_renamed(&mut self, layout: &Layout, limits: Limits, renames: &Renames) {
        let first = self.requests.len();
        self.parse(layout, limits);
        for at in first..self.requests.len() {
            let prepared = self.requests[at];
            let restored = match renames.naming(self.args(&prepared).at(0)) {
                Naming::Unchanged => continue,
                Naming::Removed => None,
                Naming::Renamed(original) => self.restore_name(&prepared, original, layout),
            };
            let unknown = Prepared {
                found: Lookup::UnknownCommand,
                needs_fiber: false,
                plain: None,
                placement: Placement::NOWHERE,
                ..prepared
            };
            self.requests[at] = restored.unwrap_or(unknown);
        }
    }

    /// The request under its command's original name, copied to the inline buffer.
    fn restore_name(&mut self, prepared: &Prepared, original: &str, layout: &Layout) -> Option<Prepared> {
        let (start, args_from) = (self.inline.len(), self.ranges.len());
        let (bytes, ranges) = with_name(original, &self.args(prepared), start)?;
        reserve(&mut self.inline, bytes.len());
        self.inline.extend_from_slice(&Secret::from(bytes));
        self.ranges.extend(ranges);
        let request = Request { start, end: self.inline.len(), args_from, canonical: false, ..prepared.request };
        self.push(request, true, layout);
        self.requests.pop()
    }
}
