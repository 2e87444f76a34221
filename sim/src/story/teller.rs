//! The clients of a story. They send its turns to the node that has its keys, and show the replies to the reference.

use std::ops::Range;
use std::time::Duration;

use simurgh_kernel::sync::oneshot;
use simurgh_kernel::{core, time};
use simurgh_log::Promise;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::resp::decode::Value;

use super::plot::{Frame, Plot, Turn};
use crate::client::{SimClient, is_refusal};
use crate::reference::{self, Account, Level, Ticket, Watch, Weather};
use crate::request::{self, Request};
use crate::steering::steps;
use crate::world::{Finding, SimWorld};
use crate::{recording, tally};

/// Runs each command that follows the number of its words.
const SCRIPT: &str = "local at = 1 while at <= #ARGV do local last = at + ARGV[at] \
    redis.pcall(unpack(ARGV, at + 1, last)) at = last + 1 end return 1";
/// How often a turn is sent that no node has run, 5 ms apart.
const ATTEMPTS: usize = 20;
/// Longer than a deposed primary keeps a reply.
const PATIENCE: Duration = Duration::from_secs(6);

/// A promise that a client has got.
#[derive(Debug, Clone, Copy)]
pub struct Acknowledgement {
    pub position: usize,
    pub sent_ns: u64,
    pub answered_ns: u64,
}

/// What the clients of a story know.
#[derive(Clone)]
pub struct Teller {
    world: SimWorld,
    account: usize,
    database: usize,
    keys: Vec<Vec<u8>>,
    weather: Weather,
}

#[derive(Default)]
struct Connection {
    client: Option<SimClient>,
    watch: Option<Watch>,
    /// The position of its last write, which WAIT and WAITAOF speak of.
    written: usize,
    acknowledgements: Vec<Acknowledgement>,
}

/// Starts a task, whose result comes later.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> oneshot::Receiver<T> {
    let (sender, result) = oneshot::channel();
    core::spawn(async move { _ = sender.send(task.await) });
    result
}

/// Waits until the clock of this node shows `at_ms`.
pub async fn until_time(world: &SimWorld, node: usize, at_ms: i64) {
    if let Ok(ms @ 1..) = u64::try_from(at_ms - world.nodes[node].clock().ms) {
        // A clock may have been set back by an hour.
        time::sleep(Duration::from_millis(ms.min(200))).await;
    }
}

impl Teller {
    pub fn new(world: &SimWorld, plot: &Plot, weather: Weather) -> Self {
        Self {
            world: world.clone(),
            account: plot.account,
            database: plot.database,
            keys: plot.keys().to_vec(),
            weather,
        }
    }

    fn with<R>(&self, act: impl FnOnce(&mut Account) -> R) -> R {
        reference::with(self.account, act)
    }

    /// Sends the turns, until one of them has an unknown outcome.
    pub async fn tell(self, turns: Vec<Turn>) -> Vec<Acknowledgement> {
        let mut connections: [Connection; 2] = Default::default();
        let mut others = Vec::new();
        for turn in turns {
            if let Some(step) = turn.at_step.filter(|_| !turn.queues_early) {
                steps::until(step).await;
            }
            let Some(owner) = self.with(|account| account.owner()) else { break };
            until_time(&self.world, owner, turn.at_ms).await;
            if let Some(ms) = turn.head_start_ms {
                let (teller, mut connection) = (self.clone(), Connection::default());
                others.push(spawn(async move {
                    recording::named("second narrator", teller.account as u64, teller.send(&mut connection, &turn))
                        .await;
                    connection
                }));
                if ms > 0 {
                    time::sleep(Duration::from_millis(ms)).await;
                }
            } else {
                let name = if turn.client == 0 { "narrator" } else { "second narrator" };
                let sending = self.send(&mut connections[turn.client], &turn);
                let Some(()) = recording::named(name, self.account as u64, sending).await else { break };
            }
        }
        let mut all = Vec::from(connections);
        for other in others {
            all.extend(other.await);
        }
        all.into_iter().flat_map(|connection| connection.acknowledgements).collect()
    }

    fn client_of(&self, node: usize, is_for_replica: bool) -> SimClient {
        let client = self.world.with_quorum(SimClient::of(node).in_database(self.database as u64));
        match (is_for_replica, self.world.options.has_cluster_mode()) {
            (true, true) => client.greeting("READONLY"),
            (false, false) if self.world.nodes.len() > 1 => client.greeting("CLIENT CAPA REDIRECT"),
            _ => client,
        }
    }

    async fn send(&self, connection: &mut Connection, turn: &Turn) -> Option<()> {
        for _ in 0..ATTEMPTS {
            let node = self.with(|account| account.owner().filter(|node| account.may_go_on_at(*node)))?;
            if connection.client.as_ref().is_none_or(|client| client.node() != node || !client.is_connected()) {
                (connection.client, connection.watch, connection.written) =
                    (Some(self.client_of(node, false)), None, 0);
            }
            let watch = connection.watch.take_if(|_| turn.frame == Frame::Transaction);
            let units: Vec<Range<Ticket>> = self.with(|account| match turn.frame {
                Frame::Plain => turn.commands.chunks(1).map(|command| account.expect(command, None, false)).collect(),
                _ => vec![account.expect(&turn.commands, watch, false)],
            });
            let (requests, sent_ns) = (self.requests(turn), time::monotonic_ns());
            let (client, mut replies) = (connection.client.as_mut()?, Vec::new());
            if let Some(step) = turn.at_step.filter(|_| turn.queues_early) {
                let queued = turn.commands.len() + usize::from(turn.bystander.is_some());
                replies = self.exchange(client, &requests[..=queued]).await?;
                steps::until(step).await;
                // A new connection would have no transaction.
                client.is_connected().then_some(())?;
            }
            replies.extend(self.exchange(client, &requests[replies.len()..]).await?);
            let awaited = turn.awaits.and_then(|_| replies.pop());
            if let Some(Value::Array(results)) = replies.last_mut().filter(|_| turn.bystander.is_some()) {
                results.remove(1);
            }
            let has_run = self.with(|account| units.iter().any(|unit| account.has_run(unit.clone())));
            let is_refused = replies.last().is_some_and(is_refusal);
            if let Some(position) = self.judge(turn.frame, &units, &replies) {
                connection.written = position;
                connection.acknowledgements.push(Acknowledgement {
                    position,
                    sent_ns,
                    answered_ns: time::monotonic_ns(),
                });
                self.promise(node, Level::Acknowledged, position);
            }
            if !is_refused || has_run {
                if turn.frame == Frame::Watch {
                    connection.watch = Some(self.with(|account| account.watch(self.world.nodes[node].clock().ms)));
                } else if let Some(level) = turn.awaits.filter(|level| self.is_kept(*level, awaited.as_ref())) {
                    self.promise(node, level, connection.written);
                }
                return Some(());
            }
            connection.client = None;
            time::sleep(Duration::from_millis(5)).await;
        }
        None
    }

    /// P3: the node's log has come as far as the promise says. A crash right now would show the same, but seldom comes.
    fn promise(&self, node: usize, level: Level, position: usize) -> Option<()> {
        self.with(|account| account.promise(level, position));
        let recorded = self.with(|account| account.log_position(node, position))?;
        let server = self.world.nodes[node].server()?;
        let log = server.store().log();
        let promise = match level {
            Level::Acknowledged if self.world.options.asks_for_quorum() => Promise::Quorum,
            Level::Acknowledged if self.world.options.has_replicated_group() => Promise::Replicated,
            Level::Acknowledged if self.world.options.has_groups() => Promise::Quorum,
            // Such a node promises more only while it switches files.
            Level::Acknowledged
                if *server.configuration().current().settings.text(ConfigKey::AppendFsync) == *b"deferred" =>
            {
                return None;
            }
            Level::Acknowledged => log.promise(None)?,
            Level::Synced => Promise::Synced,
            Level::Replicated => return None,
        };
        let kept = Some(log.kept(promise)).filter(|kept| *kept < recorded)?;
        let key = self.keys[0].escape_ascii();
        let what = format!(
            "P3: a write of `{key}` ends at {recorded}, and is promised while the log is {promise:?} up to {kept}"
        );
        self.world.find(Finding::Broken, what);
        None
    }

    async fn exchange(&self, client: &mut SimClient, requests: &[Request]) -> Option<Vec<Value>> {
        // A machine without power is silent, and only the nodes of a group come back by themselves.
        let may_stay_silent =
            self.world.options.scene.is_some() && self.weather != Weather::Calm && !self.world.options.has_groups();
        let (patience, sent_ns) = (if may_stay_silent { PATIENCE / 10 } else { PATIENCE }, time::monotonic_ns());
        let replies = client.try_pipeline(requests, patience).await;
        if self.weather == Weather::Calm && Duration::from_nanos(time::monotonic_ns() - sent_ns) >= patience {
            self.world.find(Finding::Stuck, format!("a request on `{}` gets no reply", self.keys[0].escape_ascii()));
        }
        replies
    }

    fn requests(&self, turn: &Turn) -> Vec<Request> {
        let script = || {
            let head = ["EVAL", SCRIPT, &self.keys.len().to_string()].map(|word| word.as_bytes().to_vec());
            let counted = |words: &Request| [vec![words.len().to_string().into_bytes()], words.clone()].concat();
            vec![head.into_iter().chain(self.keys.clone()).chain(turn.commands.iter().flat_map(counted)).collect()]
        };
        let queued = |requests| [vec![request::parse("MULTI")], requests, vec![request::parse("EXEC")]].concat();
        let mut requests = match turn.frame {
            Frame::Plain => turn.commands.clone(),
            Frame::Transaction => {
                let (first, later) = turn.commands.split_at(turn.commands.len().min(1));
                queued([first, turn.bystander.map(request::parse).as_slice(), later].concat())
            }
            Frame::Script => script(),
            Frame::ScriptInTransaction => queued(script()),
            Frame::Watch => vec![[vec![b"WATCH".to_vec()], self.keys.clone()].concat()],
        };
        let wait = |level| {
            if level == Level::Synced { "WAITAOF 1 0 30".to_owned() } else { format!("WAIT {} 30", self.replicas()) }
        };
        requests.extend(turn.awaits.map(|level| request::parse(&wait(level))));
        requests
    }

    /// In a chain, WAIT cannot count all of them.
    fn replicas(&self) -> i64 {
        self.world.nodes.len() as i64 - 1
    }

    fn is_kept(&self, level: Level, reply: Option<&Value>) -> bool {
        match (level, reply) {
            (Level::Synced, Some(Value::Array(counts))) => counts.first() == Some(&Value::Integer(1)),
            (Level::Replicated, Some(Value::Integer(count))) => *count >= self.replicas(),
            _ => false,
        }
    }

    /// Shows the replies to the reference. Returns the position of the last change that they acknowledge.
    fn judge(&self, frame: Frame, units: &[Range<Ticket>], replies: &[Value]) -> Option<usize> {
        let last = replies.last()?;
        if frame == Frame::Transaction && *last == Value::Null {
            tally::reach("a transaction met a changed watch");
        }
        let reply_of = |place: usize| match (frame, last) {
            (Frame::Plain, _) => replies.get(place),
            (Frame::Transaction, Value::Array(replies)) => replies.get(place),
            (Frame::ScriptInTransaction, Value::Array(replies)) => {
                replies.first().filter(|it| matches!(it, Value::Error(_)))
            }
            (_, Value::Error(_)) => Some(last),
            _ => None,
        };
        let answered: Result<Vec<_>, _> = self.with(|account| {
            units.iter().for_each(|unit| account.end_unit(unit.clone()));
            let tickets = units.iter().cloned().flatten().enumerate();
            tickets.map(|(place, ticket)| account.answer(ticket, reply_of(place), self.weather)).collect()
        });
        answered.map_err(|what| self.world.find(Finding::Broken, what)).ok()?.into_iter().flatten().max()
    }

    /// Sends a read to a replica that has all changes.
    pub async fn read_at(self, replica: usize, read: Request) -> Option<()> {
        let (requests, mut client) = ([read], self.client_of(replica, true));
        let unit = self.with(|account| account.expect(&requests, None, true));
        let replies = recording::named("reader", self.account as u64, self.exchange(&mut client, &requests)).await?;
        tally::reach("a story was read at a replica");
        self.judge(Frame::Plain, &[unit], &replies).map(drop)
    }
}
