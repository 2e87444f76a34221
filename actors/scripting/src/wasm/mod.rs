//! Plug-ins in WebAssembly, run by `wasmi`. docs/applications/plugins.md describes the interface, which `imports.rs` implements.
//!
//! A guest has no clock, file or socket of its own. Fuel bounds its time, and a guest that has trapped gets a new instance.

mod answer;
mod imports;
mod state;

use crate::current::CurrentHost;
use crate::{Callable, Function, Host, Library, ScriptError, ScriptRun};
use simurgh_protocol::Reply;
use state::GuestState;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use wasmi::errors::HostError;
use wasmi::{
    CompilationMode, Config, CustomFuelCosts, EnforcedLimits, Engine, Error, Linker, Module, Store, TrapCode, TypedFunc,
};

/// Each core compiles a module at its first command, and its other clients wait meanwhile.
const MODULE_BYTES_MAX: usize = 256 << 10;
/// Fixed, so that a library which has loaded once loads on every replica and at every start.
const LOAD_FUEL: u64 = 1_000_000;
/// Copying this many bytes costs as much as one instruction.
const BYTES_PER_FUEL: u32 = 8;

/// The whole text of an error reply with which the server ends a guest.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refusal(String);

impl HostError for Refusal {}

fn refusal(text: impl Into<String>) -> Error {
    Error::host(Refusal(text.into()))
}

/// The error reply for whatever has ended a guest.
fn error_text(error: &Error) -> Vec<u8> {
    let text = match (error.downcast_ref::<Refusal>(), error.as_trap_code()) {
        (Some(Refusal(text)), _) => text.clone(),
        (None, Some(TrapCode::OutOfFuel)) => crate::plugin::OUT_OF_FUEL.to_owned(),
        (None, Some(_)) => format!("ERR the plug-in has trapped: {error}"),
        (None, None) => format!("ERR the WebAssembly module is refused: {error}"),
    };
    text.into_bytes()
}

/// The guests of one core, by the ids of their libraries.
#[derive(Default)]
pub struct WasmEngine {
    guests: BTreeMap<u64, Guest>,
}

impl std::fmt::Debug for WasmEngine {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "WasmEngine({} guests)", self.guests.len())
    }
}

impl WasmEngine {
    /// Checks a library, and returns the commands that it declares.
    pub fn load(&mut self, library: &Library, host: &mut dyn Host) -> Result<Vec<Function>, Vec<u8>> {
        let instance = Guest::compile(library).and_then(|guest| guest.instantiate(host));
        let commands = instance.map_err(|error| error_text(&error))?.store.into_data().commands;
        if commands.is_empty() { Err(b"ERR the WebAssembly module declares no command".to_vec()) } else { Ok(commands) }
    }

    /// Forgets the libraries that are not among these.
    pub fn keep_libraries(&mut self, ids: &BTreeSet<u64>) {
        self.guests.retain(|id, _| ids.contains(id));
    }

    /// Runs a command and appends its reply.
    pub fn run(&mut self, run: &ScriptRun<'_>, host: &mut dyn Host, reply: &mut Reply) -> Result<(), ScriptError> {
        self.run_guest(run, host, reply).map_err(|error| error_text(&error).into())
    }

    fn run_guest(&mut self, run: &ScriptRun<'_>, host: &mut dyn Host, reply: &mut Reply) -> Result<(), Error> {
        let (Callable::Function { library, name, .. }, Some(fuel)) =
            (run.callable, host.plugin().map(|host| host.fuel()))
        else {
            return Err(refusal("ERR WebAssembly runs only as a plug-in's command"));
        };
        let guest = match self.guests.entry(library.id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => place.insert(Guest::compile(library)?),
        };
        // An error leaves the guest's memory in any state, so the instance goes back only after a regular return.
        let mut instance = match guest.instance.take() {
            Some(instance) => instance,
            None => Box::new(guest.instantiate(host)?),
        };
        let GuestInstance { store, entry } = &mut *instance;
        let number = store.data_mut().begin(name, run, reply.protocol())?;
        store.set_fuel(fuel)?;
        guest.host.enter(host, || entry.call(&mut *store, number))?;
        let ended = store.data_mut().end(reply);
        guest.instance = Some(instance);
        ended
    }
}

/// A compiled module. It has an engine of its own, because an engine never frees code.
struct Guest {
    module: Module,
    linker: Linker<GuestState>,
    host: Rc<CurrentHost>,
    instance: Option<Box<GuestInstance>>,
}

struct GuestInstance {
    store: Store<GuestState>,
    /// `simurgh_run`.
    entry: TypedFunc<u32, ()>,
}

impl Guest {
    fn compile(library: &Library) -> Result<Self, Error> {
        let binary = library.body().strip_prefix(b"\n").unwrap_or_default();
        if binary.len() > MODULE_BYTES_MAX {
            return Err(refusal(format!("ERR a WebAssembly module may have at most {MODULE_BYTES_MAX} bytes")));
        }
        let costs = CustomFuelCosts {
            bytes_copied_per_fuel: BYTES_PER_FUEL,
            fuel_per_bytes_translated: 0,
            fuel_per_bytes_validated: 0,
        };
        let mut config = Config::default();
        config.consume_fuel(true).fuel_cost(costs).compilation_mode(CompilationMode::Eager);
        config.enforced_limits(EnforcedLimits::strict()).ignore_custom_sections(true).allow_start_fn(false);
        let engine = Engine::new(&config);
        let module = Module::new(&engine, binary)?;
        Ok(Self { module, linker: imports::linker(&engine)?, host: Rc::default(), instance: None })
    }

    /// Makes an instance, and lets it declare its commands and types.
    fn instantiate(&self, host: &mut dyn Host) -> Result<GuestInstance, Error> {
        let mut store = Store::new(self.module.engine(), GuestState::new(self.host.clone()));
        store.limiter(|state| &mut state.limits);
        store.set_fuel(LOAD_FUEL)?;
        let instance = self.linker.instantiate_and_start(&mut store, &self.module)?;
        let lacks = |name: &str| refusal(format!("ERR the WebAssembly module must export {name}"));
        store.data_mut().memory = Some(instance.get_memory(&store, "memory").ok_or_else(|| lacks("memory"))?);
        let load = instance.get_typed_func::<(), ()>(&store, "simurgh_load").map_err(|_| lacks("simurgh_load()"))?;
        let entry = instance.get_typed_func(&store, "simurgh_run").map_err(|_| lacks("simurgh_run(i32)"))?;
        self.host.enter(host, || load.call(&mut store, ()))?;
        store.data_mut().is_loaded = true;
        Ok(GuestInstance { store, entry })
    }
}
