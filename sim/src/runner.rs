//! One timeline in this process, from its seed to its ending.

use std::io::Write;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Context;
use simurgh_judges::picture::Picture;
use simurgh_kernel::core::{NodeStopped, PanicAsked};
use simurgh_kernel::simulation::threads::{self, OutOfTurns};
use simurgh_kernel::{sim_hooks, simulation, time};
use simurgh_protocol::marks::Mark;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::{Context as LayerContext, Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use crate::arguments::SimArguments;
use crate::campaign::CampaignPlan;
use crate::features::Feature;
use crate::group::SPOILED_COMMAND;
use crate::options::Scenario;
use crate::steering::moments;
use crate::tally::{self, TimelineTally};
use crate::trace::Trace;
use crate::world::Finding;
use crate::{explanation, habits, recording, timeline, workload};

/// The prefix of the output line with a timeline's tally.
pub const TALLY: &str = "tally ";
/// The prefix of the line with the moments at which a branch can begin.
pub const MOMENTS: &str = "moments ";

/// Far more turns of tasks than a timeline without a finding takes.
const TURNS_MAX: u64 = 4_000_000;

/// How a timeline ends, with its exit code. The gravest is the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimelineResult {
    /// Nothing was found.
    Passed = 0,
    /// A promise was broken.
    Broken = 10,
    /// Progress stopped.
    Stuck,
    /// Something panicked.
    Crashed,
    /// The same seed did not give the same trace.
    Divergent,
}

impl TimelineResult {
    /// Whether a campaign fails for it.
    pub fn is_failure(self) -> bool {
        self != Self::Passed
    }

    /// The exit code.
    pub fn code(self) -> u8 {
        self as u8
    }

    /// The result that an exit code stands for.
    pub fn of_code(code: Option<i32>) -> Self {
        [Self::Passed, Self::Broken, Self::Stuck]
            .into_iter()
            .find(|it| Some(*it as i32) == code)
            .unwrap_or(Self::Crashed)
    }
}

/// Runs one timeline.
pub fn one(seed: u64, plan: &CampaignPlan, arguments: &SimArguments) -> anyhow::Result<TimelineResult> {
    let print = arguments.trace;
    let picture = arguments.html.clone().map(|path| PictureFile { path, title: plan.replay_line(seed) });
    if !arguments.prints_counts {
        recording::begin(print);
    }
    fail_on_panic(picture.clone());
    habits::draw(seed);
    let errors = Errors::default();
    errors.catch(print);
    let (options, scenario) = (plan.options(seed)?, plan.scenario);
    if print {
        println!("{options:?}");
    }
    let is_unfit =
        |part: &&String| workload::ALL.iter().any(|it| it.name == *part) && !options.clients.contains_key(&part[..]);
    plan.with.iter().filter(is_unfit).for_each(|part| println!("{part} is left out: it does not fit this timeline"));
    let branch = options.branch;
    options.chances.put_in_force(seed);
    threads::limit_turns(TURNS_MAX);
    if options.has_knobs {
        // Only with this knob do the small values of a timeline go over to pages.
        let wants_pages = scenario.is_sound() && options.adds(Feature::Engine);
        let mut draws = (0..).map(|attempt| sim_hooks::knobs::draw(seed ^ (attempt << 40)));
        let knobs = draws.find(|small| !wants_pages || small.contains("ValuePart")).unwrap_or_default();
        if print {
            println!("knobs: {knobs}");
        }
    }
    match scenario {
        Scenario::Mutant(mistake) if options.is_planted => mistake.plant(),
        Scenario::Leaking(leak) => sim_hooks::leak(leak),
        _ => {}
    }
    let may_diverge = options.swarm.may_diverge();
    let trace = Trace::new(print);
    let (noted, network) = (trace.clone(), options.network.clone());
    let (mut findings, moments, lasted_ms) = simulation::run(seed, network, || async move {
        let findings = timeline::run(options, noted).await;
        (findings, moments::end(), time::monotonic_ns() / 1_000_000)
    });
    if branch.is_some_and(|branch| branch.moment >= moments.len()) {
        println!("the timeline has ended before the moment of its branch");
    }
    // A replica that changes its own data may fail to apply its primary's commands, and to replay them.
    let is_divergence = |line: &String| line.contains("from the primary failed") || line.contains("failed on replay");
    // A checkpoint knows that the read of an old head has failed, but not why.
    let has_failed_read = tally::tally().reached.get("a read of an engine failed").is_some_and(|count| *count > 0);
    let is_failed_read = |line: &String| has_failed_read && line.contains("an overwritten key cannot be read");
    let unexplained = errors.unexplained().filter(|line| !(may_diverge && is_divergence(line) || is_failed_read(line)));
    findings.extend(unexplained.map(|line| (Finding::Broken, format!("an error was logged: {line}"))));
    explain(findings.iter().map(|(finding, what)| format!("{finding:?}: {what}")).collect(), picture.as_ref())?;
    if arguments.prints_counts {
        println!("{TALLY}{}", serde_json::to_string(&tally_of(lasted_ms))?);
        println!("{MOMENTS}{}", moments.join("|"));
        println!("{} turns of tasks", threads::turns());
    }
    println!("hash {:032x} of {} events", trace.hash(), trace.count());
    Ok(match findings.iter().map(|(finding, _)| *finding).min() {
        None => TimelineResult::Passed,
        Some(Finding::Broken) => TimelineResult::Broken,
        Some(Finding::Stuck) => TimelineResult::Stuck,
    })
}

/// Prints the first finding with the events that have led to it, and draws the picture. Later findings mostly follow from the first.
fn explain(mut findings: Vec<String>, file: Option<&PictureFile>) -> anyhow::Result<()> {
    findings.truncate(1);
    println!("{}", findings.first().map_or("Passed.", String::as_str));
    let title = file.map(|file| file.title.clone()).unwrap_or_default();
    let Some(picture) = recording::picture(title, findings) else { return Ok(()) };
    picture.findings.iter().for_each(|finding| explanation::print(finding, &picture));
    file.map_or(Ok(()), |file| file.save(&picture))
}

/// Where the picture of a timeline goes.
#[derive(Debug, Clone)]
pub(crate) struct PictureFile {
    pub path: PathBuf,
    pub title: String,
}

impl PictureFile {
    #[allow(clippy::disallowed_methods, reason = "the file is outside of every simulation")]
    pub fn save(&self, picture: &Picture) -> anyhow::Result<()> {
        std::fs::write(&self.path, picture.html()).with_context(|| format!("write {}", self.path.display()))?;
        println!("The picture is in {}.", self.path.display());
        Ok(())
    }
}

/// What the simulator and the node have counted.
fn tally_of(lasted_ms: u64) -> TimelineTally {
    let mut tally = TimelineTally { lasted_ms, ..tally::tally() };
    tally.reached.extend(Mark::counts().map(|(text, count)| (text.to_owned(), count)));
    tally
}

/// Actors catch panics, and a restarted actor hides them; in a simulation every panic is a finding.
#[allow(clippy::disallowed_methods, reason = "the run is over, and nothing of it may go on")]
pub(crate) fn fail_on_panic(picture: Option<PictureFile>) {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if panic.payload().is::<NodeStopped>() || panic.payload().is::<PanicAsked>() {
            return;
        }
        let (ending, what) = if panic.payload().is::<OutOfTurns>() {
            let what = format!("Stuck: the timeline has not ended after {TURNS_MAX} turns of its tasks");
            (TimelineResult::Stuck, what)
        } else {
            usual(panic);
            (TimelineResult::Crashed, format!("Crashed: {panic}"))
        };
        if let Err(error) = explain(vec![what], picture.as_ref()) {
            eprintln!("{error:#}");
        }
        std::process::exit(i32::from(ending.code()));
    }));
}

/// Errors that the server logs. None may be there that no injected fault explains.
#[derive(Debug, Clone, Default)]
pub(crate) struct Errors(Arc<Mutex<Vec<String>>>);

/// Parts of error lines that an injected fault explains. A line that points to the one above is judged by that one,
/// and the last line of a stop by its exit code.
const EXPLAINED: [&str; 7] = [
    // A panic that nobody has asked for ends the run before its supervisor hears of it.
    "please report it: the task",
    "please report it: the actor",
    "injected",
    "no storage space",
    "stopped: the latest writes are missing",
    "Fix the error above",
    "the checkpoint before it",
];

impl Errors {
    /// Listens to the server; `print` shows all its words, between the events.
    pub fn catch(&self, print: bool) {
        let errors = self.clone();
        let lines = tracing_subscriber::fmt()
            .without_time()
            .with_ansi(false)
            .with_max_level(Level::INFO)
            .with_writer(move || LogLine { errors: errors.clone(), print })
            .finish();
        // The simulator enters a span for every step of every task: a fifth of a timeline's time, and only a reader wants them.
        lines.with(LogMoments { print }).with(filter_fn(move |seen| print || seen.is_event())).init();
    }

    fn unexplained(&self) -> impl Iterator<Item = String> {
        let lines = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        lines.into_iter().filter(|line| !EXPLAINED.iter().any(|known| line.contains(known)))
    }
}

/// Each statement that logs is a moment, because the server logs where its state changes.
struct LogMoments {
    print: bool,
}

impl<S: Subscriber> Layer<S> for LogMoments {
    fn event_enabled(&self, event: &Event<'_>, _: LayerContext<'_, S>) -> bool {
        let (name, is_warning) = (event.metadata().name(), *event.metadata().level() <= Level::WARN);
        moments::come(name);
        if is_warning {
            moments::warn(name);
        }
        self.print || is_warning
    }
}

/// One line of the log.
struct LogLine {
    errors: Errors,
    print: bool,
}

impl Write for LogLine {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let line = String::from_utf8_lossy(bytes);
        if self.print {
            print!("{line}");
        }
        // Skipping a record is only a warning, but every record of a timeline is one that must replay.
        if line.trim_start().starts_with("ERROR") && !line.contains(SPOILED_COMMAND)
            || line.contains("failed on replay")
            || line.contains("is down: protocol error")
        {
            self.errors.0.lock().unwrap_or_else(PoisonError::into_inner).push(line.trim().to_owned());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
