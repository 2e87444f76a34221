//! `redis.register_command` and `redis.register_type`: a Lua library as a plug-in.

use super::EngineShared;
use super::api::text_of;
use super::library::read_flags;
use super::meter::{self, BYTES_PER_STEP, STEPS_PER_VALUE};
use super::native::arity::count_arguments;
use super::raise::command_error;
use crate::ScriptFlags;
use crate::library::Function as Registered;
use crate::plugin::{PLUGIN_BYTES_MAX, PluginError, PluginHost, TypedKey};
use mlua::{Function, Lua, MultiValue, Table, Value};
use simurgh_protocol::command::PluginDeclaration;
use std::rc::Rc;

const FIELDS: [&str; 6] = ["name", "arity", "keys", "callback", "flags", "description"];
const USAGE: &str = "ERR redis.register_command takes a table with name, arity, keys and callback, and perhaps flags and \
                     description";
const NO_COMMAND: &str = "ERR a type can only be used by a command of redis.register_command";

/// Reads the argument of `redis.register_command`.
pub(super) fn read_command(args: &MultiValue) -> Result<(Registered, Function), PluginError> {
    let (Some(Value::Table(named)), 1) = (args.front(), args.len()) else { return Err(USAGE.into()) };
    for pair in named.pairs::<Value, Value>() {
        let field = pair.ok().and_then(|(field, _)| text_of(&field)).ok_or(USAGE)?;
        if !FIELDS.iter().any(|known| known.as_bytes() == field) {
            return Err(USAGE.into());
        }
    }
    let field = |name: &str| named.raw_get::<Value>(name).unwrap_or(Value::Nil);
    let Value::Function(callback) = field("callback") else { return Err(USAGE.into()) };
    let flags = match field("flags") {
        Value::Nil => ScriptFlags::default(),
        Value::Table(list) => read_flags(&list)?,
        _ => return Err(USAGE.into()),
    };
    if flags.names().any(|name| !["no-writes", "allow-oom"].contains(&name)) {
        return Err("ERR the flags of a command are no-writes and allow-oom".into());
    }
    let name = text_of(&field("name")).ok_or(USAGE)?;
    let (arity, keys) = (integer(&field("arity")).ok_or(USAGE)?, integer(&field("keys")).ok_or(USAGE)?);
    let description = text_of(&field("description")).unwrap_or_default();
    let declaration = PluginDeclaration::new(&name, arity, keys, &description).map_err(|error| error.to_string())?;
    Ok((Registered::of_command(declaration, &description, flags), callback))
}

/// A number without a fraction that a double holds exactly.
fn integer(value: &Value) -> Option<i64> {
    const EXACT_MAX: f64 = (1u64 << f64::MANTISSA_DIGITS) as f64;
    match value {
        Value::Integer(number) => Some(*number),
        Value::Number(number) if number.fract() == 0.0 && number.abs() <= EXACT_MAX => Some(*number as i64),
        _ => None,
    }
}

/// The arguments behind the key in a call of a type's function.
struct TypeArguments<'a>(&'a MultiValue);

impl TypeArguments<'_> {
    fn integer(&self, index: usize) -> Result<i64, PluginError> {
        let number = self.0.get(index).and_then(integer).filter(|number| *number >= 0);
        number.ok_or_else(|| format!("ERR argument {} must be a whole number of at least 0", index + 1).into())
    }

    fn size(&self, index: usize) -> Result<usize, PluginError> {
        Ok(usize::try_from(self.integer(index)?).unwrap_or(usize::MAX))
    }

    fn string(&self, index: usize) -> Result<mlua::BorrowedBytes, PluginError> {
        match self.0.get(index) {
            Some(Value::String(text)) => Ok(text.as_bytes()),
            _ => Err(format!("ERR argument {} must be a string", index + 1).into()),
        }
    }
}

type TypeFunction = fn(&Lua, &mut dyn PluginHost, TypedKey<'_>, &TypeArguments<'_>) -> Result<Value, PluginError>;

const TYPE_FUNCTIONS: [(&str, TypeFunction); 5] = [
    ("length", |_, host, key, _| Ok(Value::Number(host.length(key)? as f64))),
    ("read", read),
    ("write", |_, host, key, args| host.write(key, args.size(1)?, &args.string(2)?).map(|()| Value::Nil)),
    ("resize", |_, host, key, args| host.resize(key, args.size(1)?).map(|()| Value::Nil)),
    ("expire_at", |_, host, key, args| host.expire_at(key, args.integer(1)?).map(|()| Value::Nil)),
];

fn read(
    lua: &Lua,
    host: &mut dyn PluginHost,
    key: TypedKey<'_>,
    args: &TypeArguments<'_>,
) -> Result<Value, PluginError> {
    let offset = args.size(1)?;
    let mut bytes = vec![0; args.size(2)?.min(host.length(key)?.saturating_sub(offset)).min(PLUGIN_BYTES_MAX)];
    let count = host.read(key, offset, &mut bytes)?;
    lua.create_string(&bytes[..count]).map(Value::String).map_err(|_| "ERR not enough memory".into())
}

/// `redis.register_type(name)`: returns the functions on values of that type.
pub(super) fn register_type(lua: &Lua, shared: &Rc<EngineShared>, args: &MultiValue) -> mlua::Result<Table> {
    let name = args.front().filter(|_| args.len() == 1).and_then(text_of).unwrap_or_default();
    if simurgh_protocol::command::plugin_type_name(&name).is_none() {
        return Err(command_error(crate::plugin::BAD_TYPE_NAME));
    }
    let functions = lua.create_table()?;
    for (function_name, function) in TYPE_FUNCTIONS {
        let (shared, type_name) = (shared.clone(), name.clone());
        let call = move |lua: &Lua, args: MultiValue| {
            let args = TypeArguments(&args);
            let result = shared.host.with(|host| {
                let key = args.string(0)?;
                function(lua, host.plugin().ok_or(NO_COMMAND)?, TypedKey { key: &key, type_name: &type_name }, &args)
            });
            let read =
                result.iter().flatten().filter_map(Value::as_string).map(|text| text.as_bytes().len()).sum::<usize>();
            meter::spend(lua, STEPS_PER_VALUE + read / BYTES_PER_STEP)?;
            result.unwrap_or(Err(NO_COMMAND.into())).map_err(|text| command_error(text.as_bytes()))
        };
        functions.raw_set(function_name, lua.create_function(call)?)?;
    }
    count_arguments(lua, &functions)?;
    Ok(functions)
}
