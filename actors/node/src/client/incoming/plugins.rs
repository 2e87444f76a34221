//! Finds the commands of plug-ins in a parsed batch. It is a pass of its own, so a server without plug-ins pays nothing per request.

use super::{Incoming, Prepared};
use simurgh_protocol::command::{Command, Lookup};
use simurgh_script_registry::Scripting;
use simurgh_storage::Layout;
use simurgh_store::shard::placement::{Placement, place};

fn may_be_plugin(prepared: &Prepared) -> bool {
    matches!(prepared.found, Lookup::UnknownCommand | Lookup::Found(Command::Plugin(_)))
}

impl Incoming {
    /// Looks the waiting requests up among the plug-ins that are loaded now.
    #[inline(never)]
    pub fn find_plugins(&mut self, scripting: &Scripting, layout: &Layout) {
        let plugins = scripting.plugins();
        self.plugins_version = plugins.table.version();
        for at in self.next..self.requests.len() {
            let prepared = self.requests[at];
            if !may_be_plugin(&prepared) {
                continue;
            }
            let args = self.args(&prepared);
            let (found, placement) = match plugins.table.named(args.at(0)).map(Command::Plugin) {
                Some(command) => (Lookup::Found(command), place(command, &args, layout)),
                None => (Lookup::UnknownCommand, Placement::NOWHERE),
            };
            let needs_fiber = matches!(found, Lookup::Found(command) if command.may_suspend());
            self.requests[at] = Prepared { found, placement, needs_fiber, ..prepared };
        }
    }

    /// Whether a new batch needs [`Incoming::find_plugins`].
    #[inline]
    pub fn may_name_plugins(&self, scripting: &Scripting) -> bool {
        self.plugins_version | scripting.plugins_version() != 0
    }

    /// Whether the plug-ins have changed since this request was looked up, as by a FUNCTION LOAD before it in the pipeline.
    #[inline]
    pub fn is_outdated(&self, prepared: &Prepared, scripting: &Scripting) -> bool {
        may_be_plugin(prepared) && self.plugins_version != scripting.plugins_version()
    }
}
