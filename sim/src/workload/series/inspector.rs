//! The client that reads the gauges, at their primaries or at any node, and the last look at them.

use std::time::Duration;

use simurgh_kernel::time;

use super::gauge::Gauge;
use super::readings::{Method, read_copy, read_newest};
use super::{SeriesRecorder, Session, pause};
use crate::client::SimClient;
use crate::tally;
use crate::world::{Finding, SimWorld};

/// The client goes to another gauge and node after about so many turns.
const STAY_TURNS: u64 = 4;
/// How often the last look at a gauge is tried, 100 ms apart.
const ROUNDS: usize = 300;

struct Inspector {
    session: Session,
    /// The number of the meter whose gauge it reads.
    meter: usize,
    /// Whether its node may be a replica.
    reads_copy: bool,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, recorder: SeriesRecorder, index: u64) {
    let session = Session::new(&world, &recorder, format!("inspector-{index}"));
    let (mut inspector, mut turns) = (Inspector { session, meter: 0, reads_copy: false }, 0);
    while pause(&mut inspector.session, 20 + 32 * turns).await {
        let has_read = inspector.take_turn().await.is_some();
        turns += u64::from(has_read);
        // A client of the primary follows redirects by itself.
        if inspector.session.random.chance(STAY_TURNS) || inspector.reads_copy && !has_read {
            inspector.move_on();
        }
    }
}

impl Inspector {
    async fn take_turn(&mut self) -> Option<()> {
        self.session.connect().await?;
        let gauge = self.session.recorder.records().gauges.get(&self.meter).cloned()?;
        // In a cluster, a query may ask a replica that still takes a slot for open.
        let may_query = !(self.reads_copy && self.session.world.options.groups > 1);
        let by_labels = Method::Labels { is_latest: !self.session.random.chance(3) };
        let method = if may_query && self.session.random.chance(3) { by_labels } else { Method::Transaction };
        if self.reads_copy {
            read_copy(&mut self.session, &gauge, method).await
        } else {
            read_newest(&mut self.session, &gauge, method).await
        }
    }

    fn move_on(&mut self) {
        let Session { world, random, client, .. } = &mut self.session;
        self.meter = random.below(world.options.clients["meter"].max(1)) as usize;
        let reads_copy = world.nodes.len() > 1 && random.chance(3);
        if reads_copy {
            let any = SimClient::of(random.index(world.nodes.len()));
            client.disconnect();
            *client = world.with_quorum(if world.options.has_cluster_mode() { any.greeting("READONLY") } else { any });
        } else if self.reads_copy {
            client.disconnect();
            *client = world.client_in(0);
        }
        self.reads_copy = reads_copy;
    }
}

/// Once all faults have ended, each gauge must answer.
pub async fn look(world: SimWorld, recorder: SeriesRecorder) {
    let mut session = Session::new(&world, &recorder, "last inspection".to_owned());
    let gauges: Vec<Gauge> = recorder.records().gauges.values().cloned().collect();
    for gauge in gauges {
        if look_at(&mut session, &gauge).await.is_none() {
            return world.find(Finding::Stuck, format!("`{}` does not answer after the last fault", gauge.source()));
        }
        tally::reach("the rules of a series were judged in the end");
    }
}

async fn look_at(session: &mut Session, gauge: &Gauge) -> Option<()> {
    for _ in 0..ROUNDS {
        if session.connect().await.is_some() && read_newest(session, gauge, Method::Transaction).await.is_some() {
            return Some(());
        }
        time::sleep(Duration::from_millis(100)).await;
    }
    None
}
