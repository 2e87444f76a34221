//! The client library of a workload. It finds primaries, connects again, and repeats only what has certainly not run.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;

use super::nodes::CustomNodes;
use crate::client::{SimClient, is_redirect, text};
use crate::random::SeededRandom;
use crate::request::{self, Request};

/// Errors besides redirects which say that a command has not run, and may run later. Where the code is a common word, it is not
/// enough: a user's script may answer with it after a write.
const REFUSALS: [&str; 15] = [
    "BUSY Redis",
    "CLUSTERDOWN ",
    "LOADING Redis is",
    "LOADING This node",
    "LOADING the append-only file",
    "MASTERDOWN ",
    "MISCONF ",
    "NOREPLICAS ",
    "READONLY You can't",
    "TRYAGAIN Multiple keys",
    "TRYAGAIN Slot ",
    "TRYAGAIN The slot",
    "TRYAGAIN This replica",
    "TRYAGAIN this node",
    "UNBLOCKED force",
];
const RETRY_MS_MAX: u64 = 100;
/// Without it, a primary that has become a replica would answer reads with old data.
pub const ASK_FOR_REDIRECTS: &str = "CLIENT CAPA REDIRECT";

#[derive(Debug, Clone)]
pub struct ConnectionOptions {
    pub timeout: Duration,
    pub greetings: Vec<Request>,
    pub prefers_replica: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallKind {
    Single,
    Pipeline,
    Transaction,
    EachPrimary,
    Listen,
}

/// Why a call has no reply.
#[derive(Debug, Clone)]
pub enum CallError {
    /// It has not run and never will.
    Refused(String),
    /// It may have run, or may still run.
    Unknown(String),
    /// The server has answered with an error that no fault explains.
    Error(String),
}

pub type Outcome = Result<Value, CallError>;

impl CallError {
    pub fn word(&self) -> &'static str {
        match self {
            Self::Refused(_) => "refused",
            Self::Unknown(_) => "unknown",
            Self::Error(_) => "error",
        }
    }

    pub fn reason(&self) -> &str {
        let (Self::Refused(reason) | Self::Unknown(reason) | Self::Error(reason)) = self;
        reason
    }

    fn of(reply: &Value) -> Option<Self> {
        let error = matches!(reply, Value::Error(_)).then(|| text(reply))?;
        let cause = error.trim_start_matches(crate::client::REFUSED_EXEC);
        let ends_in_port = cause.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let names_other_node = is_redirect(cause.as_bytes()) && ends_in_port;
        let is_refusal = names_other_node || REFUSALS.iter().any(|start| cause.starts_with(start));
        Some(if is_refusal { Self::Refused(error) } else { Self::Error(error) })
    }

    /// The error of a call of which other commands have run.
    fn in_part(self) -> Self {
        if let Self::Refused(reason) = self { Self::Unknown(format!("only a part has run: {reason}")) } else { self }
    }
}

/// A WATCH ends with its connection, and the transaction must not run without it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Watch {
    On(usize),
    Lost,
}

pub struct Connection {
    nodes: Arc<CustomNodes>,
    options: ConnectionOptions,
    random: SeededRandom,
    links: BTreeMap<usize, SimClient>,
    subscriptions: BTreeMap<Vec<Request>, SimClient>,
    /// Where each slot was last served. `None` has the last node of all, so that WAIT follows its write.
    routes: BTreeMap<Option<HashSlot>, usize>,
    watch: Option<Watch>,
    /// Some libraries hear of a new primary at once, and others stay with the old one until it fails them.
    hears_of_failovers: bool,
}

impl Connection {
    pub fn new(nodes: Arc<CustomNodes>, options: ConnectionOptions, name: &str) -> Self {
        let mut random = SeededRandom::of(nodes.world.options.seed, &format!("connection of {name}"));
        let hears_of_failovers = random.chance(2);
        let (links, subscriptions, routes) = Default::default();
        Self { nodes, options, random, links, subscriptions, routes, watch: None, hears_of_failovers }
    }

    /// Does what a pool does with a connection that is given back.
    pub fn end_round(&mut self) {
        if self.watch.take().is_some() {
            self.links.clear();
        }
        if self.hears_of_failovers {
            self.routes.clear();
        }
    }

    pub async fn call(&mut self, kind: CallKind, requests: &[Request]) -> Outcome {
        let slot = self.slot_of(requests)?;
        match kind {
            CallKind::Single | CallKind::Pipeline => {
                let outcome = self.until_accepted(kind, slot, requests).await;
                self.note_watches(requests, outcome.is_ok());
                outcome
            }
            CallKind::Transaction => self.transact(slot, requests).await,
            CallKind::EachPrimary => self.ask_each(requests).await,
            CallKind::Listen => self.listen(requests).await,
        }
    }

    fn slot_of(&self, requests: &[Request]) -> Result<Option<HashSlot>, CallError> {
        let mut slots = requests.iter().filter(|_| self.nodes.topology.groups() > 1).filter_map(first_slot);
        let Some(slot) = slots.next() else { return Ok(None) };
        if slots.any(|other| other != slot) {
            return Err(CallError::Error("CROSSSLOT the keys of one call need the same {hash tag}".to_owned()));
        }
        self.nodes.note_use(slot);
        Ok(Some(slot))
    }

    fn note_watches(&mut self, requests: &[Request], has_run: bool) {
        let here = self.routes.get(&None).filter(|_| has_run).map_or(Watch::Lost, |node| Watch::On(*node));
        for request in requests {
            if request[0].eq_ignore_ascii_case(b"WATCH") {
                self.watch = Some(if self.watch.is_none_or(|watch| watch == here) { here } else { Watch::Lost });
            } else if request[0].eq_ignore_ascii_case(b"UNWATCH") && self.watch.take().is_some_and(|it| it != here) {
                self.links.clear();
            }
        }
    }

    async fn transact(&mut self, slot: Option<HashSlot>, requests: &[Request]) -> Outcome {
        let requests = [&[request::parse("MULTI")], requests, &[request::parse("EXEC")]].concat();
        let reply = match self.watch.take() {
            None => self.until_accepted(CallKind::Transaction, slot, &requests).await?,
            Some(Watch::On(node)) => self.attempt(CallKind::Transaction, node, &requests).await?,
            Some(Watch::Lost) => {
                self.links.clear();
                return Err(CallError::Refused("the connection of WATCH was lost".to_owned()));
            }
        };
        let Value::Array(replies) = &reply else {
            return Err(CallError::Refused("a watched key has changed".to_owned()));
        };
        replies.iter().find_map(CallError::of).map_or(Ok(reply), |error| Err(error.in_part()))
    }

    async fn ask_each(&mut self, requests: &[Request]) -> Outcome {
        self.routes.clear();
        let mut replies = Vec::new();
        for slot in self.nodes.slot_of_each_group() {
            let outcome = self.until_accepted(CallKind::Single, slot, requests).await;
            replies.push(outcome.map_err(|error| if replies.is_empty() { error } else { error.in_part() })?);
        }
        Ok(Value::Array(replies))
    }

    /// The next message of a subscription, or null after the timeout.
    async fn listen(&mut self, subscribe: &[Request]) -> Outcome {
        let mut link = match self.subscriptions.remove(subscribe) {
            Some(link) => link,
            None => {
                self.until_accepted(CallKind::Listen, None, subscribe).await?;
                let node = self.routes[&None];
                self.take_link(node).expect("it has just answered")
            }
        };
        let received = match time::timeout(self.options.timeout, link.receive()).await {
            Ok(received) => received.map_err(|error| lost(&error)),
            // Only a request shows whether a quiet connection is dead.
            Err(_) => within(self.options.timeout, link.call(&[b"PING"])).await,
        };
        let message = match received.map_err(CallError::Unknown)? {
            Value::Array(parts) | Value::Push(parts) => parts.into_iter().nth(2),
            _ => None,
        };
        self.subscriptions.insert(subscribe.to_vec(), link);
        Ok(message.unwrap_or(Value::Null))
    }

    async fn until_accepted(&mut self, kind: CallKind, slot: Option<HashSlot>, requests: &[Request]) -> Outcome {
        let began_ns = time::monotonic_ns();
        let mut pause_ms = 2;
        loop {
            let node = self.route(slot);
            let outcome = self.attempt(kind, node, requests).await;
            let is_late = Duration::from_nanos(time::monotonic_ns() - began_ns) >= self.options.timeout;
            // On a new connection, WAIT would vouch for no write at all.
            let is_wait = requests[0][0].to_ascii_uppercase().starts_with(b"WAIT");
            if is_late || is_wait || !matches!(outcome, Err(CallError::Refused(_))) {
                return outcome;
            }
            time::sleep(Duration::from_millis(pause_ms)).await;
            pause_ms = RETRY_MS_MAX.min(pause_ms * 4);
        }
    }

    fn route(&mut self, slot: Option<HashSlot>) -> usize {
        let node = *self.routes.entry(slot).or_insert_with(|| {
            let primary = self.nodes.primary_of(slot);
            let replicas = if self.options.prefers_replica { self.nodes.replicas_of(primary) } else { Vec::new() };
            if replicas.is_empty() { primary } else { *self.random.pick(&replicas) }
        });
        self.routes.insert(None, node);
        node
    }

    async fn attempt(&mut self, kind: CallKind, node: usize, requests: &[Request]) -> Outcome {
        let outcome = self.send(kind, node, requests).await.and_then(|replies| outcome_of(kind, replies));
        if matches!(outcome, Err(CallError::Refused(_) | CallError::Unknown(_))) {
            self.take_link(node);
            self.routes.clear();
        }
        outcome
    }

    fn take_link(&mut self, node: usize) -> Option<SimClient> {
        if self.watch == Some(Watch::On(node)) {
            self.watch = Some(Watch::Lost);
        }
        self.links.remove(&node)
    }

    async fn send(&mut self, kind: CallKind, node: usize, requests: &[Request]) -> Result<Vec<Value>, CallError> {
        let mut link = match self.links.remove(&node) {
            Some(link) => link,
            None => self.connect(node).await?,
        };
        let replies = within(self.options.timeout, exchange(&mut link, kind, requests)).await;
        self.links.insert(node, link);
        replies.map_err(CallError::Unknown)
    }

    async fn connect(&mut self, node: usize) -> Result<SimClient, CallError> {
        let mode = if self.options.prefers_replica { "READONLY" } else { ASK_FOR_REDIRECTS };
        let needs_mode = self.options.prefers_replica == self.nodes.has_cluster_mode();
        let mut greetings = Vec::from_iter(needs_mode.then(|| request::parse(mode)));
        greetings.extend_from_slice(&self.options.greetings);
        let mut link = SimClient::of(node);
        let greeted = async {
            link.open().await?;
            exchange(&mut link, CallKind::Pipeline, &greetings).await
        };
        let replies = within(self.options.timeout, greeted).await.map_err(CallError::Refused)?;
        // A Sentinel client asks ROLE here.
        if !self.options.prefers_replica && !self.nodes.is_primary(node) {
            return Err(CallError::Refused("there is no primary".to_owned()));
        }
        match replies.iter().find_map(CallError::of) {
            Some(CallError::Error(error)) => Err(CallError::Error(format!("{error} (in on_connect)"))),
            Some(refusal) => Err(refusal),
            None => Ok(link),
        }
    }
}

/// The slot of a request's first key. A plug-in's command is in no table, and has its keys first.
fn first_slot(request: &Request) -> Option<HashSlot> {
    let words: Vec<&[u8]> = request.iter().map(Vec::as_slice).collect();
    let keys = if request::spec(request).is_some() { request::keys(&words) } else { words[1..].to_vec() };
    keys.first().map(|key| HashSlot::of_key(key))
}

async fn exchange(link: &mut SimClient, kind: CallKind, requests: &[Request]) -> io::Result<Vec<Value>> {
    link.send_all(requests).await?;
    let mut replies = Vec::new();
    while replies.len() < requests.len() {
        let reply = link.receive().await?;
        if kind == CallKind::Listen || !matches!(reply, Value::Push(_)) {
            replies.push(reply);
        }
    }
    Ok(replies)
}

async fn within<T>(timeout: Duration, work: impl Future<Output = io::Result<T>>) -> Result<T, String> {
    let result = time::timeout(timeout, work).await.map_err(|_| format!("no reply in {} ms", timeout.as_millis()))?;
    result.map_err(|error| lost(&error))
}

fn lost(error: &io::Error) -> String {
    format!("the connection failed: {}", error.kind())
}

fn outcome_of(kind: CallKind, mut replies: Vec<Value>) -> Outcome {
    let is_refused = |reply: &Value| matches!(CallError::of(reply), Some(CallError::Refused(_)));
    // Once MULTI is accepted, an error discards the whole transaction.
    let is_atomic = kind == CallKind::Transaction && !is_refused(&replies[0]);
    match replies.iter().find_map(CallError::of) {
        Some(error) if is_atomic || replies.iter().all(is_refused) => Err(error),
        Some(error) => Err(error.in_part()),
        None if kind == CallKind::Pipeline => Ok(Value::Array(replies)),
        None => Ok(replies.pop().unwrap_or(Value::Null)),
    }
}
