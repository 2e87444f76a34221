//! The moments of the running timeline, and the ambushes at them. The course decides what each fault means for its nodes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::task::{Poll, Waker};

use simurgh_kernel::random::entropy_u64;
use simurgh_protocol::marks::Mark;

use crate::features::Feature;
use crate::random::SeededRandom;
use crate::world::SimWorld;

/// The most ambushes of a timeline, besides that of its branch.
const AMBUSHES_MAX: u64 = 4;
/// The chance of an ambush when a timeline first comes to a moment. It falls with the square of the visits.
const FIRST_ONE_IN: u64 = 4;

crate::named_enum! {
    /// What happens to the victim of an ambush.
    Fault, "fault of an ambush" {
        /// kill -9.
        Kill = "a kill",
        /// Its power goes.
        Power = "a power loss",
        /// SIGTERM.
        Stop = "a stop",
        /// SIGSTOP.
        Pause = "a pause",
        /// It is cut off from the other nodes.
        Cut = "a cut",
        /// Its connections to the other nodes are reset.
        Reset = "a reset",
        /// Its disk fails, is full, or stalls.
        Disk = "a failing disk",
        /// An operator asks it to take over.
        Order = "an order",
    }
}

/// A fault that is due now.
#[derive(Debug, Clone, Copy)]
pub struct Ambush {
    /// The victim: mostly the node that has come to the moment.
    pub node: usize,
    /// What happens to it.
    pub fault: Fault,
}

struct Moments {
    world: SimWorld,
    random: SeededRandom,
    visits: BTreeMap<&'static str, u64>,
    /// The moments at which an ambush was possible, in the order in which each first came.
    firsts: Vec<&'static str>,
    ambushes_left: u64,
    /// Whether the judges of the present step allow for a further fault.
    is_open: bool,
    waiter: Option<Waker>,
    due: Option<Ambush>,
    warning: Option<&'static str>,
}

thread_local! {
    static MOMENTS: RefCell<Option<Moments>> = const { RefCell::new(None) };
}

fn with<T>(act: impl FnOnce(&mut Moments) -> T) -> Option<T> {
    MOMENTS.with_borrow_mut(|moments| moments.as_mut().map(act))
}

/// Watches the world's nodes from now on.
pub fn begin(world: &SimWorld) {
    let random = SeededRandom::of(world.options.seed, "ambushes");
    let ambushes_left = if world.options.adds(Feature::Ambushes) { AMBUSHES_MAX } else { 0 };
    let (visits, firsts, is_open, waiter, due, warning) = Default::default();
    MOMENTS.set(Some(Moments {
        world: world.clone(),
        random,
        visits,
        firsts,
        ambushes_left,
        is_open,
        waiter,
        due,
        warning,
    }));
    Mark::watch(come);
}

/// Returns the moments at which a branch can begin.
pub fn end() -> Vec<&'static str> {
    MOMENTS.take().map(|moments| moments.firsts).unwrap_or_default()
}

/// Allows ambushes, or forbids them.
pub fn set_open(is_open: bool) {
    with(|moments| (moments.is_open, moments.due) = (is_open, None));
}

/// The caller's node has come to this moment.
pub fn come(name: &'static str) {
    super::steps::note();
    with(|moments| moments.visit(name));
}

/// The caller logs a warning at this moment.
pub fn warn(name: &'static str) {
    with(|it| it.warning = it.world.nodes.iter().any(|node| node.machine.is_current()).then_some(name).or(it.warning));
}

/// The last warning of a node since this was called before.
pub fn take_warning() -> Option<&'static str> {
    with(|moments| moments.warning.take())?
}

/// Runs `work`, unless an ambush is due first. Ambushes are drawn only while somebody waits here.
pub async fn unless_ambushed<T>(work: impl Future<Output = T>) -> Result<T, Ambush> {
    struct Waiting;
    impl Drop for Waiting {
        fn drop(&mut self) {
            with(|moments| moments.waiter = None);
        }
    }

    let (_waiting, mut work) = (Waiting, pin!(work));
    poll_fn(|cx| {
        with(|moments| moments.waiter = Some(cx.waker().clone()));
        match with(|moments| moments.due.take()).flatten() {
            Some(ambush) => Poll::Ready(Err(ambush)),
            None => work.as_mut().poll(cx).map(Ok),
        }
    })
    .await
}

/// Waits for the next ambush.
pub async fn next_ambush() -> Ambush {
    let Err(ambush) = unless_ambushed(std::future::pending::<std::convert::Infallible>()).await;
    ambush
}

impl Moments {
    fn visit(&mut self, name: &'static str) -> Option<()> {
        let visits = *self.visits.entry(name).and_modify(|visits| *visits += 1).or_insert(1);
        self.waiter.as_ref().filter(|_| self.is_open)?;
        let node = self.world.nodes.iter().position(|node| node.machine.is_current())?;
        if !self.firsts.contains(&name) {
            self.firsts.push(name);
            if let Some(branch) = self.world.options.branch.filter(|branch| branch.moment + 1 == self.firsts.len()) {
                self.world.branch_off(branch.seed);
                self.random = self.world.random_from_now("ambushes");
                // The scheduler draws from the same numbers, so it takes another way too.
                (0..=self.random.below(64)).for_each(|_| _ = entropy_u64());
                return (!self.random.chance(4)).then(|| self.strike(name, node));
            }
        }
        (self.ambushes_left > 0 && self.random.chance(FIRST_ONE_IN * visits * visits)).then(|| {
            self.ambushes_left -= 1;
            self.strike(name, node);
        })
    }

    fn strike(&mut self, name: &str, witness: usize) {
        let any = self.random.index(self.world.nodes.len());
        let node = *self.random.pick(&[witness, witness, witness, self.world.primary().index, any]);
        let fault = *self.random.pick(Fault::ALL);
        self.world.note_event(&self.world.nodes[node], &format!("meets {fault} at node {witness}'s {name}"), None);
        Feature::Ambushes.note();
        self.due = Some(Ambush { node, fault });
        self.waiter.take().into_iter().for_each(Waker::wake);
    }
}
