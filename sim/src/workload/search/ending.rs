//! Once all faults have ended, each lasting index must answer, and each node must pass its audit.

use std::time::Duration;

use simurgh_kernel::time;

use super::layout::{LASTING, ShelfKeys};
use super::queries::Question;
use super::session::Session;
use super::{SearchRecorder, searcher};
use crate::client::SimClient;
use crate::judge::search::Seen;
use crate::world::{Finding, SimWorld};

/// How often the end is tried, 100 ms apart.
const ROUNDS: usize = 300;

/// Does nothing in a timeline without shelves.
pub async fn look(world: &SimWorld, recorder: &SearchRecorder) {
    if !world.options.has_search() {
        return;
    }
    let mut session = Session::new(world, recorder, "last search".to_owned());
    for _ in 0..ROUNDS {
        if look_once(&mut session).await.is_some() || !world.findings().is_empty() {
            return;
        }
        time::sleep(Duration::from_millis(100)).await;
    }
    world.find(Finding::Stuck, "the indexes do not answer after the last fault".to_owned());
}

async fn look_once(session: &mut Session) -> Option<()> {
    let world = session.world.clone();
    session.client = world.client_in(0);
    let mut has_documents = false;
    for keys in ShelfKeys::all(&world.options) {
        has_documents |= read_head(session, keys).await? > 0;
    }
    for index in LASTING.into_iter().filter(|_| has_documents) {
        let (start, seen) = searcher::ask(session, &Question::everything(index)).await?;
        searcher::record(session, &start, &seen);
    }
    for node in 0..world.nodes.len() {
        session.client = SimClient::of(node);
        session.connect().await?;
        session.audit().await.then_some(())?;
    }
    Some(())
}

/// Asks again after a redirect.
async fn read_head(session: &mut Session, keys: ShelfKeys) -> Option<usize> {
    for _ in 0..2 {
        session.connect().await?;
        let (start, reply) = (session.start(), session.ask(&format!("GET {}", keys.head())).await?);
        if let Some(state) = session.state_in(keys.number, &reply) {
            session.recorder.records().shelves[keys.number].see(start.ns, time::monotonic_ns(), Seen::State(state));
            return Some(state);
        }
    }
    None
}
