//! A server process on the simulated machine.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::simulation::Task;
use simurgh_kernel::time;

use crate::disk::Platter;
use crate::server::{self, PersistenceSettings};
use crate::world::SimWorld;

/// How long a start or an orderly stop may take.
pub const PATIENCE: Duration = Duration::from_secs(15);

/// A server process, which ends with its exit status.
pub type Process = Task<io::Result<()>>;

/// Starts a server process on a disk.
pub fn spawn(world: &SimWorld, platter: &Platter, settings: PersistenceSettings) -> Process {
    world.trace.note("server", format_args!("starts with {settings:?}"));
    world.set_serving(false);
    world.server.spawn(server::run(Arc::new(platter.mount()), world.clone(), settings))
}

/// Waits until the process serves. The error is how it ended instead.
pub async fn serving(world: &SimWorld, process: &mut Process) -> Result<(), Option<io::Result<()>>> {
    let started = time::timeout(PATIENCE, async {
        while !world.is_serving() {
            if let Ok(outcome) = time::timeout(Duration::from_millis(5), process.output()).await {
                return Err(outcome);
            }
        }
        Ok(())
    });
    started.await.unwrap_or_else(|_| Err(Some(Err(io::ErrorKind::TimedOut.into()))))
}
