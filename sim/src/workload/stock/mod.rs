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

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use crate::client::{number, text};
use crate::options::Course;
use crate::request::{self, Request};
use crate::swarm::plan::PASSWORD;
use crate::world::SimWorld;
use items::Item;
pub use record::StockRecorder;

/// The longest pause between two turns.
const PAUSE_MS_MAX: u64 = 400;
/// How often the last look at an item is tried. A cluster's first reply may be a redirect.
const LAST_TRIES: usize = 20;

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
    let mut turns = 0;
    while keeper.pause(turns).await {
        if keeper.session.connect().await.is_none() {
            continue;
        }
        if turns == 0 && !world.options.has_cluster_mode() {
            let [index, library] = DEFINITIONS;
            let library = library.split('|').map(|word| word.as_bytes().to_vec()).collect();
            keeper.session.exchange(&[request::parse("SELECT 0"), request::parse(index), library]).await;
        }
        turns += 1;
        let random = &mut keeper.session.random;
        match keeper.items.iter().position(|item| !item.is_made).filter(|_| !random.chance(8)) {
            Some(index) => keeper.change(index).await,
            None => {
                let (index, is_look) = (random.index(keeper.items.len()), random.chance(2));
                if is_look { keeper.look(index).await } else { keeper.change(index).await }
            }
        };
    }
}

/// Looks at each item once more, when all faults have ended.
pub async fn look(world: SimWorld, recorder: StockRecorder) {
    let mut keeper = Keeper::new(&world, &recorder, "last look at the stock");
    for index in (0..keeper.items.len()).filter(|index| recorder.has_item(*index)) {
        for _ in 0..LAST_TRIES {
            if keeper.session.connect().await.is_some() && keeper.look(index).await.is_some() {
                break;
            }
        }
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

    /// Runs commands in a transaction, followed by those that show the item. Returns the last command's reply and what those show.
    async fn transact(&mut self, index: usize, commands: Vec<String>) -> Option<(Value, String)> {
        let item = &self.items[index];
        let lines =
            [vec![format!("SELECT {}", item.database), "MULTI".into()], commands.clone(), item.shows()].concat();
        let requests: Vec<Request> = lines.iter().map(String::as_str).chain(["EXEC"]).map(request::parse).collect();
        let replies = self.session.exchange(&requests).await?;
        let ([selected, .., Value::Array(results)], last) = (&replies[..], commands.len() - 1) else { return None };
        let shown = results.get(last + 1..)?;
        let has_failed = |reply: &Value| matches!(reply, Value::Error(_)) && !text(reply).starts_with("NOGROUP");
        if has_failed(selected) || results[last..].iter().any(has_failed) {
            return None;
        }
        // MIGRATE sends the time that a key has left, as in Redis. So the moment of its expiry, which is shown last, moves.
        let has_moved = self.session.world.has_open_slot_since(0);
        let shown = shown.iter().take(shown.len() - usize::from(has_moved)).map(|reply| format!("{reply:?}"));
        Some((results[last].clone(), shown.collect::<Vec<_>>().join(" ")))
    }

    async fn change(&mut self, index: usize) -> Option<()> {
        let state = self.session.recorder.begin_change(index);
        let item = &self.items[index];
        let mut commands = item.draw_change(state, &mut self.session.random);
        commands.push(format!("SET {} {state}", item.state_key()));
        let (_, shown) = self.transact(index, commands).await?;
        self.items[index].is_made = true;
        self.session.recorder.end_change(state, shown);
        Some(())
    }

    async fn look(&mut self, index: usize) -> Option<()> {
        let invoked_ns = time::monotonic_ns();
        let (state, shown) = self.transact(index, vec![format!("GET {}", self.items[index].state_key())]).await?;
        let (state, item) = (number(&state).map(|state| state as usize), &mut self.items[index]);
        item.is_made &= state.is_some();
        if item.is_judged
            && let Err(what) = self.session.recorder.see((index, item), state, &shown, invoked_ns)
        {
            self.session.find(what);
        }
        Some(())
    }
}
