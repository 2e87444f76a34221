//! ACL: access control, of which there is one user, `default`, who may do everything and whose password is `requirepass`.
//!
//! What describes users and commands answers as Redis does of such a user. What would make another says that there is none.
//! Nothing is ever refused for want of a right, so the log of refusals has passwords only.

use crate::access::log::Attempt;
use crate::client::Client;
use crate::registry::line::line;
use sha2::{Digest, Sha256};
use simurgh_kernel::{random, time};
use simurgh_protocol::command::{Categories, CommandSpec, Lookup, check_arity, top_level};
use simurgh_protocol::config::{ConfigKey, Password};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

const DEFAULT: &str = "default";
/// How many entries ACL LOG answers when nobody says.
const LOG_ANSWERED: usize = 10;
/// Bits of the longest password that ACL GENPASS makes up.
const PASSWORD_BITS_MAX: i64 = 4096;
/// Bits of a password when the request does not say.
const PASSWORD_BITS: i64 = 256;

/// ACL WHOAMI.
pub fn whoami(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.bulk(DEFAULT.as_bytes());
    Ok(())
}

/// ACL USERS.
pub fn users(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.array(1);
    client.reply.bulk(DEFAULT.as_bytes());
    Ok(())
}

/// ACL CAT \[category\].
pub fn cat(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let names: Vec<&str> = match (args.len(), args.get(2)) {
        (3, Some(name)) => {
            let category = Categories::listed().find(|(_, known)| known.as_bytes()[1..].eq_ignore_ascii_case(name));
            let (category, _) = category.ok_or_else(|| CommandError::repeats("ERR Unknown category '", name, "'"))?;
            commands().filter(|spec| spec.categories.contains(category)).map(|spec| spec.name).collect()
        }
        (2, _) => Categories::listed().map(|(_, name)| &name[1..]).collect(),
        _ => return Err(super::wrong_subcommand(args, "ACL")),
    };
    client.reply.array(names.len());
    names.iter().for_each(|name| client.reply.bulk(name.as_bytes()));
    Ok(())
}

fn commands() -> impl Iterator<Item = &'static CommandSpec> {
    top_level().iter().flat_map(|spec| std::iter::once(spec).chain(spec.subcommands)).copied()
}

/// The SHA-256 of each password.
fn password_hashes(client: &Client) -> Vec<String> {
    let hash = |password: &Password| match password {
        Password::Plain(text) => sha256(text),
        Password::Sha256(digits) => digits.clone(),
    };
    client.live().config.require_pass.iter().flatten().map(hash).collect()
}

/// In hexadecimal digits.
pub(super) fn sha256(password: &[u8]) -> String {
    hexadecimal(&Sha256::digest(password))
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// ACL LIST.
pub fn list(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let line = match password_hashes(client).join(" #").as_str() {
        "" => format!("user {DEFAULT} on nopass sanitize-payload ~* &* +@all"),
        hashes => format!("user {DEFAULT} on sanitize-payload #{hashes} ~* &* +@all"),
    };
    client.reply.array(1);
    client.reply.bulk(line.as_bytes());
    Ok(())
}

/// ACL GETUSER username.
pub fn getuser(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.at(2) != DEFAULT.as_bytes() {
        client.reply.null();
        return Ok(());
    }
    let hashes = password_hashes(client);
    let flags: &[&str] =
        if hashes.is_empty() { &["on", "nopass", "sanitize-payload"] } else { &["on", "sanitize-payload"] };
    let reply = &mut client.reply;
    reply.map(6);
    reply.bulk(b"flags");
    reply.set(flags.len());
    flags.iter().for_each(|flag| reply.bulk(flag.as_bytes()));
    reply.bulk(b"passwords");
    reply.array(hashes.len());
    hashes.iter().for_each(|hash| reply.bulk(hash.as_bytes()));
    for (name, rule) in [("commands", "+@all"), ("keys", "~*"), ("channels", "&*")] {
        reply.bulk(name.as_bytes());
        reply.bulk(rule.as_bytes());
    }
    reply.bulk(b"selectors");
    reply.array(0);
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

/// ACL DRYRUN username command \[arg ...\]: `default` may do everything that is a command with so many arguments.
pub fn dryrun(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.at(2) != DEFAULT.as_bytes() {
        return Err(CommandError::repeats("ERR User '", args.at(2), "' not found"));
    }
    let request = args.skip(3);
    match client.node.configuration.renames.lookup(request.at(0), request.get(1)) {
        Lookup::Found(command) => {
            let spec = command.spec();
            check_arity(spec, request.len()).map_err(|_| CommandError::WrongArity(spec.name))?;
            client.reply.ok();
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
    if args.len() > 3 {
        return Err(super::wrong_subcommand(args, "ACL"));
    }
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
pub fn setuser(_client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    Err(CommandError::Text(
        "ERR users cannot be made or changed yet: there is only 'default', whose password CONFIG SET requirepass changes",
    ))
}

/// ACL DELUSER username \[username ...\]: nobody else is there to be deleted.
pub fn deluser(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.from(2).any(|name| name == DEFAULT.as_bytes()) {
        return Err(CommandError::Text("ERR The 'default' user cannot be removed"));
    }
    client.reply.integer(0);
    Ok(())
}

const NO_FILE: CommandError = CommandError::Text(
    "ERR This server is not configured to use an ACL file: there is only the user 'default', whose password is requirepass",
);

fn file_refusal(client: &Client) -> CommandError {
    if client.live().settings.text(ConfigKey::AclFile).is_empty() {
        return NO_FILE;
    }
    CommandError::Text("ERR The ACL file is read at the start only; edit it and restart the server")
}

/// ACL LOAD.
pub fn load(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    Err(file_refusal(client))
}

/// ACL SAVE.
pub fn save(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    Err(file_refusal(client))
}

const HELP: &[&str] = &[
    "CAT [<category>]",
    "    List the commands of a category, or the categories.",
    "DELUSER <username> [<username> ...]",
    "    Delete users. There is none but 'default', who stays.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Tell whether a user may run a command, without running it.",
    "GENPASS [<bits>]",
    "    Make up a password of so many bits, 256 if not said.",
    "GETUSER <username>",
    "    Describe a user.",
    "LIST",
    "    List the users as a configuration file would have them.",
    "LOG [<count> | RESET]",
    "    List what was refused lately, or forget it.",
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

/// A client has named a user that there is not, or a wrong password, with `object`.
#[cold]
pub(super) fn refused(client: &mut Client, object: &[u8], username: &[u8]) {
    client.node.stats.acl_access_denied_auth.add(1);
    client.publish();
    let context = if client.batch.executing.is_some() { "multi" } else { "toplevel" };
    let attempt = Attempt { context, object: object.to_vec(), username: username.to_vec() };
    let line = line(&client.shared);
    let len_max = client.live().config.acl_log_len_max;
    client.node.acl_log().add(attempt, line, time::wall_ms(), len_max);
}
