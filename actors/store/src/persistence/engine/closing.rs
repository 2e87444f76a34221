//! Closes the engine of a stopped node, so that another process or another node of this one can open it.

use super::StorageEngine;
use bytes::Bytes;
use simurgh_engines::{Batch, Engine, Error, KeyRange, Records, View};
use simurgh_kernel::blocking;
use std::sync::Arc;

/// Takes the place of the engine and its view. Whatever still uses them gets an error.
struct Closed;

fn closed<T>() -> Result<T, Error> {
    Err(Error::Io("it is closed".to_owned()))
}

impl Engine for Closed {
    fn view(&self) -> Result<Arc<dyn View>, Error> {
        closed()
    }

    fn apply(&self, _: &Batch) -> Result<(), Error> {
        closed()
    }

    fn disk_bytes(&self) -> Result<u64, Error> {
        closed()
    }
}

impl View for Closed {
    fn get(&self, _: &[u8]) -> Result<Option<Bytes>, Error> {
        closed()
    }

    fn scan(&self, _: &KeyRange, _: usize) -> Result<Records, Error> {
        closed()
    }
}

impl StorageEngine {
    /// Gives the engine up. Its folder stays locked until a read that is under way has ended.
    pub async fn close(&self) {
        // A sweep would publish another view.
        let _writer = self.writer.lock().await;
        self.tier.publish(Arc::new(Closed));
        let engine = std::mem::replace(&mut *self.engine.lock(), Arc::new(Closed));
        blocking::run(move || drop(engine)).await;
    }
}
