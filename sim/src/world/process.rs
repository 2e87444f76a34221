//! Starts and ends the server of a node. One run of the process is a *life*. It is started by the code that starts it in
//! production, on the simulated disk.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use simurgh_kernel::disk::Disk;
use simurgh_kernel::signal::Signals;
use simurgh_kernel::simulation::{self, Machine, Task};
use simurgh_kernel::{core, time};
use simurgh_protocol::config::ConfigValues;
use simurgh_system::NodeOptions;

use super::node::{SimNode, address_of, name_of};
use super::{CrashAt, SimWorld};
use crate::disk::Platter;
use crate::engine::disk::EngineFaults;
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::{busy, director, engine, recording, reference, tally};

/// How long a start or an orderly stop may take.
pub const PATIENCE: Duration = Duration::from_secs(15);

/// The error of a process that stopped with writes that are not on the disk.
pub const EXIT_CODE_1: &str = "exit code 1: writes are not on the disk";

/// A server process, which ends with its exit status.
pub type Process = Task<io::Result<()>>;

fn machine_name(node: usize) -> String {
    format!("node{node}")
}

impl SimNode {
    /// A node on a new machine, with no server yet.
    pub fn new(index: usize, platter: Platter) -> Self {
        let address = address_of(index);
        let machine = Machine::new(&machine_name(index), address.ip());
        Self { index, address, platter, machine, state: Arc::default() }
    }

    /// The number of tasks on its machine.
    pub fn tasks(&self) -> usize {
        simulation::tasks_of(&machine_name(self.index))
    }

    /// Waits until the process serves. The error is how it ended instead.
    pub async fn serving(&self, process: &mut Process) -> Result<(), Option<io::Result<()>>> {
        let started = time::timeout(PATIENCE, async {
            while !self.is_serving() {
                if let Ok(outcome) = time::timeout(Duration::from_millis(5), process.output()).await {
                    return Err(outcome);
                }
            }
            Ok(())
        });
        started.await.unwrap_or_else(|_| Err(Some(Err(io::ErrorKind::TimedOut.into()))))
    }

    /// Ends the process and closes its connections. The disk is left as it is.
    pub fn end_process(&self) {
        self.machine.kill();
        self.state().serving = None;
    }
}

impl SimWorld {
    /// Starts a server on the node's own disk.
    pub fn start(&self, node: &SimNode, settings: ConfigValues) -> Process {
        self.start_on(node, Arc::new(node.platter.mount()), settings)
    }

    /// Starts a server on the node's machine, with any disk.
    pub fn start_on(&self, node: &SimNode, disk: Arc<dyn Disk>, settings: ConfigValues) -> Process {
        if node.index < self.nodes.len() {
            self.trace.note(&name_of(node.address), "starts");
            recording::life(name_of(node.address), true);
            reference::end_tenure(node.index);
        }
        node.state().serving = None;
        node.machine.spawn(self.clone().live(node.clone(), disk, settings))
    }

    async fn live(self, place: SimNode, disk: Arc<dyn Disk>, mut settings: ConfigValues) -> io::Result<()> {
        let mut signals = Signals::catch()?;
        if place.index < self.nodes.len() {
            director::settings::add(&self, place.index, &mut settings);
        }
        let has_engine = engine::configure(&self.options, place.index, &place.platter, &mut settings);
        let random = SeededRandom::of(self.options.seed, &format!("engine at {}", time::monotonic_ns()));
        let faults = Arc::new(Mutex::new(EngineFaults { reads_one_in: 0, batches_one_in: 0, random }));
        let open_engine = engine::disk::opener(place.platter.clone(), faults.clone());
        super::outdated_log::choose_log(&self, &place.platter, disk.as_ref(), &settings).await?;
        let options =
            NodeOptions { settings, config_file: None, disk, allocator: None, configure_log: None, open_engine };
        let running = simurgh_system::start_node(options).await.map_err(|error| io::Error::other(error.to_string()))?;
        let node = running.node.clone();
        if place.index < self.nodes.len() {
            core::spawn(busy::hold_now_and_then(node.clone(), self.options.busy, self.options.seed));
            if has_engine {
                core::spawn(engine::churn::run(self.clone(), node.clone(), faults));
            }
        }
        core::spawn(async move {
            // A simulated signal kills a process whose tasks have never waited for one.
            place.state().serving = Some(Arc::downgrade(&node));
            while !node.store().stop_on_signal(signals.next().await, false).await {}
        });
        if running.until_shutdown().await { Ok(()) } else { Err(io::Error::other(EXIT_CODE_1)) }
    }

    /// Ends the node's life at once. [`Crash::Shutdown`] notes an orderly stop that has finished.
    pub fn crash(&self, node: &SimNode, crash: Crash) {
        match crash {
            Crash::Kill | Crash::Rot => tally::fired("P1"),
            Crash::Power => tally::fired("P4"),
            Crash::Wipe => tally::fired("S5"),
            Crash::Shutdown => {}
        }
        let hung_ns = node.platter.hangs_since_ns();
        let failed_ns = node.platter.first_failures_ns();
        match crash {
            Crash::Kill | Crash::Shutdown | Crash::Rot => node.platter.kill(),
            Crash::Power => node.platter.lose_power(),
            Crash::Wipe => node.platter.wipe(),
        }
        match crash {
            Crash::Power => node.machine.lose_power(),
            Crash::Kill | Crash::Shutdown | Crash::Rot | Crash::Wipe => node.machine.kill(),
        }
        let has_served = node.state().serving.take().is_some();
        recording::life(name_of(node.address), false);
        self.note_event(node, &format!("{crash:?}"), None);
        let (ns, crashes) = (time::monotonic_ns(), &mut self.shared().crashes);
        let served_ns = crashes.last().filter(|_| !has_served).map_or(ns, |before| before.served_ns);
        crashes.push(CrashAt { ns, crash, served_ns, hung_ns, failed_ns });
    }

    /// Steps the node's wall clock.
    pub fn step_clock(&self, node: &SimNode, step_us: i64) {
        let before = node.clock();
        node.machine.step_clock(step_us, self.options.trouble.drift_ppm);
        self.note_event(node, &format!("the clock is stepped by {step_us} us"), None);
        let mut state = node.state();
        (state.clock_steps, state.latest_ms) = (before.steps + 1, before.latest_ms);
    }

    /// Notes something that happens to a node, for the trace and the picture.
    pub fn note_event(&self, node: &SimNode, what: &str, until_ns: Option<u64>) {
        let name = name_of(node.address);
        self.trace.note(&name, what);
        recording::fault(name, what, until_ns);
    }
}
