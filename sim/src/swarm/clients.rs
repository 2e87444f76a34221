//! The swarm's clients. Most match each reply to its request and record promises. Listeners change how replies come.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use simurgh_grammar::SwarmGenerator;
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::administration::{self, Vocabulary};
use super::fleet::Fleet;
use super::habits::Habits;
use super::marks::{self, MarkReader};
use super::plan::SwarmPlan;
use super::repertoire::Repertoire;
use super::witness::Witness;
use super::{directives, ending, rows};
use crate::client::{SimClient, text};
use crate::disk::INJECTED;
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::world::Finding;

/// How many keys the units of a cache use.
const CACHE_KEYS: u64 = 60;

/// One client.
pub struct SwarmClient {
    fleet: Arc<Fleet>,
    name: String,
    random: SeededRandom,
    habits: Habits,
    grammar: SwarmGenerator,
    repertoire: Option<Repertoire>,
    vocabulary: Vocabulary,
    node: usize,
    connection: SimClient,
    reader: MarkReader,
}

/// The data commands of a timeline. Few seeds draw consumers that wait, so a plan that needs them tries further ones.
fn generator_for(seed: u64, plan: &SwarmPlan) -> SwarmGenerator {
    let waits = |request: Vec<Vec<u8>>| request[0] == b"XREADGROUP" && request.iter().any(|word| word == b"BLOCK");
    let suits = |generator: &SwarmGenerator| {
        let mut sample = generator.clone();
        !plan.needs_waiting_consumers || (0..30).flat_map(|_| sample.requests(1 << 40)).any(waits)
    };
    (0_u64..).map(|attempt| SwarmGenerator::new(seed ^ (attempt << 40))).find(suits).expect("the attempts do not end")
}

impl SwarmClient {
    pub fn new(fleet: &Arc<Fleet>, kind: &str, index: u64) -> Self {
        let (name, seed) = (format!("{kind}-{index}"), fleet.world.options.seed);
        let mut random = SeededRandom::of(seed, &name);
        let habits = Habits::draw(fleet.plan(), index, &mut random);
        let mut grammar = generator_for(seed, fleet.plan()).fork(random.bits());
        let now_ms = fleet.world.server_clock().ms;
        let repertoire = habits.has_repertoire.then(|| Repertoire::draw(&mut random, || grammar.requests(now_ms)));
        let vocabulary = Vocabulary {
            keys: grammar.keys().iter().map(|key| String::from_utf8_lossy(key).into_owned()).collect(),
            nodes: fleet.members.len(),
            directives: fleet.plan().directives.iter().copied().filter(|key| directives::may_change(*key)).collect(),
        };
        let (connection, reader) = (Fleet::client(0), MarkReader::default());
        Self {
            fleet: fleet.clone(),
            name,
            random,
            habits,
            grammar,
            repertoire,
            vocabulary,
            node: 0,
            connection,
            reader,
        }
    }

    /// Sends pipelines until the world stops.
    pub async fn work(mut self) {
        while !self.fleet.world.is_stopping() {
            if let Err(error) = self.take_turn().await {
                self.fleet.world.connection_failed(&self.name, &error);
            }
            time::sleep(Duration::from_micros(self.random.below(self.habits.think_ms_max * 1000))).await;
        }
    }

    /// Opens short sessions until the world stops.
    pub async fn listen(mut self) {
        while !self.fleet.world.is_stopping() {
            if let Err(error) = self.listen_once().await {
                self.fleet.world.connection_failed(&self.name, &error);
            }
            self.connection.disconnect();
        }
    }

    async fn take_turn(&mut self) -> io::Result<()> {
        // A new connection now and then, because a user's rights or a changed role may have made this one idle.
        if !self.connection.is_connected() || self.random.chance(40) {
            self.connect().await?;
        }
        if !self.connection.is_connected() {
            return Ok(());
        }
        let Some(timeout_ms) = self.habits.timeout_ms else { return self.send_pipeline().await };
        time::timeout(Duration::from_millis(timeout_ms), self.send_pipeline()).await.unwrap_or_else(|_| {
            self.connection.disconnect();
            Ok(())
        })
    }

    async fn connect(&mut self) -> io::Result<()> {
        let primary = self.fleet.world.primary().index;
        self.node = if self.random.chance(3) { self.random.index(self.fleet.members.len()) } else { primary };
        self.connection.disconnect();
        (self.connection, self.reader) = (Fleet::client(self.node), MarkReader::default());
        if !self.connection.open().await.unwrap_or(false) {
            self.connection.disconnect();
            time::sleep(Duration::from_millis(10)).await;
        } else if self.habits.is_restricted {
            let template = *self.random.pick(&administration::RESTRICTIONS);
            let mut requests = self.vocabulary.expand(template, &mut self.random);
            requests.push(vec![b"AUTH".to_vec(), requests[0][2].clone(), b"pw".to_vec()]);
            self.send(&requests).await?;
            for _ in requests {
                self.reply().await?;
            }
        }
        Ok(())
    }

    async fn listen_once(&mut self) -> io::Result<()> {
        self.connect().await?;
        if !self.connection.is_connected() {
            return Ok(());
        }
        let is_syncing = self.random.chance(6);
        let mut requests = Vec::new();
        for _ in 0..if is_syncing { 1 } else { self.random.between(1, 6) } {
            let templates = if is_syncing { administration::SYNCING } else { administration::LISTENING };
            let template = *self.random.pick(templates);
            requests.extend(self.vocabulary.expand(template, &mut self.random));
            if !is_syncing && self.random.chance(2) {
                requests.extend(self.data().into_iter().filter(|request| !marks::erases(request)));
            }
        }
        self.send(&requests).await?;
        time::sleep(Duration::from_millis(self.random.below(300))).await;
        if is_syncing {
            return Ok(());
        }
        // Whatever came meanwhile must be RESP, and must end.
        self.send(&[request::parse("QUIT")]).await?;
        loop {
            match self.connection.receive().await {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    async fn send(&mut self, requests: &[Request]) -> io::Result<()> {
        self.connection.send_all(requests).await
    }

    async fn send_pipeline(&mut self) -> io::Result<()> {
        let world = self.fleet.world.clone();
        let mut requests = Vec::new();
        for _ in 0..self.random.between(1, self.habits.pipeline_max) {
            requests.extend(self.unit());
        }
        if self.habits.timeout_ms.is_some() || !self.fleet.plan().may_flush {
            requests.retain(|request| !marks::erases(request));
        }
        // If its reply never comes, a FLUSHALL may run at any later time, and the risk stays open.
        let erases = requests.iter().any(marks::erases);
        if erases {
            world.promises().begin_risk();
        }
        let epoch = world.promises().epoch();
        self.send(&requests).await?;
        if self.random.chance(8) {
            // A slow reader, so that replies are partly sent while later requests run.
            time::sleep(Duration::from_millis(self.random.below(20))).await;
        }
        for request in &requests {
            let reply = self.reply().await?;
            world.trace.note(&self.name, format_args!("{}: {reply:?}", request[0].escape_ascii()));
            // An audit also fails if it cannot read a key.
            if ending::fails_audit(&reply) && !text(&reply).contains(INJECTED) {
                world.find(Finding::Broken, format!("node {} answers DEBUG AUDIT with {reply:?}", self.node));
            }
            if let Some(statement) = self.reader.read(request, &reply, epoch) {
                self.witness().record(statement);
            }
        }
        if erases {
            world.promises().end_risk();
        }
        if self.random.chance(10) { self.await_token().await } else { Ok(()) }
    }

    async fn reply(&mut self) -> io::Result<Value> {
        loop {
            match self.connection.receive().await? {
                Value::Push(_) => {}
                reply => return Ok(reply),
            }
        }
    }

    fn unit(&mut self) -> Vec<Request> {
        let fleet = self.fleet.clone();
        let plan = fleet.plan();
        if self.random.chance(self.habits.administration_one_in) && !self.habits.families.is_empty() {
            let requests = self.administration();
            // The same command must behave in a transaction too, and while its client holds shards.
            let (multi, exec) = (request::parse("MULTI"), request::parse("EXEC"));
            return match self.random.below(8) {
                0 => [vec![multi], requests, vec![exec]].concat(),
                1..6 => self.amid_data(requests),
                _ => requests,
            };
        }
        if self.random.chance(self.habits.marks_one_in) {
            let replicas = fleet.replicas_of(self.node).len();
            let mut state = fleet.state();
            state.marks += 1;
            return marks::draw(state.marks, replicas, &mut self.random);
        }
        if self.random.chance(plan.cache_one_in) { vec![self.cache()] } else { self.data() }
    }

    /// Puts the requests between two uses of one key, so that they change the server's state in the middle of a hold.
    fn amid_data(&mut self, requests: Vec<Request>) -> Vec<Request> {
        let data = self.data();
        let key = data.iter().flatten().find(|word| self.grammar.keys().contains(word));
        let read = key.map(|key| vec![b"TYPE".to_vec(), key.clone()]);
        read.into_iter().chain(requests).chain(data).collect()
    }

    fn administration(&mut self) -> Vec<Request> {
        let name = *self.random.pick(&self.habits.families);
        match administration::family(name).map(|family| family.templates) {
            None | Some([]) => (0..8).map(|_| rows::draw(&self.vocabulary.keys, &mut self.random)).collect(),
            Some(templates) => {
                let template = *self.random.pick(templates);
                self.vocabulary.expand(template, &mut self.random)
            }
        }
    }

    fn cache(&mut self) -> Request {
        let key = self.random.below(CACHE_KEYS);
        if self.random.chance(4) {
            return request::parse(&format!("GET cache:{key}"));
        }
        // Text that does not compress, so that snapshots are as large as the data.
        let value: String = (0..self.random.between(8, 80)).map(|_| format!("{:016x}", self.random.bits())).collect();
        request::parse(&format!("SET cache:{key} {value} {}", self.random.pick(&["", "EX 1000"])))
    }

    fn data(&mut self) -> Vec<Request> {
        let mut requests = match &self.repertoire {
            Some(repertoire) => repertoire.unit(&mut self.random),
            None => self.grammar.requests(self.fleet.world.nodes[self.node].clock().ms),
        };
        let removed = &self.fleet.plan().without_groups;
        requests.retain(|request| request::spec(request).is_none_or(|spec| !removed.contains(spec.docs.group)));
        if let [request] = &mut requests[..]
            && self.random.chance(self.habits.script_one_in)
        {
            request.splice(0..0, request::parse("EVAL return(redis.call(unpack(ARGV))) 0"));
        }
        requests
    }

    /// Asks the node to reach the latest token.
    async fn await_token(&mut self) -> io::Result<()> {
        let Some((mark, token)) = self.fleet.state().token.clone() else { return Ok(()) };
        let Some(before) = self.fleet.world.nodes[self.node].server().map(|server| server.status()) else {
            return Ok(());
        };
        self.send(&[request::parse(&format!("CLIENT AWAIT {token} 30"))]).await?;
        if matches!(self.reply().await?, Value::Simple(text) if text == b"OK") {
            self.witness().reached(mark, &before);
        }
        Ok(())
    }

    fn witness(&mut self) -> Witness<'_> {
        Witness { fleet: &self.fleet, node: self.node, random: &mut self.random }
    }
}
