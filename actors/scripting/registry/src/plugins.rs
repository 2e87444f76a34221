//! The commands of the loaded plug-ins, and each core's copy of them and of their WebAssembly guests.
//!
//! Requests read the copy of their core, so a plug-in's command takes no lock that other cores want.

use crate::Scripting;
use simurgh_protocol::command::{Command, CommandSpec, DeclarationError, PluginCommand, is_plugin_name};
use simurgh_scripting::{Function, Library, WasmEngine};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Acquire;
use xxhash_rust::xxh3::xxh3_64;

/// The commands of a set of libraries.
#[derive(Clone, Debug, Default)]
pub struct PluginTable {
    /// Each command's library, and its place among the library's functions.
    commands: BTreeMap<PluginCommand, (Arc<Library>, usize)>,
    /// Differs between any two tables of a node, and is 0 for an empty one.
    version: u64,
}

impl PluginTable {
    /// Numbers the commands of a library.
    pub fn declare(library: &Library) -> Result<Vec<(PluginCommand, usize)>, DeclarationError> {
        let declarations = library.functions.iter().enumerate();
        let declarations = declarations.filter_map(|(index, function)| Some((function.command.as_ref()?, index)));
        declarations.map(|(declaration, index)| Ok((PluginCommand::declare(declaration)?, index))).collect()
    }

    pub fn add(&mut self, library: &Arc<Library>, commands: &[(PluginCommand, usize)]) {
        if !commands.is_empty() {
            self.commands.extend(commands.iter().map(|(command, index)| (*command, (library.clone(), *index))));
            self.toggle_version(library);
        }
    }

    pub fn remove(&mut self, library: &Library) {
        if library.is_plugin() {
            self.commands.retain(|_, (owner, _)| owner.id != library.id);
            self.toggle_version(library);
        }
    }

    /// A node never uses an id twice, so the ids of the libraries identify the table.
    fn toggle_version(&mut self, library: &Library) {
        self.version ^= xxh3_64(&library.id.to_le_bytes());
    }

    pub fn version(&self) -> u64 {
        self.version
    }

    /// The command of this name, in letters of any case.
    pub fn named(&self, name: &[u8]) -> Option<PluginCommand> {
        let is_named =
            |command: &PluginCommand| Command::Plugin(*command).spec().name.as_bytes().eq_ignore_ascii_case(name);
        is_plugin_name(name).then(|| self.commands.keys().copied().find(is_named)).flatten()
    }

    /// The library and the function of a command, unless it was unloaded.
    pub fn get(&self, command: PluginCommand) -> Option<(&Library, &Function)> {
        let (library, index) = self.commands.get(&command)?;
        Some((library, library.functions.get(*index)?))
    }

    pub fn specs(&self) -> Vec<&'static CommandSpec> {
        self.commands.keys().map(|command| Command::Plugin(*command).spec()).collect()
    }
}

/// A core's view of its node's plug-ins.
#[derive(Debug)]
pub struct CorePlugins {
    /// Tells nodes apart that share a thread, as in the simulator.
    seed: u64,
    pub table: PluginTable,
    /// Borrowed for one command, which cannot begin another plug-in's.
    pub guests: RefCell<WasmEngine>,
}

/// The most nodes whose views a thread keeps.
const NODES_MAX: usize = 4;

thread_local! {
    static OF_CORE: RefCell<Vec<Rc<CorePlugins>>> = const { RefCell::new(Vec::new()) };
}

impl Scripting {
    /// The version of the node's [`PluginTable`].
    #[inline]
    pub fn plugins_version(&self) -> u64 {
        self.plugins_version.load(Acquire)
    }

    /// The plug-ins as they are now. The caller must not hold [`Scripting::libraries`].
    pub fn plugins(&self) -> Rc<CorePlugins> {
        OF_CORE.with_borrow_mut(|views| {
            let at = views.iter().position(|view| view.seed == self.seed);
            if let Some(view) = at.map(|at| &views[at]).filter(|view| view.table.version == self.plugins_version()) {
                return view.clone();
            }
            // Simulated cores share their thread-locals.
            let table = simurgh_kernel::sim_hooks::without_stops(|| self.libraries().plugins.clone());
            let mut guests = at.map(|at| views.remove(at).guests.take()).unwrap_or_default();
            guests.keep_libraries(&table.commands.values().map(|(library, _)| library.id).collect());
            let view = Rc::new(CorePlugins { seed: self.seed, table, guests: RefCell::new(guests) });
            views.truncate(NODES_MAX - 1);
            views.insert(0, view.clone());
            view
        })
    }
}
