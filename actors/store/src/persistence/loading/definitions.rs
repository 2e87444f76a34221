//! The function libraries and the index definitions of files, until loading has succeeded.

use super::RecoveryError;
use crate::indexes::{self, decode_catalog};
use crate::persistence::Store;
use crate::scripting::functions::{Collision, Libraries, LoadRules};
use crate::scripting::replay::replay_function;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, DataCommand};
use simurgh_search::{Catalog, DICTIONARIES_AUX, INDEXES_AUX, Loaded};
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
        let (libraries, catalog) = (store.scripting.libraries().clone(), store.indexes.roster().catalog.clone());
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

    /// Takes the indexes and dictionaries of Redis's query engine. Indexes are derived data, so a failure is only a warning.
    pub(super) fn take_module_data(&mut self, data: &ModuleData<'_>, path: &str) {
        let (module, catalog) = (data.module, &self.catalog);
        let loaded = if data.is_of(INDEXES_AUX) {
            data.read(|input| catalog.load_redis_indexes(input))
        } else if data.is_of(DICTIONARIES_AUX) {
            data.read(|input| catalog.load_redis_dictionaries(input))
        } else if module.to_string() == INDEXES_AUX.0 {
            None
        } else {
            return tracing::warn!(file = path, %module, "a module's auxiliary data was skipped");
        };
        let Some(Loaded { catalog, warnings }) = loaded else {
            return tracing::warn!(
                "{path} has index definitions in a form that this server cannot read ({module}, version {}). All keys \
                 are loaded. Send FT.CREATE again",
                module.version()
            );
        };
        warnings.iter().for_each(|warning| tracing::warn!("{path}: {warning}"));
        self.catalog = catalog;
    }

    /// Follows a logged data command. A flush drops the indexes.
    pub(super) fn note_data_command(&mut self, command: DataCommand, database: u32) {
        if command == DataCommand::Flushall
            || (command == DataCommand::Flushdb && database as usize == INDEXED_DATABASE)
        {
            self.catalog = self.store.indexes.after_flush(&self.catalog);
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
