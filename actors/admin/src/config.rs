//! CONFIG: reads and changes the configuration.
//!
//! CONFIG SET is atomic. It computes and validates all changes first, then applies their effects and replaces the
//! configuration.

use super::durability::wait_while;
use super::persistence::begin;
use simurgh_group::{check_directives, conflict_with_group, move_sentinel_port};
use simurgh_kernel::{probe, process};
use simurgh_log::{AofStage, BacklogLimits, FsyncMode, LogEvent, StreamEvent, mode_of};
use simurgh_node::Node;
use simurgh_node::access::last_guard;
use simurgh_node::access::tls::LoadedTls;
use simurgh_node::client::Client;
use simurgh_node::client::blocking::call_blocking;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_node::listening::{BindError, ListenAddresses};
use simurgh_node::registry::inbox::ConnectionMessage;
use simurgh_node::replies::text_field;
use simurgh_protocol::acl::DEFAULT_USER;
use simurgh_protocol::command::replies::help as write_help;
use simurgh_protocol::config::{
    Config, ConfigChange, ConfigEffect, ConfigKey, ConfigSupport, ConfigValues, SetError, rewrite as rewritten,
};
use simurgh_protocol::secret::{FRAMING_BYTES_MAX, Secret, SecretWords};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::persistence::snapshotter::SnapshotJob;
use simurgh_store::shard::AllShards;
use std::ffi::OsStr;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

const AOF_FAILED: &str = "Unable to turn on AOF. Check server logs.";
const SECRET_IS_FIXED: &str =
    "the group-secret of a node of a group changes only with a restart, or by a swap with group-second-secret";

/// CONFIG GET pattern \[pattern ...\].
pub fn get(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let patterns: Vec<&[u8]> = args.from(2).collect();
    let found = client.node.configuration().current().settings.get(&patterns);
    let is_secret = |name: &[u8]| ConfigKey::named(name).is_some_and(|key| key.row().secret);
    if found.iter().any(|(name, value)| !value.is_empty() && is_secret(name)) {
        let bytes_max = found.iter().map(|(name, value)| name.len() + value.len() + 3 * FRAMING_BYTES_MAX).sum();
        client.reply.expect_secret(bytes_max);
    }
    client.reply.map(found.len());
    found.into_iter().for_each(|(name, value)| text_field(&mut client.reply, &name, &Secret::from(value)[..]));
    Ok(())
}

/// CONFIG SET parameter value \[parameter value ...\]. All shards are held: the log begins between two commands.
pub fn set(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let words: Vec<&[u8]> = args.from(2).collect();
    let node = client.node.clone();
    let alone = node.configuration().changing.lock();
    let is_local = client.shared.address.remote.is_local();
    let change = node.configuration().current().settings.change(&words, is_local).map_err(refusal)?;
    if !client.session.rules.is_nested && change.named.iter().all(|key| is_about_sockets(*key)) {
        drop(alone);
        return set_sockets(client, SecretWords::new(words.iter().map(|word| word.to_vec()).collect()));
    }
    check_aof(&node, &change).map_err(refusal)?;
    let switches_aof = change.changed.contains(&ConfigKey::AppendOnly);
    let undo = switches_aof.then(|| words_of(&node.configuration().current().settings, &change.changed));
    let names_import_mode = change.named.contains(&ConfigKey::ImportMode);
    put_in_force(&node, &node.store().shards().of_command(shards), change).map_err(refusal)?;
    if names_import_mode {
        super::import::note_mode_set_by(client);
    }
    client.session.refresh();
    client.choose_expiry();
    match undo {
        Some(undo) if client.live().config.append_only => {
            start_aof(client, shards);
            if !client.session.rules.is_nested {
                return LateReply::confirm(client, GivenUp::Never, confirm_aof(node.clone(), undo));
            }
        }
        Some(_) => return stop_aof(client, shards),
        None => {}
    }
    client.reply.ok();
    Ok(())
}

/// Applies a change with all its effects, except the start and the end of the append-only file.
///
/// The shards are suspended, so that each request is admitted and committed under the same settings.
pub(crate) fn put_in_force(node: &Arc<Node>, _all: &AllShards<'_>, change: ConfigChange) -> Result<(), SetError> {
    let effects = effects_of(&change);
    PreparedChange::of(change)?.apply(node)?;
    effects.into_iter().for_each(|(effect, _)| perform(node, effect, &node.configuration().current().config));
    Ok(())
}

/// The arguments of a CONFIG SET that gives `keys` these values.
fn words_of(settings: &ConfigValues, keys: &[ConfigKey]) -> SecretWords {
    let names: Vec<&[u8]> = keys.iter().map(|key| key.row().name.as_bytes()).collect();
    SecretWords::new(settings.get(&names).into_iter().flat_map(|(name, value)| [name, value]).collect())
}

fn refusal(error: SetError) -> CommandError {
    match &error {
        SetError::Unknown { name } => {
            CommandError::repeats("ERR Unknown option or number of arguments for CONFIG SET - '", name, "'")
        }
        SetError::Syntax | SetError::Failed { .. } => CommandError::Owned(error.to_string()),
    }
}

/// These keys make the server read certificates or look up names, and concern no shard.
fn is_about_sockets(key: ConfigKey) -> bool {
    key.row().name.starts_with("tls-") || key.row().effect == Some(ConfigEffect::Listen)
}

/// CONFIG SET of keys about sockets, while other clients go on. It begins again if one of them changes the configuration.
fn set_sockets(client: &mut Client, words: SecretWords) -> Result<(), CommandError> {
    let before = client.node.configuration().current();
    let borrowed: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    let change = before.settings.change(&borrowed, client.shared.address.remote.is_local()).map_err(refusal)?;
    let prepare = move || PreparedChange::of(change);
    call_blocking(client, prepare, move |client, prepared| {
        let node = client.node.clone();
        let alone = node.configuration().changing.lock();
        if !Arc::ptr_eq(&before, &node.configuration().current()) {
            drop(alone);
            return set_sockets(client, words);
        }
        prepared.and_then(|prepared| prepared.apply(&node)).map_err(refusal)?;
        client.session.refresh();
        client.reply.ok();
        Ok(())
    })
}

/// Each effect of a change once, with a key that has it.
fn effects_of(change: &ConfigChange) -> Vec<(ConfigEffect, ConfigKey)> {
    let mut effects: Vec<_> = change.changed.iter().filter_map(|key| Some((key.row().effect?, *key))).collect();
    effects.sort_by_key(|(effect, _)| *effect);
    effects.dedup_by_key(|(effect, _)| *effect);
    effects
}

/// A change whose files are read and whose names are looked up.
struct PreparedChange {
    change: ConfigChange,
    tls: Option<Option<LoadedTls>>,
    /// The addresses to listen on from now on, and a key that has changed them.
    addresses: Option<(ListenAddresses, ConfigKey)>,
}

impl PreparedChange {
    /// May block.
    fn of(change: ConfigChange) -> Result<Self, SetError> {
        let tls = reload_tls(&change.named, &change.settings)?;
        let mut addresses = None;
        for (effect, key) in effects_of(&change) {
            if effect == ConfigEffect::MoveData {
                return Err(SetError::failed(key, "the data folder cannot change while the server runs; restart it"));
            }
            if effect == ConfigEffect::Listen {
                let found = ListenAddresses::of(&change.settings.config());
                addresses = Some((found.map_err(|error| cannot_listen(key, &error))?, key));
            }
        }
        Ok(Self { change, tls, addresses })
    }

    /// Binds the addresses, which may still fail, and puts the change in force. The caller holds `Configuration::changing`.
    fn apply(self, node: &Arc<Node>) -> Result<(), SetError> {
        if node.store().log().status().is_in_group && !self.change.changed.is_empty() {
            check_password_change(node, &self.change)?;
            let moves = self.addresses.as_ref().map(|(_, key)| *key);
            let secrets_of = |settings: &ConfigValues| {
                (settings.secret(ConfigKey::GroupSecret), settings.secret(ConfigKey::GroupSecondSecret))
            };
            let (first, second) = secrets_of(&node.configuration().current().settings);
            let is_prepared = second.is_some() && secrets_of(&self.change.settings) == (second, first);
            let secret = Some(ConfigKey::GroupSecret).filter(|key| self.change.changed.contains(key) && !is_prepared);
            let name = Some(ConfigKey::GroupName).filter(|key| self.change.changed.contains(key));
            conflict_with_group(&self.change.settings.config())
                .or(moves.map(|key| (key, "the addresses of a node of a group change only with a restart")))
                .or(secret.map(|key| (key, SECRET_IS_FIXED)))
                .or(name.map(|key| (key, "the name of a group changes only with a restart of all its nodes")))
                .map_or(Ok(()), |(key, why)| Err(SetError::failed(key, why)))?;
            check_directives(&self.change.settings)
                .map_err(|error| SetError::failed(self.change.changed[0], error.to_string()))?;
            let port = ConfigKey::GroupSentinelPort;
            if self.change.changed.contains(&port) {
                move_sentinel_port(node, &self.change.settings.config(), self.change.settings.number(port))
                    .map_err(|error| SetError::failed(port, error.to_string()))?;
            }
        }
        if let Some((addresses, key)) = &self.addresses {
            node.listening().listen_at(addresses).map_err(|error| cannot_listen(*key, &error))?;
        }
        if let Some(tls) = self.tls {
            if let Some(loaded) = &tls {
                loaded.log_warnings();
            }
            node.tls().replace(tls);
        }
        if !self.change.is_empty {
            let before = node.configuration().current();
            warn_of_lost_effects(&before.settings, &self.change.settings);
            node.configuration().replace(self.change.settings);
            if self.change.changed.iter().any(|key| key.row().secret) {
                // An idle client would keep the old settings, and so the old password, until its next request.
                node.clients().all().iter().for_each(|client| client.inbox.send(ConnectionMessage::UserChanged));
            }
            if let Some(engine) = node.store().engine() {
                engine.follow_change(&before.config, &node.configuration().current().config);
            }
        }
        Ok(())
    }
}

/// A change of one setting may take the effect from another.
fn warn_of_lost_effects(before: &ConfigValues, after: &ConfigValues) {
    let is_new =
        |key: ConfigKey| key.row().state == ConfigSupport::Works && before.without_meaning().all(|(old, _)| old != key);
    for (key, reason) in after.without_meaning().filter(|&(key, _)| is_new(key)) {
        tracing::warn!("{} has no effect: {reason}", key.row().name);
    }
}

/// Once a group keeps the user `default`, its rules replace `requirepass` at every start. So `requirepass` may only follow them.
fn check_password_change(node: &Node, change: &ConfigChange) -> Result<(), SetError> {
    let map = node.group().view().and_then(|view| view.map.clone());
    if !change.changed.contains(&ConfigKey::RequirePass) || !map.is_some_and(|map| map.users.contains_key(DEFAULT_USER))
    {
        return Ok(());
    }
    let before = node.configuration().current();
    if before.settings.users.default_user().line() == change.settings.users.default_user().line() {
        return Ok(());
    }
    let why = "the group keeps the user default, so a restart would undo this. Use ACL SETUSER default";
    Err(SetError::failed(ConfigKey::RequirePass, why))
}

/// The next TLS context, if a `tls-` key is named. Unlike an effect, this also happens when a path keeps its value.
fn reload_tls(named: &[ConfigKey], settings: &ConfigValues) -> Result<Option<Option<LoadedTls>>, SetError> {
    let Some(&key) = named.iter().find(|key| key.row().name.starts_with("tls-")) else { return Ok(None) };
    LoadedTls::load_while_serving(settings)
        .map(Some)
        .map_err(|error| SetError::failed(key, format!("Unable to update TLS configuration: {error}")))
}

/// Logs the cause, and returns what the client is told.
fn cannot_listen(key: ConfigKey, error: &BindError) -> SetError {
    tracing::warn!("{error}");
    if key == ConfigKey::Bind {
        SetError::failed(key, "Failed to bind to specified addresses.")
    } else {
        SetError::failed(key, "Unable to listen on this port. Check server logs.")
    }
}

/// The part of an effect that follows once the new configuration is in force.
fn perform(node: &Node, effect: ConfigEffect, config: &Config) {
    let log = node.store().log();
    match effect {
        ConfigEffect::SetFsync if node.store().log().status().is_in_group => log.tell(LogEvent::durability_of(config)),
        ConfigEffect::SetFsync if log.status().mode != FsyncMode::Off => log.tell(LogEvent::ModeSet(mode_of(config))),
        ConfigEffect::SetTimestamps => node.store().set_timestamps(config.aof_tells_time),
        ConfigEffect::SetShrinking => node.store().layout().library.set_mode(config.packing.shrinking),
        ConfigEffect::LimitClients => {
            node.clients().enforce_limits(&node.configuration().current());
            node.store().log().tell_stream(StreamEvent::LimitsSet(BacklogLimits::of(config)));
        }
        ConfigEffect::ConfigureLog => node.process().configure_log.into_iter().for_each(|configure| configure(config)),
        ConfigEffect::SwitchAof | ConfigEffect::MoveData | ConfigEffect::Listen | ConfigEffect::SetFsync => {}
    }
}

/// The append-only file begins with a base of the current data, and records every change from then on.
fn start_aof(client: &mut Client, shards: &mut dyn Shards) {
    client.node.store().enable_aof(&client.node.store().shards().of_command(shards));
    // Half of a transaction must not be part of the base.
    let may_begin = !client.session.rules.is_nested && client.node.store().log().status().stage == AofStage::Scheduled;
    if !may_begin || begin(client, shards, SnapshotJob::Rewrite).is_none() {
        tracing::info!("The append-only file starts when the running snapshot, transaction or load has ended");
    }
}

/// The append-only file ends behind the commands that preceded this one.
fn stop_aof(client: &mut Client, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let marking = client.node.store().mark_log_given_up();
    if client.session.rules.is_nested {
        client.node.store().disable_aof(&client.node.store().shards().of_command(shards));
        simurgh_kernel::core::spawn(marking);
        client.reply.ok();
        return Ok(());
    }
    client.commit_so_far(shards);
    client.node.store().disable_aof(&client.node.store().shards().of_command(shards));
    LateReply::start(client, GivenUp::Never, marking, |client, ()| {
        client.reply.ok();
        Ok(())
    })
}

/// Refuses `appendonly yes` if the file is known to fail. A start that waits for a snapshot or a transaction has only this check.
fn check_aof(node: &Node, change: &ConfigChange) -> Result<(), SetError> {
    if !change.named.contains(&ConfigKey::AppendOnly) || !change.settings.on(ConfigKey::AppendOnly) {
        return Ok(());
    }
    let names = change.settings.config().names;
    let data_folder = Path::new(OsStr::from_bytes(&names.dir));
    let folder = data_folder.join(&names.append_dir_name);
    let probed = match probe::writable_folder(&folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => probe::writable_folder(data_folder),
        probed => probed,
    };
    let cause = match probed {
        Err(error) if error.kind() != ErrorKind::Unsupported => error.to_string(),
        _ if node.store().log().status().stage == AofStage::Failed => {
            "its last rewrite has failed, and BGREWRITEAOF tries again".to_owned()
        }
        _ => return Ok(()),
    };
    tracing::warn!("The append-only file in {} cannot be written: {cause}", folder.display());
    Err(SetError::failed(ConfigKey::AppendOnly, AOF_FAILED))
}

/// Waits until the file is created. If it cannot be, `undo` takes the whole CONFIG SET back.
async fn confirm_aof(node: Arc<Node>, undo: SecretWords) -> Result<(), CommandError> {
    wait_while(node.clone(), &[AofStage::Opening]).await;
    let has_failed =
        || node.store().log().status().stage == AofStage::Failed && !node.store().log().status().is_stalled;
    if !has_failed() {
        return Ok(());
    }
    let all = node.store().shards().suspend().await;
    let _alone = node.configuration().changing.lock();
    if !has_failed() {
        return Ok(());
    }
    let undo: Vec<&[u8]> = undo.iter().map(Vec::as_slice).collect();
    let change = node.configuration().current().settings.change(&undo, true);
    change.and_then(|change| put_in_force(&node, &all, change)).map_err(refusal)?;
    node.store().disable_aof(&all);
    Err(refusal(SetError::failed(ConfigKey::AppendOnly, AOF_FAILED)))
}

/// CONFIG REWRITE: the file brought up to date, in one step.
pub fn rewrite(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let Some(path) = client.node.process().config_file.clone() else {
        return Err(CommandError::Text("ERR The server is running without a config file"));
    };
    let node = client.node.clone();
    let write = move || rewrite_file(&node, Path::new(&path));
    call_blocking(client, write, |client, written| written.map(|()| client.reply.ok()))
}

fn rewrite_file(node: &Node, path: &Path) -> Result<(), CommandError> {
    let _alone = node.configuration().saving.lock();
    let old = match process::read_file(path) {
        Ok(old) => Secret::from(old),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Secret::default(),
        Err(error) => return Err(CommandError::Owned(format!("ERR Rewriting config file: {error}"))),
    };
    simurgh_protocol::text::decode(&old)
        .map_err(|error| CommandError::Owned(format!("ERR Rewriting config file: {error}")))?;
    let live = node.configuration().current();
    reconcile_acl_file(&live.settings)?;
    replace_file(path, &Secret::from(rewritten(&old, &live.settings)))?;
    last_guard::record(&live.settings);
    if live.settings.filled(ConfigKey::AclFile).is_none() {
        node.group().note_stored_users(live.settings.users.clone());
    }
    tracing::info!(file = %path.display(), "CONFIG REWRITE executed with success");
    Ok(())
}

/// Carries a new `requirepass` into the ACL file, because a start refuses files that disagree about it.
fn reconcile_acl_file(settings: &ConfigValues) -> Result<(), CommandError> {
    let Some(name) = settings.filled(ConfigKey::AclFile) else { return Ok(()) };
    let path = Path::new(OsStr::from_bytes(&name));
    let old = process::read_file(path).ok().map(Secret::from);
    let new = old.and_then(|old| settings.reconciled_acl_file(&old));
    new.map_or(Ok(()), |new| replace_file(path, &Secret::from(new)))
}

fn replace_file(path: &Path, text: &[u8]) -> Result<(), CommandError> {
    process::replace_file(path, text).map_err(|error| {
        tracing::warn!("CONFIG REWRITE failed: {}: {error}. The file and its folder must be writable", path.display());
        CommandError::Owned(format!("ERR Rewriting config file: {error}"))
    })
}

/// CONFIG RESETSTAT.
pub fn resetstat(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let node = &client.node;
    node.stats().reset();
    node.stats().commands.reset();
    node.stats().samples.reset();
    for index in 0..node.store().layout().shards {
        shards.shard(index).stats = simurgh_storage::ShardStats::default();
    }
    client.reply.ok();
    Ok(())
}

/// CONFIG HELP.
pub fn help(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let lines = [
        "GET <pattern>",
        "    List the parameters whose names match the glob-like <pattern>, with their values.",
        "SET <directive> <value>",
        "    Change parameters: all of those that are named, or none.",
        "RESETSTAT",
        "    Set the statistics of INFO back to zero.",
        "REWRITE",
        "    Write the configuration to its file.",
    ];
    write_help("CONFIG", &lines, &mut client.reply);
    Ok(())
}
