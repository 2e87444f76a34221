//! ACL: shows and changes users. Their rules are in `simurgh_protocol::acl`.

use super::group::give_order;
use crate::options::at_most;
use simurgh_cluster::group::Order;
use simurgh_group::changed_users;
use simurgh_kernel::{process, random};
use simurgh_node::access::last_guard;
use simurgh_node::client::Client;
use simurgh_node::client::blocking::call_blocking;
use simurgh_node::execution::admit::revocation::recheck_user;
use simurgh_node::replies::bulk_array;
use simurgh_protocol::acl::DEFAULT_USER;
use simurgh_protocol::command::{Categories, CommandSpec, Lookup, check_arity, top_level};
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::secret::Secret;
use simurgh_protocol::{Args, CommandError};
use simurgh_replication::admits_members;
use simurgh_storage::Shards;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

const LOCKS_MEMBERS_OUT: CommandError = CommandError::Text(
    "ERR after this change the members could not log in at their primary. First set masteruser and masterauth on all \
     nodes to a login that stays valid",
);
/// The default count of ACL LOG.
const LOG_ANSWERED: usize = 10;
/// Bits of the longest password that ACL GENPASS makes up.
const PASSWORD_BITS_MAX: i64 = 4096;
/// Bits of a password when the request does not say.
const PASSWORD_BITS: i64 = 256;

/// ACL WHOAMI.
pub fn whoami(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.bulk(client.session.user_name());
    Ok(())
}

/// ACL USERS.
pub fn users(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let users = client.session.live.settings.users.iter();
    bulk_array(&mut client.reply, users.map(|user| user.name()));
    Ok(())
}

/// ACL CAT \[category\].
pub fn cat(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let names: Vec<&str> = match (args.len(), args.get(2)) {
        (3, Some(name)) => {
            let category = Categories::listed().find(|(_, known)| known.as_bytes()[1..].eq_ignore_ascii_case(name));
            let (category, _) = category.ok_or_else(|| CommandError::repeats("ERR Unknown category '", name, "'"))?;
            commands(client).filter(|spec| spec.categories.contains(category)).map(|spec| spec.name).collect()
        }
        (2, _) => Categories::listed().map(|(_, name)| &name[1..]).collect(),
        _ => return Err(super::wrong_subcommand(args, "ACL")),
    };
    bulk_array(&mut client.reply, names);
    Ok(())
}

fn commands(client: &Client) -> impl Iterator<Item = &'static CommandSpec> + use<> {
    let built_in = top_level().iter().flat_map(|spec| std::iter::once(spec).chain(spec.subcommands)).copied();
    built_in.chain(client.node.scripting().plugins().table.specs())
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// ACL LIST.
pub fn list(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let users = client.session.live.settings.users.iter();
    bulk_array(&mut client.reply, users.map(|user| user.line()));
    Ok(())
}

/// ACL GETUSER username.
pub fn getuser(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    match client.session.live.settings.users.get(args.at(2)) {
        Some(user) => user.describe(&mut client.reply),
        None => client.reply.null(),
    }
    Ok(())
}

/// ACL GENPASS \[bits\].
pub fn genpass(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let bits = match (args.len(), args.get(2)) {
        (3, Some(bits)) => parse_i64(bits).ok_or(CommandError::NotAnInteger)?,
        (2, _) => PASSWORD_BITS,
        _ => return Err(super::wrong_subcommand(args, "ACL")),
    };
    let digits = usize::try_from(bits).ok().filter(|_| (1..=PASSWORD_BITS_MAX).contains(&bits));
    let digits = digits.map(|bits| bits.div_ceil(4)).ok_or(CommandError::Text(
        "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096",
    ))?;
    let mut bytes = vec![0; digits.div_ceil(2)];
    random::fill(&mut bytes);
    client.reply.bulk(&hexadecimal(&bytes).as_bytes()[..digits]);
    Ok(())
}

/// ACL DRYRUN username command \[arg ...\].
pub fn dryrun(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let request = args.skip(3);
    let found = super::command::with_catalog(client, |catalog, _| catalog.lookup(request.at(0), request.get(1)));
    let user = client.session.live.settings.users.get(args.at(2));
    let user = user.ok_or_else(|| CommandError::repeats("ERR User '", args.at(2), "' not found"))?;
    match found {
        Lookup::Found(command) => {
            let spec = command.spec();
            check_arity(spec, request.len()).map_err(|_| CommandError::WrongArity(spec.name))?;
            let request = client.session.acl_request(command, &request);
            match user.check(&request) {
                Ok(()) => client.reply.ok(),
                Err(denial) => client.reply.bulk(&denial.detailed(user.name(), &request)),
            }
            Ok(())
        }
        Lookup::MissingSubcommand(spec) => Err(CommandError::WrongArity(spec.name)),
        Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) => {
            Err(CommandError::repeats("ERR Command '", request.at(0), "' not found"))
        }
    }
}

/// ACL LOG \[count | RESET\].
pub fn log(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    at_most(args, 3, "ACL")?;
    if args.is(2, "RESET") {
        client.node.acl_log().clear();
        client.reply.ok();
        return Ok(());
    }
    let wanted = match args.get(2) {
        // A negative number wants none.
        Some(count) => usize::try_from(parse_i64(count).ok_or(CommandError::NotAnInteger)?).unwrap_or(0),
        None => LOG_ANSWERED,
    };
    client.node.acl_log().write(wanted, client.batch.now_ms, &mut client.reply);
    Ok(())
}

/// ACL SETUSER username \[rule ...\].
pub fn setuser(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let rules: Vec<&[u8]> = args.from(3).collect();
    change_users(client, &[args.at(2)], |settings| {
        let changed = settings.users.change(args.at(2), &rules, settings.channel_default());
        changed.map(|()| None).map_err(|error| CommandError::Owned(format!("ERR {error}")))
    })
}

/// Puts the users in force as `edit` leaves them, on all nodes of a group. Replies with its count, or else with OK.
fn change_users(
    client: &mut Client,
    named: &[&[u8]],
    edit: impl FnOnce(&mut ConfigValues) -> Result<Option<usize>, CommandError>,
) -> Result<(), CommandError> {
    // The view comes first, because its users are in force before it is published.
    if let Some(view) = client.node.group().view() {
        let before = client.node.configuration().current();
        let mut settings = before.settings.clone();
        let count = edit(&mut settings)?;
        if admits_members(&client.node, &before.settings.users) && !admits_members(&client.node, &settings.users) {
            return Err(LOCKS_MEMBERS_OUT);
        }
        let changes = changed_users(&before.settings.users, &settings.users, named);
        return give_order(client, Order::SetUsers { changes, seen: view.map_index }, count);
    }
    let count = client.node.change_users(Some(client.shared.id), edit)?;
    recheck_user(&mut client.session);
    match count {
        Some(count) => client.reply.count(count),
        None => client.reply.ok(),
    }
    Ok(())
}

/// ACL DELUSER username \[username ...\].
pub fn deluser(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.from(2).any(|name| name == DEFAULT_USER) {
        return Err(CommandError::Text("ERR The 'default' user cannot be removed"));
    }
    let names: Vec<&[u8]> = args.from(2).collect();
    change_users(client, &names, |settings| Ok(Some(names.iter().filter(|name| settings.users.remove(name)).count())))
}

fn acl_file(client: &Client) -> Result<PathBuf, CommandError> {
    const NO_FILE: &str = "ERR This Redis instance is not configured to use an ACL file. Set aclfile and restart, or \
                           store the users in the configuration file with CONFIG REWRITE";
    let name = client.live().settings.filled(ConfigKey::AclFile).ok_or(CommandError::Text(NO_FILE))?;
    Ok(OsString::from_vec(name).into())
}

/// ACL LOAD: all users of the file, or no change.
pub fn load(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    const UNCHANGED: &str = "WARNING: ACL errors detected, no change to the previously active ACL rules was performed";
    let path = acl_file(client)?;
    let mut foreseen = client.live().settings.clone();
    let read = move || {
        let text = process::read_file(&path).map(Secret::from).map_err(|error| {
            CommandError::Owned(format!("ERR Error loading ACLs, opening file '{}': {error}", path.display()))
        })?;
        if foreseen.reload_users(&text).is_ok() {
            last_guard::record(&foreseen);
        }
        Ok::<_, CommandError>(text)
    };
    call_blocking(client, read, |client, text| {
        let text = text?;
        change_users(client, &[], |settings| {
            let loaded = settings.reload_users(&text);
            loaded.map(|()| None).map_err(|errors| CommandError::Owned(format!("ERR {errors} {UNCHANGED}")))
        })
    })
}

/// ACL SAVE: replaces the file in one step.
pub fn save(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (path, node) = (acl_file(client)?, client.node.clone());
    let write = move || {
        let _alone = node.configuration().saving.lock();
        let live = node.configuration().current();
        let users = live.settings.users.clone();
        let written = process::replace_file(&path, &live.settings.acl_file_text());
        let written = written.inspect(|()| last_guard::record(&live.settings));
        written.map(|()| node.group().note_stored_users(users)).map_err(|error| {
            tracing::warn!("ACL SAVE failed: {}: {error}. The file and its folder must be writable", path.display());
            CommandError::Owned(format!("ERR There was an error trying to save the ACLs: {error}"))
        })
    };
    call_blocking(client, write, |client, written| written.map(|()| client.reply.ok()))
}

const HELP: &[&str] = &[
    "CAT [<category>]",
    "    List the commands of a category, or the categories.",
    "DELUSER <username> [<username> ...]",
    "    Delete users and close their connections.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Tell whether a user may run a command, without running it.",
    "GENPASS [<bits>]",
    "    Make up a password of so many bits, 256 if not said.",
    "GETUSER <username>",
    "    Describe a user.",
    "LIST",
    "    List the users as a configuration file would have them.",
    "LOAD",
    "    Replace all users by those of the ACL file.",
    "LOG [<count> | RESET]",
    "    List what was refused lately, or forget it.",
    "SAVE",
    "    Write all users to the ACL file.",
    "SETUSER <username> [<rule> ...]",
    "    Create a user, or change one.",
    "USERS",
    "    List the names of the users.",
    "WHOAMI",
    "    Answer the user of this connection.",
];

/// ACL HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    simurgh_protocol::command::replies::help("ACL", HELP, &mut client.reply);
    Ok(())
}
