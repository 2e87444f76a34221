//! A stock of keys of every type and form, so that whatever copies data has some of each to copy.
//!
//! One client makes the *items* and goes on changing them. Each change is a transaction that also sets the item's *state* key to a new
//! number, and returns the item's digest. So a later look, at any node and after any copying, knows what it must find.
//!
//! | file | subject |
//! | --- | --- |
//! | `kinds` | the commands that make and change each type |
//! | `items` | draws the items of a timeline |
//! | `record` | what the client has seen, and its judge |

mod items;
mod kinds;
mod record;

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::command::ValueNeed::{Draws, Ends, NamedElements, Range};
use simurgh_protocol::resp::decode::Value;

use crate::busy;
use crate::client::{number, text};
use crate::engine::disk::judges_walks;
use crate::features::Feature;
use crate::options::Course;
use crate::request::{self, Request};
use crate::swarm::plan::PASSWORD;
use crate::tally;
use crate::world::{Finding, SimWorld};
use items::Item;
pub use record::StockRecorder;

/// The longest pause between two turns.
const PAUSE_MS_MAX: u64 = 250;
/// How often the last look at an item is tried. A cluster's first reply may be a redirect.
const LAST_TRIES: usize = 20;
/// How many commands meet an item with none of its pages in memory.
const COLD_COMMANDS: usize = 12;

/// What is defined beside the keys. In cluster mode those would be orders to the whole cluster.
const DEFINITIONS: [&str; 2] = [
    "FT.CREATE stock ON HASH PREFIX 1 stock: SCHEMA f1 TEXT f2 TAG",
    "FUNCTION|LOAD|#!lua name=stock\nredis.register_function('stock', function() return 1 end)",
];

struct Keeper {
    session: super::session::Session<StockRecorder>,
    items: Vec<Item>,
}

/// Runs the client until the world stops.
pub async fn run(world: SimWorld, recorder: StockRecorder) {
    let mut keeper = Keeper::new(&world, &recorder, "stock");
    let (mut turns, mut is_defined) = (0, world.options.has_cluster_mode());
    while keeper.pause(turns).await {
        if keeper.session.connect().await.is_none() {
            continue;
        }
        if !is_defined {
            let [index, library] = DEFINITIONS;
            let library = library.split('|').map(|word| word.as_bytes().to_vec()).collect();
            let replies = keeper.session.exchange(&[request::parse("SELECT 0"), request::parse(index), library]).await;
            let is_there = |reply: &Value| !matches!(reply, Value::Error(_)) || text(reply).contains("already exists");
            is_defined = replies.is_some_and(|replies| replies.iter().all(is_there));
        }
        if keeper.items.iter().all(|item| item.is_made) {
            tally::reach(tally::STOCKED);
        }
        turns += 1;
        let random = &mut keeper.session.random;
        match keeper.items.iter().position(|item| !item.is_made).filter(|_| !random.chance(8)) {
            Some(index) => keeper.change(index).await,
            None => {
                let index = random.index(keeper.items.len());
                match random.below(3) {
                    0 if keeper.may_have_pages(index) => keeper.read(index).await,
                    0 | 1 => keeper.change(index).await,
                    _ => keeper.look(index).await,
                }
            }
        };
    }
}

/// Looks at each item once more, when all faults have ended and the other clients are gone.
pub async fn look(world: SimWorld, recorder: StockRecorder) {
    let mut keeper = Keeper::new(&world, &recorder, "last look at the stock");
    for index in (0..keeper.items.len()).filter(|index| recorder.has_item(*index)) {
        for attempt in 1..=LAST_TRIES {
            if keeper.session.connect().await.is_some() && keeper.look(index).await.is_some() {
                break;
            } else if attempt == LAST_TRIES && !matches!(world.options.course, Course::Swarm | Course::Mishaps) {
                world.find(Finding::Stuck, format!("{} cannot be read in the end", keeper.items[index].state_key()));
            }
        }
    }
    for index in 0..keeper.items.len() {
        keeper.use_cold(index).await;
    }
}

impl Keeper {
    fn new(world: &SimWorld, recorder: &StockRecorder, name: &str) -> Self {
        let mut session = super::session::Session::new(world, recorder, name.to_owned());
        if world.options.course == Course::Swarm {
            session.client = session.client.greeting(&format!("AUTH default {PASSWORD}"));
        }
        Self { session, items: Item::draw_all(&world.options) }
    }

    /// The pauses grow once the items are made, so that a long timeline costs little more than a short one.
    async fn pause(&mut self, turns: u64) -> bool {
        let ms_max = (4 * turns.saturating_sub(self.items.len() as u64)).min(PAUSE_MS_MAX);
        time::sleep(Duration::from_millis(self.session.random.between(0, ms_max))).await;
        // A swarm's judges begin as soon as its steps are over.
        let is_over = |world: &SimWorld| world.options.course == Course::Swarm && world.are_steps_over();
        self.session.pause().await && !is_over(&self.session.world)
    }

    /// Whether the item may be in pages. The directives of a swarm may change how they are read.
    fn may_have_pages(&self, index: usize) -> bool {
        let (options, item) = (&self.session.world.options, &self.items[index]);
        options.adds(Feature::Engine)
            && options.course != Course::Swarm
            && item.is_judged
            && !item.kind.reads.is_empty()
    }

    /// Sends a pipeline in the item's database.
    async fn send(&mut self, index: usize, lines: &[String]) -> Option<Vec<Value>> {
        let select = format!("SELECT {}", self.items[index].database);
        let requests: Vec<Request> = [&select].into_iter().chain(lines).map(|line| request::parse(line)).collect();
        let mut replies = self.session.exchange(&requests).await?;
        matches!(replies.remove(0), Value::Simple(_)).then_some(replies)
    }

    /// Reads the item's state, runs `commands` and shows the item, in one transaction. Returns that state and what was shown.
    async fn transact(&mut self, index: usize, commands: Vec<String>) -> Option<(Option<usize>, String)> {
        let item = &self.items[index];
        let (last, lines) =
            (commands.len(), [vec![format!("GET {}", item.state_key())], commands, item.shows()].concat());
        let queued = [&["MULTI".to_owned()], &lines[..], &["EXEC".to_owned()]].concat();
        let Value::Array(results) = self.send(index, &queued).await?.pop()? else { return None };
        let has_failed = |reply: &Value| matches!(reply, Value::Error(_)) && !text(reply).starts_with("NOGROUP");
        if results.get(last..)?.iter().any(has_failed) {
            return None;
        }
        self.items[index].is_made |= last > 0;
        // MIGRATE sends the time that a key has left, as in Redis. So the moment of its expiry, which is shown last, moves.
        let end = results.len() - usize::from(self.session.world.has_open_slot_since(0));
        let shown: Vec<String> = results[last + 1..end].iter().map(|reply| format!("{reply:?}")).collect();
        Some((number(&results[0]).map(|state| state as usize), shown.join(" ")))
    }

    async fn change(&mut self, index: usize) -> Option<()> {
        let state = self.session.recorder.begin_change(index);
        let item = &self.items[index];
        let mut commands = item.draw_change(state, &mut self.session.random);
        commands.push(format!("SET {} {state}", item.state_key()));
        let (_, shown) = self.transact(index, commands).await?;
        self.session.recorder.end_change(state, shown);
        Some(())
    }

    async fn look(&mut self, index: usize) -> Option<()> {
        let invoked_ns = time::monotonic_ns();
        let (state, shown) = self.transact(index, Vec::new()).await?;
        let item = &mut self.items[index];
        item.is_made &= state.is_some();
        if item.is_judged
            && let Err(what) = self.session.recorder.see((index, item), state, &shown, invoked_ns)
        {
            self.session.find(what);
        }
        Some(())
    }

    /// S3: a command that needs only some pages finds them before it takes its shard, so that no other client waits for the disk.
    async fn use_cold(&mut self, index: usize) -> Option<()> {
        self.may_have_pages(index).then_some(())?;
        // The first request may only learn where the slot is.
        self.look(index).await;
        self.session.connect().await?;
        self.change(index).await?;
        let server = self.session.world.nodes[self.session.client.node()].server()?;
        let stalls = || Some(server.store().tier()?.stalling_reads.load(Relaxed));
        for _ in 0..COLD_COMMANDS {
            let line = self.items[index].draw_single(&mut self.session.random);
            let needs = request::spec(&request::parse(&line))?.needs;
            // A range of samples or bits is read in one pass, and the index reads the fields of a changed hash.
            let is_planned = matches!(needs, NamedElements | Ends | Range | Draws)
                && !["TS.RANGE", "TS.REVRANGE", "TS.ALTER", "BITCOUNT", "BITPOS"]
                    .iter()
                    .any(|name| line.starts_with(name))
                && (self.items[index].kind.name, self.items[index].database) != ("hash", 0);
            let lines = [format!("GET {}", self.items[index].state_key()), line];
            // An expiry may read a page at the same time, but not each time.
            for attempt in 0..6 {
                server.store().want_checkpoint();
                time::sleep(Duration::from_millis(20)).await;
                if let Some(mut held) = busy::try_hold(&server, server.store().shards().all()) {
                    server
                        .store()
                        .shards()
                        .all()
                        .iter()
                        .for_each(|shard| _ = held.get(shard).drop_all(&mut Vec::new()));
                }
                let (before, walks) = (stalls()?, judges_walks());
                self.send(index, &lines).await?;
                let has_stalled = is_planned && stalls()? > before && judges_walks() == walks;
                if !has_stalled {
                    break;
                } else if attempt == 5 {
                    self.session.find(format!("S3: {} reads a page while it holds its shard", lines[1]));
                }
            }
        }
        Some(())
    }

    /// Reads outside a transaction, so that each command finds its pages by itself.
    async fn read(&mut self, index: usize) -> Option<()> {
        let lines = self.items[index].draw_reads(&mut self.session.random);
        self.send(index, &lines).await.map(drop)
    }
}
