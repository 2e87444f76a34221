//! The text log: plain or JSON lines, to standard output, a file or syslog.

use crate::arguments::path_of;
use anyhow::anyhow;
use simurgh_kernel::service;
use simurgh_protocol::config::{Config, LogFormat, LogLevel};
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, OnceLock};
use tracing::{Level, Metadata};
use tracing_subscriber::Registry;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::fmt::writer::{BoxMakeWriter, MakeWriter};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::util::SubscriberInitExt;

/// By which the level is changed while the server runs.
static LEVEL: OnceLock<Handle<LevelFilter, Registry>> = OnceLock::new();

/// Whether a JSON log has started.
static IS_JSON: AtomicBool = AtomicBool::new(false);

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
}

impl Write for TextLogFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Ok(file) = open(&self.path) {
            self.file = file;
        }
        self.file.write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Sends lines to syslog at one level.
#[derive(Clone, Copy)]
struct Syslog(Level);

impl MakeWriter<'_> for Syslog {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Self {
        Self(*event.level())
    }
}

impl Write for Syslog {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        service::syslog(self.0, line.trim_ascii());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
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

/// Starts logging with the configured level and targets.
pub fn start(config: &Config) -> anyhow::Result<()> {
    let writer = match &config.log_file {
        Some(path) => BoxMakeWriter::new(Mutex::new(TextLogFile::open(path_of(path))?)),
        None => BoxMakeWriter::new(io::stdout),
    };
    let syslog = config.syslog_ident.as_ref().map(|ident| {
        service::open_syslog(ident, config.syslog_facility);
        let bare = tracing_subscriber::fmt::layer().without_time().with_level(false).with_target(false);
        bare.with_ansi(false).with_writer(Syslog(Level::INFO))
    });
    IS_JSON.store(config.log_format == LogFormat::Json, Relaxed);
    if is_redirected(config) || IS_JSON.load(Relaxed) {
        log_panics();
    }
    let (level, handle) = reload::Layer::new(filter(config.log_level));
    let lines = tracing_subscriber::fmt::layer().with_target(false).with_ansi(false).with_writer(writer);
    // A failed write would be reported by `eprintln!`, which panics once the terminal is closed.
    let lines = lines.log_internal_errors(false);
    // Spans would put the number of an actor in front of its lines.
    let registry = tracing_subscriber::registry().with(level).with(filter_fn(|entry| !entry.is_span())).with(syslog);
    match config.log_format {
        LogFormat::Json => registry.with(lines.json()).init(),
        LogFormat::Text => registry.with(lines).init(),
    }
    let _ = LEVEL.set(handle);
    Ok(())
}

/// Writes the error that ends the process to standard error. Beside a JSON log it is JSON too, because collectors merge both streams.
pub fn report_fatal(error: &anyhow::Error) {
    if IS_JSON.load(Relaxed) {
        let lines =
            tracing_subscriber::fmt::layer().with_target(false).with_writer(io::stderr).log_internal_errors(false);
        tracing::subscriber::with_default(tracing_subscriber::registry().with(lines.json()), || {
            tracing::error!("{error:#}")
        });
    } else {
        let _ = writeln!(io::stderr(), "\n{error:#}");
    }
}

/// Changes how much is logged.
pub fn set_level(level: LogLevel) {
    if let Some(handle) = LEVEL.get() {
        let _ = handle.modify(|current| *current = filter(level));
    }
}
