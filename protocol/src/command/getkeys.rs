//! `COMMAND GETKEYS` and `COMMAND GETKEYSANDFLAGS`: finds a request's keys without running it.

use super::catalog::Catalog;
use super::error::check_arity;
use super::flags::{CommandFlags, KeyFlags};
use super::keys::{KeyPosition, keys};
use super::table::Lookup;
use super::{Command, DataCommand};
use crate::errors::CommandError;
use crate::resp::{Args, Reply};

/// `COMMAND GETKEYS request...`
pub fn getkeys(catalog: Catalog<'_>, args: &Args<'_>, reply: &mut Reply) -> Result<(), CommandError> {
    let request = args.skip(2);
    let keys = keys_of(catalog, &request)?;
    reply.array(keys.len());
    keys.iter().for_each(|key| reply.bulk(request.at(key.index)));
    Ok(())
}

/// `COMMAND GETKEYSANDFLAGS request...`
pub fn getkeysandflags(catalog: Catalog<'_>, args: &Args<'_>, reply: &mut Reply) -> Result<(), CommandError> {
    let request = args.skip(2);
    let keys = keys_of(catalog, &request)?;
    reply.array(keys.len());
    for key in keys {
        reply.array(2);
        reply.bulk(request.at(key.index));
        super::info::names(key.flags.names(), reply);
    }
    Ok(())
}

fn keys_of(catalog: Catalog<'_>, request: &Args<'_>) -> Result<Vec<KeyPosition>, CommandError> {
    let spec = match catalog.lookup(request.at(0), request.get(1)) {
        Lookup::Found(command) => command.spec(),
        Lookup::MissingSubcommand(container) => container,
        Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) => {
            return Err(CommandError::Text("ERR Invalid command specified"));
        }
    };
    if !spec.has_keys() {
        return Err(CommandError::Text("ERR The command has no key arguments"));
    }
    if check_arity(spec, request.len()).is_err() {
        return Err(CommandError::Text("ERR Invalid number of arguments specified for command"));
    }
    let keys = match spec.command {
        Some(Command::Data(DataCommand::Sort)) => sort_keys(request),
        Some(Command::Data(DataCommand::Georadius | DataCommand::Georadiusbymember)) => {
            keys(spec, request).unwrap_or_else(|_| radius_keys(request))
        }
        // Its sources are optional.
        Some(Command::Data(DataCommand::Pfmerge)) if request.len() == 2 => {
            vec![KeyPosition { index: 1, flags: spec.keys[0].flags }]
        }
        _ => keys(spec, request).unwrap_or_default(),
    };
    if keys.is_empty() && !spec.flags.contains(CommandFlags::NO_MANDATORY_KEYS) {
        return Err(CommandError::Text("ERR Invalid arguments specified for command"));
    }
    Ok(keys)
}

const SOURCE: KeyPosition = KeyPosition { index: 1, flags: KeyFlags::RO.union(KeyFlags::ACCESS) };

fn destination(index: usize) -> KeyPosition {
    KeyPosition { index, flags: KeyFlags::OW | KeyFlags::UPDATE }
}

/// The keys of SORT. Shown, it need not make sense: any word `STORE` has a destination behind it, and the last one counts.
fn sort_keys(request: &Args<'_>) -> Vec<KeyPosition> {
    let (mut keys, mut index) = (vec![SOURCE], 2);
    while index < request.len() {
        if request.is(index, "STORE") && index + 1 < request.len() {
            keys.truncate(1);
            keys.push(destination(index + 1));
        }
        index += match () {
            () if request.is(index, "LIMIT") => 3,
            () if request.is(index, "BY") || request.is(index, "GET") => 2,
            () => 1,
        };
    }
    keys
}

/// The keys of a GEORADIUS or GEORADIUSBYMEMBER that ends with a store option but no destination.
fn radius_keys(request: &Args<'_>) -> Vec<KeyPosition> {
    let stores = |index: &usize| request.is(*index, "STORE") || request.is(*index, "STOREDIST");
    let stored = (FIRST_OPTION..request.len().saturating_sub(1)).find(stores);
    [SOURCE].into_iter().chain(stored.map(|index| destination(index + 1))).collect()
}

/// Where options begin behind a member, a radius and a unit. A point has a word more, and its unit is no option.
const FIRST_OPTION: usize = 5;
