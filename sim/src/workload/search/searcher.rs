//! The client that queries the shelves, at the primary or at any node.

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::layout::{Index, LASTING, PASSING, ShelfKeys};
use super::queries::Question;
use super::session::{Session, Start};
use super::{SearchRecorder, answers};
use crate::client::SimClient;
use crate::judge::search::Seen;
use crate::request;
use crate::tally;
use crate::world::SimWorld;

/// A client goes to another node after about so many turns.
const STAY_TURNS: u64 = 30;

struct Searcher {
    session: Session,
    /// Whether replicas answer it too, with any state that they have had.
    reads_copies: bool,
}

/// Runs one client until the world stops. Among several nodes, the third client reads replicas.
pub async fn run(world: SimWorld, recorder: SearchRecorder, index: u64) {
    let session = Session::new(&world, &recorder, format!("searcher-{index}"));
    let mut searcher = Searcher { session, reads_copies: index == 2 && world.nodes.len() > 1 };
    while searcher.session.pause().await {
        searcher.take_turn().await;
    }
}

/// Asks a question, reads its cursor to the end, and returns what the answer shows.
pub async fn ask(session: &mut Session, question: &Question) -> Option<(Start, Seen)> {
    let start = session.start();
    let mut reply = session.exchange(std::slice::from_ref(&question.request)).await?.pop()?;
    if let Some((items, mut id)) = answers::batch_of(&reply).filter(|_| question.has_cursor) {
        let mut all = items.to_vec();
        while id != 0 {
            let next = session.ask(&format!("FT.CURSOR READ {} {id}", question.index.name)).await?;
            let (items, next_id) = answers::batch_of(&next)?;
            all.extend(items.iter().skip(1).cloned());
            id = next_id;
        }
        reply = Value::Array(all);
    }
    let seen = session.seen_in(question, &start, &reply)?;
    Some((start, seen))
}

/// Enters an answer in the history of each shelf.
pub fn record(session: &Session, start: &Start, seen: &Seen) {
    tally::searched();
    for keys in ShelfKeys::all(&session.world.options) {
        let history = &mut session.recorder.records().shelves[keys.number];
        // A slot that moves key by key is read in two groups, and so at two moments.
        if !(session.world.has_open_slot_since(start.ns) && history.has_changed_since(start.ns)) {
            history.see(start.ns, time::monotonic_ns(), seen.clone());
        }
    }
}

impl Searcher {
    async fn take_turn(&mut self) -> Option<()> {
        if !self.session.client.is_connected() || self.session.random.chance(STAY_TURNS) {
            self.choose_node();
        }
        self.session.connect().await?;
        if self.session.random.chance(40) {
            return self.session.audit().await.then_some(());
        }
        let brackets = self.reads_copies && !self.session.world.options.has_cluster_mode();
        let random = &mut self.session.random;
        let index = *random.pick(&[LASTING[0], LASTING[0], LASTING[1], PASSING[0], PASSING[1]]);
        if !self.reads_copies && random.chance(10) {
            return self.export(index).await;
        }
        let question = Question::draw(index, !brackets, random);
        if brackets {
            return self.ask_between_heads(&question).await;
        }
        let Some((start, seen)) = ask(&mut self.session, &question).await else {
            return self.leave_sometimes();
        };
        if self.reads_copies {
            self.judge_alone(&start, &seen);
        } else {
            record(&self.session, &start, &seen);
        }
        Some(())
    }

    /// Each page of a cursor has a moment of its own. So the whole shows one state only of a shelf that has not changed meanwhile.
    async fn export(&mut self, index: Index) -> Option<()> {
        let question = Question::export(index, &mut self.session.random);
        let (start, seen) = ask(&mut self.session, &question).await?;
        let Seen::Search(search) = &seen else { return None };
        tally::searched();
        let mut fits = true;
        for history in &mut self.session.recorder.records().shelves {
            fits &= history.fits_hit_by_hit(search);
            if history.has_rested_since(start.ns) {
                history.see(start.ns, time::monotonic_ns(), seen.clone());
            }
        }
        if !fits {
            self.session.find(format!("X2: a cursor repeats a key, or shows a match that never was: {search:?}"));
        }
        Some(())
    }

    /// A node that does not answer may be no primary.
    fn leave_sometimes(&mut self) -> Option<()> {
        if self.session.world.options.has_groups() && self.session.random.chance(3) {
            self.session.client.disconnect();
        }
        None
    }

    /// In a group the client stays with its node, so that it meets deposed primaries. In cluster mode any node coordinates.
    fn choose_node(&mut self) {
        let Session { world, random, client, .. } = &mut self.session;
        let (any, options) = (random.index(world.nodes.len()), &world.options);
        client.disconnect();
        *client = match (self.reads_copies, options.has_cluster_mode()) {
            (true, true) => world.with_quorum(SimClient::of(any).greeting("READONLY")),
            (true, false) | (false, true) => world.with_quorum(SimClient::of(any)),
            (false, false) if options.has_groups() => {
                world.with_quorum(SimClient::of(world.primary().index).greeting("CLIENT CAPA REDIRECT"))
            }
            (false, false) => world.client_in(0),
        };
    }

    /// The node's own head says which states it may show. In a transaction that is exactly one.
    async fn ask_between_heads(&mut self, question: &Question) -> Option<()> {
        let head = request::parse(&format!("GET {}", ShelfKeys::all(&self.session.world.options)[0].head()));
        let mut requests = vec![head.clone(), question.request.clone(), head];
        let (start, is_transaction) = (self.session.start(), self.session.random.chance(4));
        if is_transaction {
            requests = [vec![request::parse("MULTI")], requests, vec![request::parse("EXEC")]].concat();
        }
        let mut replies = self.session.exchange(&requests).await?;
        if is_transaction {
            let Value::Array(inner) = replies.pop()? else { return None };
            replies = inner;
        }
        let (first, last) = (self.session.state_in(0, &replies[0])?, self.session.state_in(0, &replies[2])?);
        let seen = self.session.seen_in(question, &start, &replies[1])?;
        tally::searched();
        if !self.session.recorder.records().shelves[0].fits_between(first, last, &seen) {
            self.session.find(format!("X4: between the states {first} and {last}, a node shows {seen:?}"));
        }
        Some(())
    }

    /// A replica in a cluster may lag by any amount, but it shows whole transactions.
    fn judge_alone(&self, start: &Start, seen: &Seen) {
        let Seen::Search(search) = seen else { return };
        tally::searched();
        let fits = self.session.recorder.records().shelves.iter().all(|history| history.fits_any(search));
        if !fits && !self.session.world.has_open_slot_since(start.ns) {
            self.session.find(format!("X5: no state of a shelf fits {search:?}"));
        }
    }
}
