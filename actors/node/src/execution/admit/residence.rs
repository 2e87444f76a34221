//! With a storage engine: lets a request wait, with no shard held, for its cold keys or for an overdue checkpoint.
//!
//! This only spares other clients a stall. A command that still finds a key cold reads it itself (`storage::residence`).

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::session::Session;
use crate::client::wait::{Attendant, GivenUp};
use crate::execution::eviction::dropping::drop_everything;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, DataCommand, Lookup, OtherDatabases};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_script_registry::intent::may_write;
use simurgh_storage::cold::{LoadError, Need};
use simurgh_storage::pages::PageRequest;
use simurgh_storage::residence::{each_needed_key, is_ready, load_for, may_overwrite_unread, need_of};
use simurgh_storage::{Key, Shards};
use simurgh_store::persistence::engine::{
    AlwaysResident, Loads, StorageEngine, WantedValues, fetch_pages, fetch_pinned, fetch_small, page_terms,
};
use simurgh_store::shard::hold::{HeldShards, ShardHold};
use simurgh_store::shard::pages::WantedPages;
use simurgh_store::shard::placement::Placement;
use std::collections::BTreeSet;
use std::pin::pin;

/// A run may end after any request, and the rest of it is then checked again.
const CHECKED_AHEAD_MAX: usize = 16;

const DISK_SHORT: &str = "OOM command not allowed when the disk has less room than 'engine-disk-reserve'.";
const INDEXES_FULL: &str = "OOM command not allowed when search indexes fill three quarters of 'maxmemory'.";
const LABELS_FULL: &str = "OOM command not allowed when the labels of time series fill three quarters of 'maxmemory'.";
const FULL: &str = "OOM command not allowed when the data exceeds 'engine-max-size'.";

/// The database that is selected once a command has run in `database`.
pub(crate) fn database_after(command: Command, args: &Args<'_>, database: usize, databases: usize) -> usize {
    if command.spec().other_databases != OtherDatabases::Selects {
        return database;
    }
    let number = parse_i64(args.at(1)).and_then(|number| usize::try_from(number).ok());
    number.filter(|number| *number < databases).unwrap_or(database)
}

fn replaces_databases(command: Command) -> bool {
    matches!(command.spec().name, "flushall" | "flushdb" | "swapdb")
}

fn is_blocking_write(command: Command) -> bool {
    matches!(command, Command::Data(_)) && command.spec().flags.contains(CommandFlags::BLOCKING | CommandFlags::WRITE)
}

fn counts_keys(command: Command) -> bool {
    matches!(command, Command::Data(DataCommand::Dbsize | DataCommand::Randomkey))
}

/// The keys of one client's requests, as far as a storage engine cares.
pub struct Residence<'a>(pub &'a Session);

impl<'a> Residence<'a> {
    /// Calls `with` for the database, the key and the need of each key that a command will use. EXEC uses those of its transaction.
    pub(crate) fn each_key<'k>(
        &self,
        command: Command,
        args: &Args<'k>,
        with: &mut dyn FnMut(usize, Key<'k>, Need, PageRequest<'k>),
    ) where
        'a: 'k,
    {
        let (layout, mut database) = (self.0.node.store.layout(), self.0.database);
        let terms = page_terms(&self.0.live.config, false);
        let mut of_command = |command: Command, args: &Args<'k>| {
            database = database_after(command, args, database, layout.databases);
            if command.spec().has_keys() && !self.overwrites_unread(command, args) {
                each_needed_key(command, args, (database, layout.databases), |database, word, need| {
                    with(
                        database,
                        layout.hasher.key(args.at(word)),
                        need,
                        PageRequest { command, args: *args, word, terms },
                    );
                });
            }
        };
        match self.0.transaction_run_by(command) {
            Some(transaction) => transaction.commands().for_each(|(command, args)| of_command(command, &args)),
            None => of_command(command, args),
        }
    }

    #[inline]
    fn overwrites_unread(&self, command: Command, args: &Args<'_>) -> bool {
        let (Command::Data(command), Some(engine)) = (command, self.0.node.store.engine()) else { return false };
        may_overwrite_unread(command, args, &self.0.live.storage) && engine.takes_unread_keys()
    }

    fn is_resident(&self, command: Command, args: &Args<'_>, shards: &mut dyn Shards) -> bool {
        let engine = self.0.node.store.engine();
        let mut is_resident = !(counts_keys(command) && engine.is_some_and(|engine| engine.has_unread_keys()));
        self.each_key(command, args, &mut |database, key, need, request| {
            let index = self.0.node.store.layout().shard_of(&key);
            is_resident &=
                !shards.held().has(index) || is_ready(shards.shard(index).database(database), &key, need, &request);
        });
        is_resident
    }

    /// The first of these admitted requests, as far as they can run now.
    #[inline(never)]
    pub(super) fn ready<'r>(
        &self,
        requests: &'r [Prepared],
        incoming: &Incoming,
        held: &mut ShardHold<'_>,
    ) -> &'r [Prepared] {
        let (session, set) = (self.0, held.set());
        let Some(engine) = session.node.store.engine().filter(|_| !session.live.config.engine_drops_keys) else {
            return &[];
        };
        let hinders_writes = engine.hinders_writes(&session.live.config) || self.cache_filled_by().is_some();
        let mut may_run = |next: &Prepared, data: DataCommand| {
            let (command, args) = (Command::Data(data), incoming.args(next));
            if hinders_writes && data.spec().flags.contains(CommandFlags::WRITE) {
                return false;
            }
            match next.placement {
                Placement::Key(place) if data.spec().other_databases == OtherDatabases::None => {
                    let (key, shard) = (Key { bytes: args.at(1), hash: place.hash }, held.get(place.shard()));
                    let database = shard.database(session.database);
                    let request =
                        || PageRequest { command, args, word: 1, terms: page_terms(&session.live.config, false) };
                    self.overwrites_unread(command, &args)
                        || database.is_plainly_readable(&key)
                        || is_ready(database, &key, need_of(command, &args), &request())
                }
                Placement::Key(_) | Placement::Shards(_) => self.is_resident(command, &args, &mut HeldShards(held)),
            }
        };
        let is_due =
            |next: &&Prepared| next.placement.is_within(&set) && next.plain.is_some_and(|data| may_run(next, data));
        &requests[..requests.iter().take(CHECKED_AHEAD_MAX).take_while(is_due).count()]
    }

    /// Whether the request waits for an overdue checkpoint before it runs. A blocking one [waits afterwards](Self::wait_after_pop).
    fn yields_to_checkpoint(&self, command: Command, args: &Args<'_>) -> bool {
        let of_command = || !is_blocking_write(command) && may_write(&self.0.node.scripting, command, args);
        self.0.transaction_run_by(command).map_or_else(of_command, |transaction| transaction.may_write())
    }

    /// Whether an admitted request must wait first.
    pub(crate) fn must_wait(&self, command: Command, args: &Args<'_>, shards: &mut dyn Shards) -> bool {
        let config = &self.0.live.config;
        let Some(engine) = self.0.node.store.engine() else { return false };
        let uses_keys = matches!(command, Command::Data(_) | Command::EXEC) || command.spec().has_keys();
        (config.engine_drops_keys && uses_keys)
            || (engine.delays_writes(config) && !engine.is_failing() && self.yields_to_checkpoint(command, args))
            || !self.is_resident(command, args, shards)
    }

    /// Whether the data exceeds `engine-max-size` and eviction does not help, or the disk is down to its reserve.
    pub(super) fn is_full(&self) -> bool {
        self.0.node.store.engine().is_some_and(|engine| {
            engine.refuses_growth(&self.0.live.config) || engine.is_disk_short() || self.cache_filled_by().is_some()
        })
    }

    fn cache_filled_by(&self) -> Option<AlwaysResident> {
        self.0.node.store.cache_filled_by(self.0.live.config.max_memory_bytes as usize)
    }

    /// Refuses a write that the disk cannot take. `grows` says whether it may add data.
    pub(super) fn check_write(&self, grows: bool) -> Result<(), CommandError> {
        let Some(engine) = self.0.node.store.engine() else { return Ok(()) };
        if let Some(why) = engine.refusal(&self.0.live.config) {
            return Err(CommandError::Owned(format!("MISCONF Errors writing a checkpoint: {why}")));
        }
        if let Some(most) = self.cache_filled_by().filter(|_| grows) {
            Err(CommandError::Text(if most == AlwaysResident::Indexes { INDEXES_FULL } else { LABELS_FULL }))
        } else if grows && self.is_full() {
            Err(CommandError::Text(if engine.is_disk_short() { DISK_SHORT } else { FULL }))
        } else {
            Ok(())
        }
    }

    /// The keys of the next request, and then those of the data commands behind it.
    ///
    /// The later commands are not admitted yet, so their large values stay on the disk, and a restricted user gets none of their keys.
    fn wanted_keys(&self, incoming: &'a Incoming, command: Command) -> WantedValues<'a> {
        let mut wanted = WantedValues::default();
        let Some((first, later)) = incoming.waiting().split_first() else { return wanted };
        self.each_key(command, &incoming.args(first), &mut |database, key, need, request| {
            wanted.add(WantedPages { database, key, request, is_due: true }, need);
        });
        wanted.own_keys = wanted.keys.len();
        let looks_ahead = matches!(command, Command::Data(_))
            && !self.0.identity.is_restricted
            && !self.0.live.config.engine_drops_keys;
        let ahead_max = self.0.node.store.engine().map_or(0, StorageEngine::keys_ahead_max);
        for (next, data) in later.iter().map_while(|next| Some((next, next.plain.filter(|_| looks_ahead)?))) {
            if wanted.keys.len() - wanted.own_keys >= ahead_max {
                break;
            }
            self.each_key(Command::Data(data), &incoming.args(next), &mut |database, key, need, request| {
                wanted.add(WantedPages { database, key, request, is_due: false }, need);
            });
        }
        wanted
    }

    /// Fetches what the next request needs. It then runs, and reports a failed read itself.
    async fn wait(connection: &mut dyn Attendant) -> Option<()> {
        let client = connection.client();
        let node = client.node.clone();
        let next = client.incoming.peek().map(|next| (next.found, client.incoming.args(next)));
        let (Some(engine), Some((Lookup::Found(command), args))) = (node.store.engine(), next) else { return Some(()) };
        let is_delayed = engine.delays_writes(&client.session.live.config)
            && Residence(&client.session).yields_to_checkpoint(command, &args);
        let wanted = Residence(&client.session).wanted_keys(&client.incoming, command);
        if is_delayed {
            engine.catch_up(&node.store).await;
        }
        if client.session.live.config.engine_drops_keys {
            drop_everything(&node.store).await;
        }
        let (unread, _) = fetch_small(&node.store, engine, &wanted.keys, None).await;
        let mut loads = Loads::new(engine);
        for place in unread.into_iter().take_while(|place| *place < wanted.own_keys) {
            fetch_pinned(&node.store, engine, &wanted.keys[place], &mut loads).await;
        }
        fetch_pages(&node.store, engine, &wanted.pages, &mut loads).await;
        // In a transaction, an earlier command may shrink the value.
        loads.refusal.take_if(|_| !matches!(command, Command::Data(_)));
        if counts_keys(command) {
            loads.exact_counts = Some(engine.make_counts_exact(&node.store).await);
        }
        client.pending.fetched = Some(loads);
        Some(())
    }

    /// Refuses a request whose wait has found that it needs too many pages, so that it does not load them again with its shard held.
    #[inline]
    pub(crate) fn check_fetched(client: &mut Client) -> Result<(), CommandError> {
        client.pending.fetched.as_mut().and_then(|loads| loads.refusal.take()).map_or(Ok(()), |error| Err(error.into()))
    }

    /// Begins that wait if the request needs it, and has not just had it. Returns whether it did.
    #[inline(never)]
    pub(crate) fn begins_wait(client: &mut Client, command: Command, args: &Args<'_>, shards: &mut dyn Shards) -> bool {
        let must_wait =
            client.pending.fetched.take().is_none() && Residence(&client.session).must_wait(command, args, shards);
        if must_wait {
            client.pending.wait_and_repeat(|connection| Box::pin(Residence::wait(connection)));
        }
        must_wait
    }

    /// Lets a client wait for an overdue checkpoint once its blocking command has run.
    ///
    /// The writes that wait for a checkpoint go on in no order. So a pop that waited first could lose its item to a later pop.
    #[inline(never)]
    pub(crate) fn wait_after_pop(client: &mut Client, command: Command) {
        let is_overdue = |engine: &StorageEngine| engine.delays_writes(&client.session.live.config);
        if !is_blocking_write(command)
            || client.pending.blocked.is_some()
            || !client.node.store.engine().is_some_and(is_overdue)
        {
            return;
        }
        let store = client.node.store.clone();
        client.pending.wait(move |connection| {
            Box::pin(async move {
                let caught_up = pin!(store.engine()?.catch_up(&store));
                connection.attend(caught_up, GivenUp::WhenOutputFails).await
            })
        });
    }

    /// Loads the keys that the client's transaction names, so that a failed read or a lack of memory stops it before its first change.
    ///
    /// A value may be too large if an earlier command deletes, replaces or trims it. It may be damaged if its first command ends it.
    #[inline(never)]
    pub fn load_transaction(&self, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
        let (mut outcome, mut replaced, mut ended) = (Ok(()), BTreeSet::new(), BTreeSet::new());
        let mut commands = self.0.transaction.iter().flat_map(|transaction| transaction.commands());
        let may_replace_all = commands.any(|(command, _)| replaces_databases(command));
        self.each_key(Command::EXEC, args, &mut |database, key, need, request| {
            let index = self.0.node.store.layout().shard_of(&key);
            if outcome.is_ok() && shards.held().has(index) && !ended.contains(&(database, key.bytes)) {
                match load_for(shards.shard(index).database_mut(database), &key, need, &request) {
                    Err(LoadError::TooLarge { .. }) if may_replace_all || replaced.contains(&(database, key.bytes)) => {
                    }
                    Err(error) if error.is_damage() && request.ends_any_value() => {
                        _ = ended.insert((database, key.bytes))
                    }
                    loaded => outcome = loaded.map_err(CommandError::from),
                }
            }
            replaced.extend(request.may_end_value().then_some((database, key.bytes)));
        });
        outcome
    }

    /// Loads the keys of a command about clients or the server. A script loads those of each of its calls.
    #[inline(never)]
    pub(crate) fn load(
        client: &mut Client,
        command: Command,
        args: &Args<'_>,
        shards: &mut dyn Shards,
    ) -> Result<(), CommandError> {
        if !command.spec().has_keys()
            || (command.has(CommandTraits::RUNS_SCRIPT) && !matches!(command, Command::Plugin(_)))
        {
            return Ok(());
        }
        // A command that is about to be refused, such as WATCH in a transaction, does not hold its keys.
        let (layout, held, mut are_held) = (client.node.store.layout(), shards.held(), true);
        Residence(&client.session)
            .each_key(command, args, &mut |_, key, _, _| are_held &= held.has(layout.shard_of(&key)));
        if !are_held {
            return Ok(());
        }
        client.with_context(shards, None, |cx| cx.load_named(command, args).map(drop))
    }
}
