//! All that a node needs to go on, apart from its threads and listening sockets.

use super::record::{RecordReader, identity_record, number, record, settings_record};
use super::{HandoverError, HandoverRecord};
use crate::lifecycle::{NodeOptions, StartError, core_count};
use simurgh_log::{Ancestry, ClosedAof, StreamTail};
use simurgh_node::access::tls::LoadedTls;
use simurgh_node::registry::detached::{DetachedConnection, DetachedSession};
use simurgh_protocol::config::ConfigValues;
use simurgh_scripting::{Script, sha1_hex};
use simurgh_storage::Shard;
use simurgh_storage::aof::seal::Sealer;
use simurgh_store::persistence::Store;
use simurgh_store::shard::local_expiries::LocalKey;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::Arc;

/// These times are sent during the pause, and each takes about 2 µs.
const LOCAL_EXPIRIES_MAX: usize = 10_000;

/// A node at rest.
pub struct NodeImage {
    /// The settings and users in force.
    pub settings: ConfigValues,
    /// A store that does not run. It has the layout of the shards, the scripts and the functions.
    pub store: Arc<Store>,
    pub(super) shards: Vec<Shard>,
    pub(super) stream: StreamTail,
    /// Set while the append-only file holds exactly this data.
    pub(super) aof: Option<ClosedAof>,
    pub(super) connections: Vec<DetachedConnection>,
    pub(super) last_client_id: u64,
    pub(super) last_save_s: i64,
    pub(super) unsaved_changes: u64,
}

impl NodeImage {
    /// An image without data. It also tries the TLS files, so that they cannot fail later, during the pause.
    pub fn empty(
        NodeOptions { settings, disk, allocator, .. }: NodeOptions,
        hash_seed: u64,
    ) -> Result<Self, StartError> {
        LoadedTls::load(&settings).map_err(StartError::Tls)?;
        let config = settings.config();
        let mut store =
            Store::new(settings, &config, disk, allocator, core_count(&config)).map_err(StartError::Thread)?;
        store.set_hash_seed(hash_seed);
        store.memory().measure_startup();
        Ok(Self::of(Arc::new(store)))
    }

    /// The image of a store that does not run, still without keys and clients.
    pub(super) fn of(store: Arc<Store>) -> Self {
        let state = store.snapshots().status();
        Self {
            settings: store.configuration().current().settings.clone(),
            shards: Shard::all(store.layout()),
            stream: store.log().set_mirror(None, StreamTail::BACKLOG_BYTES_MAX),
            aof: None,
            connections: Vec::new(),
            last_client_id: 0,
            last_save_s: state.last_save_s,
            unsaved_changes: store.stats().changes.get().saturating_sub(state.changes_saved),
            store: store.clone(),
        }
    }

    /// Whether the data is in a storage engine. It then passes to the next node through the files.
    pub(super) fn has_engine(&self) -> bool {
        self.settings.config().storage_engine.is_some()
    }

    /// The number of keys.
    pub fn keys(&self) -> u64 {
        self.shards.iter().map(Shard::keys).sum::<usize>() as u64
    }

    /// The number of connections.
    pub fn connection_count(&self) -> usize {
        self.connections.len()
    }

    /// The records that complete a copy of the data.
    pub fn records(&self) -> impl Iterator<Item = (HandoverRecord, Option<BorrowedFd<'_>>)> {
        let mut counters = vec![
            number(self.last_client_id),
            number(self.last_save_s),
            number(self.unsaved_changes),
            self.stream.ancestry.to_string().into_bytes(),
            number(self.stream.dropped_writes),
        ];
        for (key, at_ms) in self.store.shards().context.local_expiries.all().iter().take(LOCAL_EXPIRIES_MAX) {
            counters.extend([number(key.database as u64), key.name.to_vec(), number(*at_ms)]);
        }
        let mut records = vec![
            settings_record(&self.settings),
            identity_record(self.stream.identity),
            record("counters", counters),
            record("expect", [number(self.keys()), number(self.stream.offset)]),
        ];
        records.extend(self.aof.map(|ClosedAof { sealer, length, base_bytes, has_timestamps }| {
            record("aof", [sealer.position(), sealer.chain(), length, base_bytes, has_timestamps.into()].map(number))
        }));
        for (script, is_evictable) in self.store.scripting().cache().all() {
            records.push(record("script", [script.source.to_vec(), number(is_evictable)]));
        }
        let connections = self.connections.iter().map(|it| (connection_record(it), Some(it.socket.as_fd())));
        records.into_iter().map(|record| (record, None)).chain(connections)
    }

    /// Takes a record that changes no key.
    pub(super) fn read(&mut self, mut words: RecordReader, socket: Option<OwnedFd>) -> Result<(), HandoverError> {
        match (words.name.as_str(), socket) {
            ("settings", _) => {
                self.settings = words.settings()?;
                if self.has_engine() && !self.settings.config().append_only {
                    return Err(HandoverError::EngineWithoutLog);
                }
            }
            ("identity", _) => self.stream.identify(words.identity()?),
            ("position", _) => {
                (self.stream.offset, self.stream.database, self.stream.backlog) =
                    (words.number()?, words.number()?, words.word()?);
            }
            ("counters", _) => {
                (self.last_client_id, self.last_save_s, self.unsaved_changes) =
                    (words.number()?, words.number()?, words.number()?);
                self.stream.ancestry = Ancestry::parse(&String::from_utf8_lossy(&words.word()?));
                self.stream.dropped_writes = words.number()?;
                while words.has_more() {
                    let database = words.number()?;
                    let key = LocalKey { database, name: words.word()?.into() };
                    self.store.shards().context.local_expiries.note(key, Some(words.number()?));
                }
            }
            ("aof", _) => {
                let sealer = Sealer::new(words.number()?, words.number()?);
                self.aof = Some(ClosedAof {
                    sealer,
                    length: words.number()?,
                    base_bytes: words.number()?,
                    has_timestamps: words.flag()?,
                });
            }
            ("script", _) => {
                let script = Arc::new(Script::new(&words.word()?).map_err(|_| words.malformed())?);
                let (digest, mut cache) = (sha1_hex(&script.source), self.store.scripting().cache());
                if words.flag()? { cache.keep_for_now(&digest, script) } else { cache.keep(&digest, script) }
            }
            ("connection", Some(socket)) => self.connections.push(read_connection(words, socket)?),
            ("replaced", _) => return Err(HandoverError::Replaced),
            _ => return Err(words.malformed()),
        }
        Ok(())
    }
}

fn connection_record(DetachedConnection { id, connected_ms, session, .. }: &DetachedConnection) -> HandoverRecord {
    let DetachedSession { user, setup, is_transaction_aborted, input, output } = session;
    let numbers = [number(*id), number(*connected_ms), number(*is_transaction_aborted), number(user.is_some())];
    let texts = [user.clone().unwrap_or_default(), setup.clone(), input.clone(), output.clone()];
    record("connection", numbers.into_iter().chain(texts))
}

fn read_connection(mut words: RecordReader, socket: OwnedFd) -> Result<DetachedConnection, HandoverError> {
    let (id, connected_ms) = (words.number()?, words.number()?);
    let session = DetachedSession {
        is_transaction_aborted: words.flag()?,
        user: words.flag()?.then_some(words.word()?),
        setup: words.word()?,
        input: words.word()?,
        output: words.word()?,
    };
    Ok(DetachedConnection { socket, id, connected_ms, session })
}
