//! The function libraries of files, until loading has succeeded.

use super::RecoveryError;
use crate::persistence::Store;
use crate::scripting::functions::{Collision, Libraries, LoadRules};
use std::sync::Arc;

/// The function libraries that are being loaded.
pub struct PendingLibraries {
    store: Arc<Store>,
    pub(super) libraries: Libraries,
    collision: Collision,
}

impl PendingLibraries {
    /// Starts without libraries.
    pub fn of(store: &Arc<Store>) -> Self {
        Self { store: store.clone(), libraries: Libraries::default(), collision: Collision::Refuse }
    }

    /// Starts with the libraries that the store has.
    pub fn beside(store: &Arc<Store>, collision: Collision) -> Self {
        Self { store: store.clone(), libraries: store.scripting.libraries().clone(), collision }
    }

    /// Replaces the node's libraries. The new generation makes engines forget the old ones.
    pub fn install(mut self) {
        let mut installed = self.store.scripting.libraries();
        self.libraries.generation += installed.generation + 1;
        *installed = self.libraries;
    }

    /// The texts of the libraries.
    pub fn sources(&self) -> Vec<Vec<u8>> {
        self.libraries.all().map(|library| library.source.to_vec()).collect()
    }

    pub(super) fn take(&mut self, source: &[u8], path: &str) -> Result<(), RecoveryError> {
        let loaded = self.libraries.load(&self.store.scripting, source, self.collision, LoadRules::TRUSTED);
        loaded.map_err(|error| RecoveryError::Library { path: path.to_owned(), error: error.to_string() })
    }
}
