//! The one Lua state of a workload. Each of the user's functions runs as a coroutine, which yields what it waits for.

mod host;
mod limits;

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use mlua::{BString, FromLua, IntoLuaMulti, Lua, LuaOptions, MultiValue, ObjectLike, StdLib, Table};
use simurgh_protocol::resp::decode::Value;

use super::connection::{CallKind, ConnectionOptions, Outcome};
use super::files;
use super::report::{Failure, FailureKind};
use crate::random::SeededRandom;
use crate::request::Request;
use crate::world::SimWorld;
use host::Caller;

/// Stands for the simulator's own Lua files in an error.
const OWN_CODE: &str = "[simulator]";

thread_local! {
    /// The state, and the table that `api.lua` returns. Tasks must be `Send`, so they cannot hold these.
    static STATE: RefCell<Option<(Lua, Table)>> = const { RefCell::new(None) };
}

/// The function of `sim` that declared a role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleKind {
    Setup,
    Clients,
    Always,
    Finally,
}

/// One of the user's functions, and the clients that run it.
#[derive(Debug, Clone)]
pub struct Role {
    pub kind: RoleKind,
    pub name: &'static str,
    /// The number of its first client. Roles with one name share their numbers.
    pub first: u64,
    pub count: u64,
    pub connection: ConnectionOptions,
    /// Where it was declared, as `file:line`.
    pub place: String,
    number: usize,
}

/// What the top level of the file has declared.
pub struct Declared {
    pub roles: Vec<Role>,
    pub without: Vec<String>,
    pub faults: Option<u64>,
}

/// Why a function has stopped running.
pub enum Yielded {
    Done,
    Sleep(Duration),
    Call(CallKind, Vec<Request>),
}

/// Runs the top level of the file.
pub fn load(path: &Path, seed: u64) -> anyhow::Result<Declared> {
    let text = files::read_plain(path).map_err(anyhow::Error::msg)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    STATE.set(Some(new_state(path).map_err(|error| anyhow!("start Lua: {error}"))?));
    let caller = Caller { name: name.to_string(), random: SeededRandom::of(seed, "top of the workload"), world: None };
    let mut file = Coroutine { caller, place: format!("{name}:1") };
    let declared = file
        .enter(|_, driver| driver.call_function("begin_file", (&*name, BString::from(text))))
        .and_then(|()| file.resume(None))
        .and_then(|_| file.enter(|_, driver| read_declared(&driver.get("declared")?)))
        .map_err(|failure| anyhow!(failure.text))?;
    let has_clients = declared.roles.iter().any(|role| role.kind == RoleKind::Clients);
    ensure!(has_clients, "{name} has no clients: add sim.clients(3, function(db) ... end)");
    Ok(declared)
}

fn new_state(path: &Path) -> mlua::Result<(Lua, Table)> {
    let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
    let host = host::functions(&lua, path.to_owned())?;
    let chunk = |code: &'static str| lua.load(code).set_name(format!("={OWN_CODE}"));
    let sandbox: Table = chunk(include_str!("sandbox.lua")).call(&host)?;
    let driver = chunk(include_str!("api.lua")).call((host, sandbox))?;
    limits::impose(&lua)?;
    Ok((lua, driver))
}

fn read_declared(declared: &Table) -> mlua::Result<Declared> {
    let options: Table = declared.get("options")?;
    let roles: Vec<Table> = declared.get("roles")?;
    let roles = roles.iter().zip(1..).map(|(role, number)| read_role(role, number)).collect::<mlua::Result<_>>()?;
    Ok(Declared { roles, without: options.get("without")?, faults: options.get("faults")? })
}

fn read_role(role: &Table, number: usize) -> mlua::Result<Role> {
    let kind = match role.get::<String>("kind")?.as_str() {
        "setup" => RoleKind::Setup,
        "always" => RoleKind::Always,
        "finally" => RoleKind::Finally,
        _ => RoleKind::Clients,
    };
    let connection = ConnectionOptions {
        timeout: Duration::from_millis(role.get("timeout")?),
        greetings: requests_of(role.get("on_connect")?),
        prefers_replica: role.get("replica")?,
    };
    let name = role.get::<String>("name")?.leak();
    Ok(Role {
        kind,
        name,
        first: role.get("first")?,
        count: role.get("count")?,
        connection,
        place: role.get("place")?,
        number,
    })
}

fn requests_of(commands: Vec<Vec<BString>>) -> Vec<Request> {
    commands.into_iter().map(|words| words.into_iter().map(Vec::from).collect()).collect()
}

/// The Lua side of one client.
pub struct Coroutine {
    caller: Caller,
    /// Where it waits, as `file:line`.
    pub place: String,
}

impl Coroutine {
    pub fn new(world: &SimWorld, name: &str) -> Self {
        let random = SeededRandom::of(world.options.seed, &format!("Lua of {name}"));
        Self { caller: Caller { name: name.to_owned(), random, world: Some(world.clone()) }, place: String::new() }
    }

    /// Makes the role's function run from its start at the next [`Coroutine::resume`].
    pub fn begin(&mut self, role: &Role, index: u64, round: u64) -> Result<(), Failure> {
        self.place.clone_from(&role.place);
        let arguments = (self.caller.name.clone(), role.number, index, round);
        self.enter(|_, driver| driver.call_function("begin_round", arguments))
    }

    /// Runs the function until it waits or ends. `outcome` answers the call that it waited for.
    pub fn resume(&mut self, outcome: Option<Outcome>) -> Result<Yielded, Failure> {
        let name = self.caller.name.clone();
        self.enter(|lua, driver| {
            let results = outcome.map(|outcome| results_of(lua, outcome)).transpose()?.unwrap_or_default();
            let (what, detail): (String, mlua::Value) = driver.call_function("resume", (name, results))?;
            if what == "broken" {
                return Ok(Err(Failure {
                    kind: FailureKind::Broken,
                    text: BString::from_lua(detail, lua)?.to_string(),
                }));
            }
            read_yield(lua, &what, detail).map(Ok)
        })?
    }

    fn enter<T>(&mut self, run: impl FnOnce(&Lua, &Table) -> mlua::Result<T>) -> Result<T, Failure> {
        STATE.with_borrow(|state| {
            let (lua, driver) = state.as_ref().expect("the workload is loaded first");
            lua.set_app_data(self.caller.clone());
            let result = limits::within(&mut self.place, || run(lua, driver));
            self.caller = lua.remove_app_data().expect("it was just set");
            result
        })
    }
}

fn read_yield(lua: &Lua, what: &str, detail: mlua::Value) -> mlua::Result<Yielded> {
    let kind = match what {
        "done" => return Ok(Yielded::Done),
        "sleep" => return Ok(Yielded::Sleep(Duration::from_millis(lua.unpack(detail)?))),
        "pipeline" => CallKind::Pipeline,
        "multi" => CallKind::Transaction,
        "each" => CallKind::EachPrimary,
        "listen" => CallKind::Listen,
        _ => CallKind::Single,
    };
    Ok(Yielded::Call(kind, requests_of(lua.unpack(detail)?)))
}

/// The reply, the outcome's word, and the reason if there is no reply. With a reply the reason is `false`, which also shows at the end
/// of a list: a call that is written as the last word of a command must not silently add the word "ok".
fn results_of(lua: &Lua, outcome: Outcome) -> mlua::Result<MultiValue> {
    match outcome {
        Ok(Value::Null) => (mlua::Nil, "ok", false).into_lua_multi(lua),
        Ok(reply) => (host::reply_to_lua(lua, reply)?, "ok", false).into_lua_multi(lua),
        Err(failed) => (mlua::Nil, failed.word(), failed.reason()).into_lua_multi(lua),
    }
}
