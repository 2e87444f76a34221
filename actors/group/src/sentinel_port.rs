//! `group-sentinel-port`: a port that looks like a Sentinel to clients which insist on one.
//!
//! It has its own password, and often none. So it shares no code with the port for clients: it reaches no key, and its
//! subscribers get only Sentinel's events.

mod greeting;
mod login;
pub mod route;
pub mod sockets;

use crate::bus::send;
use greeting::Greeting;
use login::Login;
use route::SentinelRoute;
use simurgh_cluster::group::sentinel::{self, AskedPort, Question, SentinelEvent};
use simurgh_cluster::group::{GroupState, GroupView, Order};
use simurgh_cluster::replication::take_line;
use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::{Address, Listener, NetStream, PeerAddress};
use simurgh_kernel::sync::{Semaphore, broadcast};
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_protocol::acl::DEFAULT_USER;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::secret::{SecretWords, wipe_spare};
use simurgh_protocol::{Reply, glob};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

const CONNECTIONS_MAX: usize = 4096;
const REQUEST_BYTES_MAX: usize = 4096;
const SUBSCRIPTIONS_MAX: usize = 64;
/// For a TLS handshake, and for a client to take a reply.
const PATIENCE: Duration = Duration::from_secs(10);
const KEEPALIVE_SECONDS: u32 = 300;

type Words = Vec<Vec<u8>>;

/// Serves a socket of the port until the port moves.
async fn accept((node, listener): (Arc<Node>, Arc<Listener>)) {
    let events = node.group().sentinel.lock().events.clone();
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    for id in 1.. {
        let Ok((socket, address)) = listener.accept().await else {
            if !node.group().sentinel.lock().listeners.iter().any(|open| Arc::ptr_eq(open, &listener)) {
                return;
            }
            time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let (Ok(place), Ok(stream)) = (places.clone().try_acquire_owned(), socket.open()) else { continue };
        let node = node.clone();
        let events = events.subscribe();
        core::spawn(async move {
            let _ = welcome(node, stream, address, id, events).await;
            drop(place);
        });
    }
}

/// Performs the TLS handshake, if any, and serves the peer unless it is refused.
async fn welcome(
    node: Arc<Node>,
    mut stream: NetStream,
    address: PeerAddress,
    id: usize,
    events: broadcast::Receiver<SentinelEvent>,
) -> io::Result<()> {
    let _ = stream.set_nodelay(true).and(stream.set_keepalive(KEEPALIVE_SECONDS));
    let mut certificate = None;
    if node.configuration().current().settings.on(ConfigKey::TlsReplication) {
        let tls = node.tls().current()?;
        (stream, certificate) = patiently(tls.accept(stream, &address.remote)).await?;
    }
    let local = address.local.clone();
    match Login::new(&node, address, certificate) {
        Ok(login) => SentinelSession::new(node, login, local, id).serve(stream, events).await,
        Err(reason) => patiently(send(&mut stream, format!("-DENIED {reason}\r\n").as_bytes())).await,
    }
}

async fn patiently<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    time::timeout(PATIENCE, work).await.map_err(|_| io::ErrorKind::TimedOut)?
}

/// Removes the first request from `input`, if it is whole.
fn take_request(input: &mut Vec<u8>) -> Result<Option<Words>, ()> {
    if !input.starts_with(b"*") {
        let split =
            |line: Vec<u8>| line.split(|byte| *byte == b' ').filter(|it| !it.is_empty()).map(Vec::from).collect();
        return Ok(take_line(input).map_err(drop)?.map(split));
    }
    match decode(&input[..input.len().min(REQUEST_BYTES_MAX)]) {
        Ok(Some((Value::Array(items), length))) => {
            input.drain(..length);
            let word = |item| if let Value::Bulk(word) = item { Ok(word) } else { Err(()) };
            items.into_iter().map(word).collect::<Result<_, _>>().map(Some)
        }
        Ok(None) if input.len() < REQUEST_BYTES_MAX => Ok(None),
        _ => Err(()),
    }
}

struct SentinelSession {
    node: Arc<Node>,
    local: Address,
    login: Login,
    greeting: Greeting,
    channels: BTreeSet<Vec<u8>>,
    patterns: BTreeSet<Vec<u8>>,
    reply: Reply,
    is_leaving: bool,
}

impl SentinelSession {
    fn new(node: Arc<Node>, login: Login, local: Address, id: usize) -> Self {
        Self {
            login,
            greeting: Greeting::new(id),
            node,
            local,
            channels: BTreeSet::new(),
            patterns: BTreeSet::new(),
            reply: Reply::default(),
            is_leaving: false,
        }
    }

    async fn serve(mut self, mut stream: NetStream, mut events: broadcast::Receiver<SentinelEvent>) -> io::Result<()> {
        let mut input = Vec::new();
        while !self.is_leaving {
            input.reserve(512);
            let mut event = None;
            let read = unless(async { event = Some(events.recv().await) }, stream.read_into(&mut input)).await;
            match (read.transpose()?, event) {
                // Close a subscriber that has missed events. It will reconnect and ask for the primary.
                (Some(0), _) | (_, Some(Err(_))) => return Ok(()),
                (_, Some(Ok(event))) => self.pass_on(&event),
                (_, None) => self.answer_all(&mut input).await,
            }
            patiently(send(&mut stream, self.reply.bytes())).await?;
            self.reply.buffer().clear();
            core::yield_now().await;
        }
        Ok(())
    }

    async fn answer_all(&mut self, input: &mut Vec<u8>) {
        while !self.is_leaving {
            let outcome = match take_request(input) {
                Ok(None) => break,
                Ok(Some(words)) => self.answer(&SecretWords::new(words)).await,
                Err(()) => {
                    self.is_leaving = true;
                    Err("ERR Protocol error".to_owned())
                }
            };
            if let Err(error) = outcome {
                self.reply.error(error);
            }
        }
        wipe_spare(input);
    }

    async fn answer(&mut self, words: &[Vec<u8>]) -> Result<(), String> {
        let Some((name, rest)) = words.split_first() else { return Ok(()) };
        let name = name.to_ascii_lowercase().escape_ascii().to_string();
        let view = self.node.group().view().unwrap_or_else(|| Arc::new(GroupView::empty()));
        let view = SentinelRoute::new(&self.node.configuration().current().config, &self.local).adapt(view);
        let permission = self.login.check(&self.node);
        match (name.as_str(), rest) {
            ("auth", [password]) => self.authenticate(DEFAULT_USER, password).map(|()| self.reply.ok())?,
            ("auth", [user, password]) => self.authenticate(user, password).map(|()| self.reply.ok())?,
            ("hello", _) => self.hello(rest)?,
            ("quit" | "post" | "host:", _) => {
                self.is_leaving = true;
                self.reply.ok();
            }
            _ if permission.is_err() => permission?,
            ("ping", [] | [_]) => self.ping(rest.first()),
            ("info", _) => self.info(&view),
            ("role", []) => {
                self.reply.array(2);
                self.reply.bulk(b"sentinel");
                self.reply.array(1);
                self.reply.bulk(view.service.as_bytes());
            }
            ("client", [what, words @ ..]) => self.greeting.answer(what, words, &mut self.reply)?,
            ("subscribe" | "psubscribe", [_, ..]) | ("unsubscribe" | "punsubscribe", _) => {
                self.subscribe(&name, rest)?
            }
            ("sentinel", [what, group]) if what.eq_ignore_ascii_case(b"failover") => {
                self.fail_over(&view, group).await?
            }
            ("sentinel", [what, group @ ..]) => {
                let question =
                    Question::parse(what).filter(|question| usize::from(question.takes_name()) == group.len());
                let question = question.ok_or("ERR unknown subcommand or wrong number of arguments for 'sentinel'")?;
                if question.is_for_another_node(&view) {
                    self.is_leaving = true;
                    return Ok(());
                }
                question.answer(&view, group.first().map_or(&[], |name| name), AskedPort::Sentinel, &mut self.reply)?;
            }
            _ => return Err(format!("ERR unknown command '{name:.64}'. This port answers only as a Sentinel")),
        }
        Ok(())
    }

    fn authenticate(&mut self, name: &[u8], password: &[u8]) -> Result<(), &'static str> {
        self.login.authenticate(&self.node, name, password)
    }

    fn hello(&mut self, words: &[Vec<u8>]) -> Result<(), &'static str> {
        let protocol = match words.first().map(Vec::as_slice) {
            None => self.reply.protocol(),
            Some(b"2") => Protocol::Resp2,
            Some(b"3") => Protocol::Resp3,
            Some(_) => return Err("NOPROTO unsupported protocol version"),
        };
        let mut options = words.iter().skip(1);
        while let Some(option) = options.next() {
            let mut argument = || options.next().ok_or("ERR syntax error");
            match option.to_ascii_lowercase().as_slice() {
                b"auth" => self.authenticate(argument()?, argument()?)?,
                b"setname" => self.greeting.set_name(argument()?)?,
                _ => return Err("ERR syntax error"),
            }
        }
        if self.login.is_missing() {
            return Err("NOAUTH HELLO must be called with the client already authenticated, or with AUTH");
        }
        self.reply.set_protocol(protocol);
        let version = self.node.configuration().current().config.names.advertised_version.clone();
        self.reply.map(6);
        for word in ["server", "redis", "version", &version, "proto"] {
            self.reply.bulk(word.as_bytes());
        }
        self.reply.integer(if protocol == Protocol::Resp3 { 3 } else { 2 });
        self.reply.bulk(b"id");
        self.reply.count(self.greeting.id);
        for word in ["mode", "sentinel", "modules"] {
            self.reply.bulk(word.as_bytes());
        }
        self.reply.array(0);
        Ok(())
    }

    fn ping(&mut self, text: Option<&Vec<u8>>) {
        let is_subscriber = self.channels.len() + self.patterns.len() > 0 && self.reply.protocol() == Protocol::Resp2;
        if is_subscriber {
            self.reply.array(2);
            self.reply.bulk(b"pong");
        }
        match text {
            None if !is_subscriber => self.reply.simple("PONG"),
            _ => self.reply.bulk(text.map_or(&[], |text| text)),
        }
    }

    fn info(&mut self, view: &GroupView) {
        let version = self.node.configuration().current().config.names.advertised_version.clone();
        let mut text = format!(
            "# Server\r\nredis_version:{version}\r\nredis_mode:sentinel\r\nrun_id:{}\r\n\r\n# Sentinel\r\nsentinel_masters:1\r\n",
            sentinel::run_id(view.own_id.0)
        );
        if let Some(primary) = view.last_primary.and_then(|id| view.node(id)) {
            let status = if matches!(view.state, GroupState::Ok | GroupState::Degraded) { "ok" } else { "odown" };
            let replicas = view.nodes.iter().filter(|node| !node.entry.is_arbiter).count().saturating_sub(1);
            text += &format!(
                "master0:name={},status={status},address={},slaves={replicas},sentinels={}\r\n",
                view.service,
                primary.entry.address,
                view.nodes.len()
            );
        }
        self.reply.verbatim("txt", text.as_bytes());
    }

    /// The four commands that begin and end subscriptions.
    fn subscribe(&mut self, command: &str, names: &[Vec<u8>]) -> Result<(), &'static str> {
        let (is_pattern, ends) = (command.starts_with('p'), command.ends_with("unsubscribe"));
        let (own, other) =
            if is_pattern { (&mut self.patterns, &self.channels) } else { (&mut self.channels, &self.patterns) };
        if !ends && own.len() + names.len() > SUBSCRIPTIONS_MAX {
            return Err("ERR too many subscriptions");
        }
        let names: Words = if names.is_empty() { own.iter().cloned().collect() } else { names.to_vec() };
        for name in names.iter().map(Some).chain(names.is_empty().then_some(None)) {
            self.reply.push(3);
            self.reply.bulk(command.as_bytes());
            match name {
                Some(name) => {
                    let _ = if ends { own.remove(name) } else { own.insert(name.clone()) };
                    self.reply.bulk(name);
                }
                None => self.reply.null(),
            }
            self.reply.count(own.len() + other.len());
        }
        Ok(())
    }

    fn pass_on(&mut self, event: &SentinelEvent) {
        if self.login.check(&self.node).is_err() {
            // Its user has lost the right since it subscribed.
            self.is_leaving |= !self.channels.is_empty() || !self.patterns.is_empty();
            return;
        }
        let (channel, text) = (event.channel.as_bytes(), event.text.as_bytes());
        let direct = self.channels.contains(channel).then(|| vec![&b"message"[..], channel, text]);
        let matching = self.patterns.iter().filter(|pattern| glob::matches(pattern, channel));
        for words in direct.into_iter().chain(matching.map(|pattern| vec![b"pmessage", &pattern[..], channel, text])) {
            self.reply.push(words.len());
            words.iter().for_each(|word| self.reply.bulk(word));
        }
    }

    async fn fail_over(&mut self, view: &GroupView, name: &[u8]) -> Result<(), String> {
        self.login.check_failover(&self.node)?;
        sentinel::check_name(view, name)?;
        let outcome = self.node.group().order(Order::Switchover(None)).await;
        outcome.unwrap_or_else(|_| Err("the node is stopping".to_owned())).map_err(|why| format!("ERR {why}"))?;
        self.reply.ok();
        Ok(())
    }
}
