//! The node's function libraries, loaded by FUNCTION LOAD, FUNCTION RESTORE or recovery.
//!
//! Only sources and names are stored here. The loading core runs a source once to learn its function names. Other cores
//! load it at their first call. Each call looks up the current library by number, so all cores see a change before it
//! is answered.
//!
//! A change of libraries holds every shard, so changes are logged in order.

use crate::function_lookup::FunctionHandles;
use crate::plugins::PluginTable;
use crate::shortcuts::publish;
use crate::write_script_log;
use crate::{Engines, Scripting, with_engine};
use simurgh_kernel::lock::LockGuard;
use simurgh_kernel::time;
use simurgh_protocol::command::{DeclarationError, PluginCommand};
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_scripting::{
    CallError, Function, HAS_WASM, HeaderError, Host, Language, Library, LogLevel, LuaEngine, ScriptEngine, WasmEngine,
    Watchdog, may_load_with_server,
};
use simurgh_storage::rdb::functions::FunctionsError;
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// How long a library may take to register its functions, in ns.
const LOAD_NS_MAX: u64 = 500_000_000;
/// The time limit for all libraries of one FUNCTION RESTORE.
const RESTORE_NS_MAX: u64 = 5_000_000_000;

/// Why libraries are not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LibraryError {
    #[error(transparent)]
    Header(#[from] HeaderError),
    #[error(transparent)]
    Payload(#[from] FunctionsError),
    #[error("ERR Library '{0}' already exists")]
    Exists(Box<str>),
    #[error("ERR Library {0} already exists")]
    Collides(Box<str>),
    #[error("ERR Function {0} already exists")]
    FunctionExists(Box<str>),
    #[error(transparent)]
    Declaration(#[from] DeclarationError),
    #[error(
        "ERR this library is a plug-in. To load it, set enable-module-command to yes, or to local and use a local connection"
    )]
    NoPlugins,
    #[error("ERR Library not found")]
    NotFound,
    #[error("{}", String::from_utf8_lossy(.0))]
    Engine(Vec<u8>),
}

impl LibraryError {
    /// The error reply.
    pub fn reply(&self) -> CommandError {
        CommandError::Repeats(self.to_string().into_bytes().into())
    }
}

/// The action when a library of the same name exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Collision {
    Refuse,
    Replace,
}

/// How long a library may take to load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadTimeLimit {
    /// The limit of FUNCTION LOAD.
    Usual,
    /// The usual limit, but no later than this monotonic time.
    Until(u64),
    /// No limit: the library has loaded before, here or on the primary.
    Endless,
}

/// What the loading of a library may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadRules {
    pub patience: LoadTimeLimit,
    /// The library may be a plug-in.
    pub may_declare: bool,
}

impl LoadRules {
    /// For a library that has loaded before, here or on the primary.
    pub const TRUSTED: Self = Self { patience: LoadTimeLimit::Endless, may_declare: true };
}

/// The libraries as of some moment.
#[derive(Clone, Debug, Default)]
pub struct Libraries {
    by_name: BTreeMap<Box<str>, Arc<Library>>,
    /// The functions by their names in lower case.
    functions: BTreeMap<Box<str>, (Arc<Library>, usize)>,
    /// The functions that are commands.
    pub plugins: PluginTable,
    /// Incremented when a library is removed, so that engines drop their copies.
    pub generation: u64,
    /// The sum of [`Library::memory`].
    bytes: usize,
}

impl Libraries {
    /// A function and its library.
    pub fn function(&self, name: &[u8]) -> Option<(Arc<Library>, usize)> {
        // Only commands have a dot, and FCALL would pass over their permissions and keys.
        let name = std::str::from_utf8(name).ok().filter(|name| !name.contains('.'))?;
        self.functions.get(name).or_else(|| self.functions.get(name.to_ascii_lowercase().as_str())).cloned()
    }

    /// All libraries, by name.
    pub fn all(&self) -> impl ExactSizeIterator<Item = &Arc<Library>> {
        self.by_name.values()
    }

    /// How many functions there are.
    pub fn function_count(&self) -> usize {
        self.functions.len()
    }

    /// Bytes of texts and names.
    pub fn memory(&self) -> usize {
        self.bytes
    }

    /// Adds a library whose functions are known.
    pub fn add(&mut self, library: Library, collision: Collision) -> Result<(), LibraryError> {
        if self.by_name.contains_key(&library.name) && collision == Collision::Refuse {
            return Err(LibraryError::Exists(library.name.clone()));
        }
        for function in &library.functions {
            let there = self.functions.get(function.name.to_ascii_lowercase().as_str());
            if there.is_some_and(|(other, _)| other.name != library.name) {
                return Err(LibraryError::FunctionExists(function.name.clone()));
            }
        }
        let commands = PluginTable::declare(&library)?;
        self.take(&library.name);
        self.bytes += library.memory();
        let library = Arc::new(library);
        self.plugins.add(&library, &commands);
        for (index, function) in library.functions.iter().enumerate() {
            self.functions.insert(function.name.to_ascii_lowercase().into(), (library.clone(), index));
        }
        self.by_name.insert(library.name.clone(), library);
        Ok(())
    }

    fn take(&mut self, name: &str) -> Option<Arc<Library>> {
        let taken = self.by_name.remove(name)?;
        for function in &taken.functions {
            self.functions.remove(function.name.to_ascii_lowercase().as_str());
        }
        self.plugins.remove(&taken);
        self.bytes -= taken.memory();
        self.generation += 1;
        Some(taken)
    }

    /// Deletes a library.
    pub fn delete(&mut self, name: &[u8]) -> Result<(), LibraryError> {
        let name = std::str::from_utf8(name).map_err(|_| LibraryError::NotFound)?;
        self.take(name).map(|_| ()).ok_or(LibraryError::NotFound)
    }

    /// Deletes all.
    pub fn flush(&mut self) {
        *self = Self { generation: self.generation + 1, ..Self::default() };
    }

    /// Parses a library's header and checks its name. Its functions are not known yet.
    pub fn read(&self, scripting: &Scripting, source: &[u8], collision: Collision) -> Result<Library, LibraryError> {
        let id = scripting.next_library.fetch_add(1, Relaxed);
        let library = Library::new(id, source)?;
        if self.by_name.contains_key(&library.name) && collision == Collision::Refuse {
            return Err(LibraryError::Exists(library.name));
        }
        Ok(library)
    }

    /// Runs a text and adds the library that it makes.
    pub fn load(
        &mut self,
        scripting: &Scripting,
        source: &[u8],
        collision: Collision,
        rules: LoadRules,
    ) -> Result<(), LibraryError> {
        let mut library = self.read(scripting, source, collision)?;
        library.functions = register(scripting, &library, rules)?;
        self.add(library, collision)
    }

    /// These libraries plus those of a payload. An error adds none.
    pub fn restored(
        &self,
        scripting: &Scripting,
        payload: &[u8],
        policy: Policy,
        rules: LoadRules,
    ) -> Result<Self, LibraryError> {
        let sources = simurgh_storage::rdb::functions::restore(payload)?;
        let mut arriving = Self::default();
        let patience = match rules.patience {
            LoadTimeLimit::Usual => LoadTimeLimit::Until(time::monotonic_ns().saturating_add(RESTORE_NS_MAX)),
            LoadTimeLimit::Until(_) | LoadTimeLimit::Endless => rules.patience,
        };
        for source in sources {
            arriving.load(scripting, &source, Collision::Refuse, LoadRules { patience, ..rules })?;
        }
        if policy == Policy::Flush || self.by_name.is_empty() {
            return Ok(Self { generation: self.generation + u64::from(policy == Policy::Flush), ..arriving });
        }
        let mut all = self.clone();
        for library in arriving.by_name.values() {
            if policy == Policy::Append && all.by_name.contains_key(&library.name) {
                return Err(LibraryError::Collides(library.name.clone()));
            }
            // Remove replaced libraries first, because a function may have moved to another library.
            all.take(&library.name);
        }
        // In the order of their functions, so that a collision names the first one. A library without an engine has none.
        for library in
            arriving.functions.into_values().map(|(library, _)| library).chain(arriving.by_name.into_values())
        {
            if !all.by_name.contains_key(&library.name) {
                all.add(Arc::unwrap_or_clone(library), Collision::Refuse)?;
            }
        }
        Ok(all)
    }
}

/// How FUNCTION RESTORE treats existing libraries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    Flush,
    Append,
    Replace,
}

impl Scripting {
    /// The libraries of this node.
    pub fn libraries(&self) -> LockedLibraries<'_> {
        LockedLibraries { locked: self.libraries.lock(), scripting: self }
    }

    /// Why Redis, or else Valkey, cannot load one of the libraries.
    pub fn explain_unloadable(&self, is_valkey: bool) -> Option<String> {
        let libraries: Vec<_> = self.libraries().all().cloned().collect();
        libraries.iter().find_map(|library| {
            let lack = match library.language {
                Language::Wasm => "is WebAssembly, which only Simurgh runs",
                Language::Lua if !is_valkey && may_load_with_server(library.body()) => {
                    "says `server` for `redis`, which Redis does not know"
                }
                Language::Lua => return None,
            };
            Some(format!("the library '{}' {lack}", library.name))
        })
    }
}

/// The libraries in force, and the threads' handles to their functions.
#[derive(Debug, Default)]
pub(crate) struct NodeLibraries {
    libraries: Libraries,
    handles: FunctionHandles,
}

/// The node's libraries under their lock. A change is published when the lock is released.
pub struct LockedLibraries<'a> {
    locked: LockGuard<'a, NodeLibraries>,
    scripting: &'a Scripting,
}

impl LockedLibraries<'_> {
    pub(crate) fn handles(&mut self) -> &mut FunctionHandles {
        &mut self.locked.handles
    }
}

impl Deref for LockedLibraries<'_> {
    type Target = Libraries;

    fn deref(&self) -> &Libraries {
        &self.locked.libraries
    }
}

impl DerefMut for LockedLibraries<'_> {
    fn deref_mut(&mut self) -> &mut Libraries {
        // Any change may give a name to another function.
        self.locked.handles = FunctionHandles::default();
        &mut self.locked.libraries
    }
}

impl Drop for LockedLibraries<'_> {
    fn drop(&mut self) {
        let NodeLibraries { libraries, handles } = &*self.locked;
        publish(&self.scripting.plugins_version, libraries.plugins.version());
        publish(&self.scripting.published.generation, libraries.generation);
        publish(&self.scripting.published.functions_id, handles.id.0);
    }
}

/// Runs a library's source on this core to learn its functions.
pub fn register(scripting: &Scripting, library: &Library, rules: LoadRules) -> Result<Vec<Function>, LibraryError> {
    let mut functions = match library.language {
        Language::Lua => register_lua(scripting, library, rules.patience)?,
        Language::Wasm if !rules.may_declare => return Err(LibraryError::NoPlugins),
        Language::Wasm if !HAS_WASM && rules == LoadRules::TRUSTED => {
            tracing::warn!("The library {} is kept, but has no commands: this build has no WebAssembly", library.name);
            Vec::new()
        }
        Language::Wasm => {
            let mut engine: WasmEngine = Default::default();
            engine.load(library, &mut LibraryLoadHost).map_err(LibraryError::Engine)?
        }
    };
    let is_plugin = functions.iter().any(|function| function.command.is_some());
    if is_plugin && !rules.may_declare {
        return Err(LibraryError::NoPlugins);
    }
    if is_plugin && !PluginCommand::have_room(functions.iter().filter_map(|function| function.command.as_deref())) {
        if rules != LoadRules::TRUSTED {
            return Err(DeclarationError::Exhausted.into());
        }
        // A replica needs no command of a plug-in to follow its primary.
        tracing::warn!("The library {} is kept, but has no commands: {}", library.name, DeclarationError::Exhausted);
        functions.retain(|function| function.command.is_none());
    }
    Ok(functions)
}

fn register_lua(
    scripting: &Scripting,
    library: &Library,
    patience: LoadTimeLimit,
) -> Result<Vec<Function>, LibraryError> {
    let soon = || time::monotonic_ns().saturating_add(LOAD_NS_MAX);
    let until = match patience {
        LoadTimeLimit::Usual => soon(),
        LoadTimeLimit::Until(end) => soon().min(end),
        LoadTimeLimit::Endless => u64::MAX,
    };
    let load = |engine: &mut LuaEngine| Ok(engine.load(library, Rc::new(Deadline(until)), &mut LibraryLoadHost));
    let loaded = with_engine(scripting, Engines::Functions, load);
    loaded.unwrap_or_else(|error| Err(error.to_string().into_bytes())).map_err(LibraryError::Engine)
}

/// Ends a library that takes too long to load.
struct Deadline(u64);

impl Watchdog for Deadline {
    fn is_killed(&self) -> bool {
        time::monotonic_ns() >= self.0
    }

    fn clock_seconds(&self) -> f64 {
        time::monotonic_ns() as f64 / 1e9
    }
}

/// The server, as a library that is being loaded sees it.
struct LibraryLoadHost;

impl Host for LibraryLoadHost {
    fn call(&mut self, _args: &Args<'_>, _reply: &mut Reply) -> Result<(), CallError> {
        Err("ERR no command can be called while a library is loaded".into())
    }

    fn log(&mut self, level: LogLevel, text: &[u8]) {
        write_script_log(level, text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_scripting::ScriptFlags;

    fn library(id: u64, name: &str, functions: &[&str]) -> Library {
        let mut library = Library::new(id, format!("#!lua name={name}\n").as_bytes()).expect("a library");
        let function = |name: &&str| Function {
            name: (*name).into(),
            description: None,
            flags: ScriptFlags::default(),
            command: None,
        };
        library.functions = functions.iter().map(function).collect();
        library
    }

    #[test]
    fn a_call_sees_each_change_of_the_libraries() {
        let scripting = Scripting::new(1);
        let mut running = Vec::new();
        for id in 1..3 {
            scripting.libraries().add(library(id, "a", &["One"]), Collision::Replace).expect("a library");
            let found = scripting.function(b"One").expect("a function");
            assert_eq!(found.library.id, id);
            assert!(Arc::ptr_eq(&found, &scripting.function(b"ONE").expect("a function")));
            running.push(found);
        }
        assert!(Scripting::new(1).function(b"One").is_none());
        scripting.libraries().flush();
        assert!(scripting.function(b"One").is_none());
        assert!(running.iter().all(|found| Arc::strong_count(&found.library) == 1));
    }

    #[test]
    fn functions_are_found_by_their_names_in_letters_of_any_size() {
        let mut all = Libraries::default();
        all.add(library(1, "a", &["One", "two"]), Collision::Refuse).expect("a first one");
        let found = |all: &Libraries, name: &str| all.function(name.as_bytes()).map(|(library, _)| library.id);
        assert_eq!((found(&all, "one"), found(&all, "ONE"), found(&all, "three")), (Some(1), Some(1), None));
        let taken = all.add(library(2, "b", &["TWO"]), Collision::Refuse);
        assert_eq!(taken, Err(LibraryError::FunctionExists("TWO".into())));
        assert_eq!(all.add(library(3, "a", &[]), Collision::Refuse), Err(LibraryError::Exists("a".into())));
        all.add(library(4, "a", &["three"]), Collision::Replace).expect("its next version");
        assert_eq!((found(&all, "one"), found(&all, "three"), all.function_count()), (None, Some(4), 1));
        let generation = all.generation;
        all.add(library(5, "c", &["four"]), Collision::Refuse).expect("one more");
        assert_eq!(all.generation, generation);
        assert_eq!((all.delete(b"b"), all.delete(b"a")), (Err(LibraryError::NotFound), Ok(())));
        assert_eq!((all.function_count(), all.all().len()), (1, 1));
        assert!(all.generation > generation);
        assert_eq!(all.memory(), library(5, "c", &["four"]).memory());
    }
}
