//! The text log: plain or JSON lines, to standard output, a file or syslog.

mod user_data;

use anyhow::anyhow;
use simurgh_kernel::log_queue::LogQueue;
use simurgh_kernel::service;
use simurgh_protocol::config::{Config, LogFormat, LogLevel};
use simurgh_tools::sources::path_of;
use std::borrow::Cow;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tracing::{Level, Metadata};
use tracing_subscriber::Registry;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::fmt::writer::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::util::SubscriberInitExt;

/// By which the level is changed while the server runs.
static LEVEL: OnceLock<Handle<LevelFilter, Registry>> = OnceLock::new();

/// One for each target, so that a stalled syslog does not hold up the file.
static QUEUES: OnceLock<Vec<Arc<LogQueue>>> = OnceLock::new();

/// How long an ending process waits for a stalled target.
const LAST_LINES: Duration = Duration::from_secs(2);

/// Whether a JSON log has started.
static IS_JSON: AtomicBool = AtomicBool::new(false);

/// `hide-user-data-from-log`.
static HIDES_USER_DATA: AtomicBool = AtomicBool::new(false);

fn filter(level: LogLevel) -> LevelFilter {
    match level {
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Verbose | LogLevel::Notice => LevelFilter::INFO,
        LogLevel::Warning => LevelFilter::WARN,
        LogLevel::Nothing => LevelFilter::OFF,
    }
}

/// The log file. It is opened for each line, so it comes back after `mv` without a signal.
struct TextLogFile {
    path: PathBuf,
    /// The file as last opened, which serves while the path cannot be opened.
    file: File,
}

#[expect(clippy::disallowed_methods, reason = "the log file of the process is not part of the simulated disk")]
fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

impl TextLogFile {
    fn open(path: &Path) -> anyhow::Result<Self> {
        let path = std::path::absolute(path)?;
        let advice = "Create its folder and let this user write there, or set logfile \"\" for standard output";
        let file =
            open(&path).map_err(|error| anyhow!("Can't open the log file {}: {error}. {advice}", path.display()))?;
        Ok(Self { path, file })
    }

    fn append(&mut self, line: &[u8]) {
        if let Ok(file) = open(&self.path) {
            self.file = file;
        }
        let _ = self.file.write_all(line);
    }
}

/// Passes lines of one level to a queue. `tracing` writes each line in one piece.
struct QueueWriter(Arc<LogQueue>, Level);

impl MakeWriter<'_> for QueueWriter {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        Self(self.0.clone(), self.1)
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Self {
        Self(self.0.clone(), *event.level())
    }
}

impl Write for QueueWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.1 > Level::WARN || !repeats_damage(line) {
            self.0.push(self.1, &shown(line));
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn shown(line: &[u8]) -> Cow<'_, [u8]> {
    let hidden = HIDES_USER_DATA.load(Relaxed).then(|| user_data::without_quoted(line));
    hidden.flatten().map_or(line.into(), Cow::Owned)
}

/// fjall reports a damaged block at each read of it. One such line in ten seconds is enough.
fn repeats_damage(line: &[u8]) -> bool {
    const PAUSE_NS: u64 = 10_000_000_000;
    static NEXT_AT_NS: AtomicU64 = AtomicU64::new(0);
    if !String::from_utf8_lossy(line).contains("Checksum mismatch for block") {
        return false;
    }
    let now_ns = simurgh_kernel::time::monotonic_ns();
    NEXT_AT_NS.try_update(Relaxed, Relaxed, |at_ns| (now_ns >= at_ns).then_some(now_ns + PAUSE_NS)).is_err()
}

/// Whether the log goes to a file or to syslog. Errors for standard error are then logged too: a daemon has no standard error.
pub fn is_redirected(config: &Config) -> bool {
    config.log_file.is_some() || config.syslog_ident.is_some()
}

fn log_panics() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        tracing::error!("internal error, please report it: {panic}");
    }));
}

/// The spans of ractor would put the number of an actor in front of its lines. fjall reports each checkpoint several times.
fn is_shown(entry: &tracing::Metadata<'_>) -> bool {
    let is_of_fjall = ["fjall", "lsm_tree"].iter().any(|name| entry.target().starts_with(name));
    (!entry.is_span() || entry.target().starts_with("simurgh")) && (!is_of_fjall || *entry.level() <= Level::WARN)
}

/// Starts logging with the configured level and targets.
pub fn start(config: &Config) -> anyhow::Result<()> {
    // A log that cannot be written has no place for that error.
    let text = match &config.log_file {
        Some(path) => {
            let mut file = TextLogFile::open(path_of(path))?;
            LogQueue::new(move |_, line| file.append(line))
        }
        None => LogQueue::new(|_, line| drop(io::stdout().write_all(line))),
    };
    let mut queues = vec![text.clone()];
    let syslog = config.syslog_ident.as_ref().map(|ident| {
        service::open_syslog(ident, config.syslog_facility);
        let queue = LogQueue::new(|level, line| service::syslog(level, line.trim_ascii()));
        queues.push(queue.clone());
        let bare = tracing_subscriber::fmt::layer().without_time().with_level(false).with_target(false);
        bare.with_ansi(false).with_writer(QueueWriter(queue, Level::INFO))
    });
    let _ = QUEUES.set(queues);
    let writer = QueueWriter(text, Level::INFO);
    choose_format(config);
    if is_redirected(config) || IS_JSON.load(Relaxed) {
        log_panics();
    }
    let (level, handle) = reload::Layer::new(filter(config.log_level));
    let lines = tracing_subscriber::fmt::layer().with_target(false).with_ansi(false).with_writer(writer);
    // A failed write would be reported by `eprintln!`, which panics once the terminal is closed.
    let lines = lines.log_internal_errors(false);
    let registry = tracing_subscriber::registry().with(level).with(filter_fn(is_shown)).with(syslog);
    match config.log_format {
        LogFormat::Json => registry.with(lines.json()).init(),
        LogFormat::Text => registry.with(lines).init(),
    }
    let _ = LEVEL.set(handle);
    configure(config);
    Ok(())
}

/// From now on, a stalled target stops no other thread. Call it after the process has gone to the background.
pub fn start_threads() {
    for queue in QUEUES.get().into_iter().flatten() {
        if let Err(error) = queue.start_thread() {
            tracing::warn!("cannot start the thread of the log: {error}. Clients will wait whenever the log is slow");
        }
    }
}

/// Gives a slow target time for the last lines.
pub fn flush() {
    QUEUES.get().into_iter().flatten().for_each(|queue| queue.flush(LAST_LINES));
}

/// Writes the error that ends the process to standard error. Beside a JSON log it is JSON too, because collectors merge both streams.
pub fn report_fatal(error: &anyhow::Error) {
    let error = String::from_utf8_lossy(&shown(format!("{error:#}").as_bytes())).into_owned();
    if IS_JSON.load(Relaxed) {
        let lines =
            tracing_subscriber::fmt::layer().with_target(false).with_writer(io::stderr).log_internal_errors(false);
        tracing::subscriber::with_default(tracing_subscriber::registry().with(lines.json()), || {
            tracing::error!("{error}")
        });
    } else {
        let _ = writeln!(io::stderr(), "\n{error}");
    }
}

/// Sets the format of [`report_fatal`] too, which may be needed before the log starts.
pub fn choose_format(config: &Config) {
    IS_JSON.store(config.log_format == LogFormat::Json, Relaxed);
}

/// Applies the directives that may change while the server runs.
pub fn configure(config: &Config) {
    HIDES_USER_DATA.store(config.hides_user_data_from_log, Relaxed);
    if let Some(handle) = LEVEL.get() {
        let _ = handle.modify(|current| *current = filter(config.log_level));
    }
}
