//! The client that changes a shelf, and now and then the definitions of indexes.

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::changes::{Draft, new_weight};
use super::layout::{Index, LASTING, MEMOS, PASSING, ShelfKeys};
use super::queries::Question;
use super::session::{Session, Start};
use super::{SearchRecorder, searcher};
use crate::client::is_refusal;
use crate::client::text;
use crate::judge::search::{Format, Seen, Shelf};
use crate::request::{self, Request};
use crate::world::SimWorld;

/// Runs commands, each behind the number of its words, if the head has the value of the first argument. After a query it lets
/// other clients have their turn, who must not see what that query has seen.
const SCRIPT: &str = "#!lua\nif (redis.call('GET', KEYS[1]) or '0') ~= ARGV[1] then return false end \
    local at, replies = 2, {} while at <= #ARGV do local last = at + ARGV[at] \
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last)) \
    if ARGV[at + 1]:sub(1, 3) == 'FT.' then for turn = 1, 9999 do end end at = last + 1 end return replies";

/// A transaction that is ready to be sent.
struct Transaction {
    state: usize,
    commands: Vec<Request>,
    /// A query among the commands: its place, and the shelf that it must show.
    look: Option<(usize, Question, Shelf)>,
}

struct Shelver {
    session: Session,
    keys: ShelfKeys,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, recorder: SearchRecorder, index: u64) {
    let shelves = ShelfKeys::all(&world.options);
    let session = Session::new(&world, &recorder, format!("shelver-{index}"));
    let mut shelver = Shelver { session, keys: shelves[index as usize % shelves.len()] };
    while shelver.session.pause().await {
        shelver.take_turn().await;
    }
}

impl Shelver {
    /// Like every step of a turn, it returns `None` if the turn ends early.
    async fn take_turn(&mut self) -> Option<()> {
        self.session.connect().await?;
        let uses_script = self.session.random.chance(3);
        let parent = self.read_head(!uses_script).await?;
        if parent == 0 {
            self.create_indexes().await?;
        }
        self.transact(parent, uses_script).await?;
        match self.session.random.below(12) {
            0 => self.change_definition().await,
            1 | 2 => self.write_memo().await,
            _ => Some(()),
        }
    }

    fn see(&self, start: &Start, seen: Seen) {
        self.session.recorder.records().shelves[self.keys.number].see(start.ns, time::monotonic_ns(), seen);
    }

    async fn read_head(&mut self, watches: bool) -> Option<usize> {
        let (head, start) = (self.keys.head(), self.session.start());
        let first = if watches { format!("WATCH {head}") } else { "UNWATCH".to_owned() };
        let replies = self.session.exchange(&[request::parse(&first), request::parse(&format!("GET {head}"))]).await?;
        let state = self.session.state_in(self.keys.number, &replies[1])?;
        self.see(&start, Seen::State(state));
        matches!(replies[0], Value::Simple(_)).then_some(state)
    }

    async fn create_indexes(&mut self) -> Option<()> {
        let creations: Vec<Request> = LASTING.map(Index::creation).into_iter().chain([request::parse(MEMOS)]).collect();
        let exists = |reply: &Value| text(reply) == "OK" || text(reply).contains("already exists");
        let replies = self.session.exchange(&creations).await?;
        // In cluster mode it changes the map, which fails in many ways.
        if !self.session.world.options.has_cluster_mode() && !replies.iter().all(|it| exists(it) || is_refusal(it)) {
            self.session.find(format!("FT.CREATE is answered with {replies:?}"));
        }
        replies.iter().all(exists).then_some(())
    }

    /// Each of these begins a build. A small build takes no time, so only a query in the same pipeline is sure to meet it.
    async fn change_definition(&mut self) -> Option<()> {
        let index = *self.session.random.pick(&PASSING);
        let (name, path) = (index.name, if index.format == Format::Json { "$." } else { "" });
        let mut requests = match self.session.random.below(4) {
            0 => vec![request::parse(&format!("FT.ALTER {name} SCHEMA ADD {path}more AS more TAG"))],
            1 => vec![index.creation()],
            _ => vec![request::parse(&format!("FT.DROPINDEX {name}")), index.creation()],
        };
        let (question, start) = (Question::draw(index, false, &mut self.session.random), self.session.start());
        requests.push(question.request.clone());
        let reply = self.session.exchange(&requests).await?.pop()?;
        searcher::record(&self.session, &start, &self.session.seen_in(&question, &start, &reply)?);
        Some(())
    }

    fn draw(&mut self, parent: usize) -> Option<Transaction> {
        let Session { world, recorder, random, .. } = &mut self.session;
        let records = &mut *recorder.records();
        let history = &mut records.shelves[self.keys.number];
        let (may_expire, now_ms) = (!world.options.may_evict(), world.server_clock().ms);
        let (shelf, weights) = (history.shelf(parent)?.clone(), &mut records.weights);
        let mut draft = Draft { keys: self.keys, shelf, commands: Vec::new(), may_expire, now_ms, weights, random };
        let mut look = None;
        for _ in 0..draft.random.between(1, 4) {
            draft.change();
            // In cluster mode a query covers other shelves too.
            if look.is_none() && !world.options.has_cluster_mode() && draft.random.chance(8) {
                let question = Question::draw(*draft.random.pick(&[LASTING, PASSING].concat()), false, draft.random);
                draft.commands.push(question.request.clone());
                look = Some((draft.commands.len() - 1, question, draft.shelf.clone()));
            }
        }
        let (state, Draft { shelf, mut commands, .. }) = (history.next_state(), draft);
        commands.push(request::parse(&format!("SET {} {state}", self.keys.head())));
        history.begin(parent, shelf, time::monotonic_ns());
        Some(Transaction { state, commands, look })
    }

    fn script_of(&self, parent: usize, commands: &[Request]) -> Request {
        let is_named = |key: &String| commands.iter().flatten().any(|word| word == key.as_bytes());
        let keys: Vec<String> = [self.keys.head()].into_iter().chain(self.keys.places()).filter(is_named).collect();
        let mut words = vec![b"EVAL".to_vec(), SCRIPT.into()];
        words.extend(request::parse(&format!("{} {} {parent}", keys.len(), keys.join(" "))));
        for command in commands {
            words.push(command.len().to_string().into_bytes());
            words.extend_from_slice(command);
        }
        words
    }

    async fn transact(&mut self, parent: usize, uses_script: bool) -> Option<()> {
        let (transaction, start) = (self.draw(parent)?, self.session.start());
        let requests = if uses_script {
            vec![self.script_of(parent, &transaction.commands)]
        } else {
            [&[request::parse("MULTI")], &transaction.commands[..], &[request::parse("EXEC")]].concat()
        };
        let reply = self.session.exchange(&requests).await.and_then(|mut replies| replies.pop());
        let is_refused = reply.as_ref().is_some_and(|reply| *reply == Value::Null || is_refusal(reply));
        let now_ns = time::monotonic_ns();
        self.session.recorder.records().shelves[self.keys.number].end(transaction.state, now_ns, is_refused);
        let Value::Array(replies) = reply? else { return None };
        self.judge_replies(transaction, &start, replies)
    }

    fn judge_replies(&self, transaction: Transaction, start: &Start, mut replies: Vec<Value>) -> Option<()> {
        let look = transaction.look.map(|(place, question, shelf)| (replies.remove(place), question, shelf));
        if replies.iter().any(|reply| matches!(reply, Value::Error(_))) {
            if !replies.iter().all(is_refusal) {
                self.session.find(format!("a part of transaction {} has failed: {replies:?}", transaction.state));
            }
            return None;
        }
        self.see(start, Seen::State(transaction.state));
        let (reply, question, shelf) = look?;
        let seen = self.session.seen_in(&question, start, &reply)?;
        if !matches!(&seen, Seen::Search(search) if search.fits(self.keys.number, &shelf)) {
            self.session.find(format!("X2: a transaction does not see its own changes\n{seen:?}\n{shelf:?}"));
        }
        Some(())
    }

    /// Single commands take other paths to their commit than transactions do. A query in the same pipeline must see them.
    async fn write_memo(&mut self) -> Option<()> {
        let weight = new_weight(&mut self.session.recorder.records().weights);
        let (key, losses) = (self.keys.key("memo:", weight), self.session.world.losses_ns().len());
        let mut query = request::parse("FT.SEARCH memos query NOCONTENT");
        query[2] = format!("@weight:[{weight} {weight}]").into_bytes();
        let (write, removal) = (format!("HSET {key} weight {weight}"), format!("DEL {key}"));
        let requests = [request::parse(&write), query.clone(), request::parse(&removal), query];
        let replies = self.session.exchange(&requests).await?;
        let found = vec![Value::Integer(1), Value::Bulk(key.clone().into_bytes())];
        for (pair, expected) in replies.chunks(2).zip([found, vec![Value::Integer(0)]]) {
            let [Value::Integer(1), Value::Array(answer)] = pair else { return None };
            if *answer != expected && self.session.world.losses_ns().len() == losses {
                self.session.find(format!("X2: a query misses a change of `{key}` in its pipeline: {replies:?}"));
            }
        }
        Some(())
    }
}
