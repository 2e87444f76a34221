//! The function libraries and the index definitions of files, until loading has succeeded.

use super::RecoveryError;
use super::skipped::SkippedItems;
use crate::indexes::{self, decode_catalog, load_module_data};
use crate::persistence::Store;
use crate::verdict::LossKind;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, DataCommand};
use simurgh_script_registry::functions::{Collision, Libraries, LoadRules};
use simurgh_script_registry::replay::replay_function;
use simurgh_search::{Catalog, Loaded};
use simurgh_storage::aof::replay::AofRecord;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::rdb::module::ModuleData;
use std::sync::Arc;

/// The libraries and the catalog of indexes that are being loaded.
pub struct PendingDefinitions {
    store: Arc<Store>,
    libraries: Libraries,
    collision: Collision,
    catalog: Catalog,
}

impl PendingDefinitions {
    /// Starts with none.
    pub fn of(store: &Arc<Store>) -> Self {
        let (libraries, catalog) = Default::default();
        Self { store: store.clone(), libraries, collision: Collision::Refuse, catalog }
    }

    /// Starts with those that the store has.
    pub fn beside(store: &Arc<Store>, collision: Collision) -> Self {
        let (libraries, catalog) = (store.scripting.libraries().clone(), store.indexes.index_set().catalog.clone());
        Self { store: store.clone(), libraries, collision, catalog }
    }

    /// Replaces those of the node. The new generation makes engines forget the old libraries.
    pub fn install(mut self) {
        self.store.indexes.install(self.catalog);
        let mut installed = self.store.scripting.libraries();
        self.libraries.generation += installed.generation + 1;
        *installed = self.libraries;
    }

    /// The texts of the libraries.
    pub fn sources(&self) -> Vec<Vec<u8>> {
        self.libraries.all().map(|library| library.source.to_vec()).collect()
    }

    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    pub(super) fn take_library(&mut self, source: &[u8], path: &str) -> Result<(), RecoveryError> {
        let loaded = self.libraries.load(&self.store.scripting, source, self.collision, LoadRules::TRUSTED);
        loaded.map_err(|error| RecoveryError::Library { path: path.to_owned(), error: error.to_string() })
    }

    /// Takes the catalog of one of our own files.
    pub(super) fn take_catalog(&mut self, bytes: &[u8], path: &str) -> Result<(), RecoveryError> {
        let decoded = decode_catalog(self.catalog.clone(), bytes);
        self.catalog =
            decoded.map_err(|error| RecoveryError::Catalog { path: path.to_owned(), error: error.to_string() })?;
        Ok(())
    }

    /// Takes the indexes and dictionaries of Redis's query engine.
    pub(super) fn take_module_data(&mut self, data: &ModuleData<'_>, path: &str, skipped: &SkippedItems) {
        let Some(Loaded { catalog, warnings }) = load_module_data(&self.catalog, data) else {
            return skipped.failure(path, 0, &mut |verdict| verdict.add_module_data(&data.module.to_string()));
        };
        for warning in &warnings {
            skipped.failure(path, 0, &mut |verdict| verdict.add(LossKind::Index, warning));
        }
        self.catalog = catalog;
    }

    /// Follows a logged data command. A flush drops the indexes.
    pub(super) fn note_data_command(
        &mut self,
        command: DataCommand,
        record: &AofRecord<'_>,
        path: &str,
        skipped: &SkippedItems,
    ) {
        let database = record.database;
        if command == DataCommand::Flushall
            || (command == DataCommand::Flushdb && database as usize == INDEXED_DATABASE)
        {
            self.catalog = self.store.indexes.after_flush(&self.catalog);
        } else if command == DataCommand::Flushdb && record.is_foreign {
            for definition in self.catalog.definitions() {
                let name = definition.name().escape_ascii();
                let loss =
                    format!("the index {name} outlasts a FLUSHDB of database {database}, which drops it in RediSearch");
                skipped.failure(path, record.offset, &mut |verdict| verdict.add(LossKind::Index, &loss));
            }
        }
    }

    /// Replays a logged change of the libraries or the catalog. Returns `None` for other commands.
    pub(super) fn replay(&mut self, command: Command, args: &Args<'_>) -> Option<Result<(), String>> {
        if let Some(outcome) = replay_function(&self.store.scripting, command, args, &mut self.libraries) {
            return Some(outcome.map_err(|error| error.to_string()));
        }
        let outcome = indexes::replay(&self.catalog, command, args)?;
        Some(outcome.map(|catalog| self.catalog = catalog).map_err(|error| error.to_string()))
    }
}
