//! One node of a local cluster: its process, and when to start it again.

use super::NODE_FLAG;
use super::layout::NodePlace;
use crate::group_view::GroupView;
use crate::load::load;
use crate::remote::{RemoteInfo, RemoteServer, text_of};
use crate::sources::Sources;
use crate::url::{Login, ServerUrl};
use crate::waiting::retry;
use anyhow::{Context as _, Result, ensure};
use simurgh_kernel::signal::Signal;
use simurgh_kernel::{program, time};
use simurgh_protocol::config::{ConfigKey, VARIABLE_PREFIX};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

const PAUSE_MIN_MS: i64 = 100;
const PAUSE_MAX_MS: i64 = 10_000;
/// A process that has lived this long was not part of a crash loop.
const STABLE_MS: i64 = 10_000;
/// For a node that has never served. More than one, because the nodes of a killed run may still be stopping.
const STARTS_MAX: u32 = 5;
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);
const STOP_TIMEOUT: Duration = Duration::from_secs(300);
const STOP_POLL_PAUSE: Duration = Duration::from_millis(10);
const ERROR_BYTES_MAX: u64 = 4096;

struct NodeProcess {
    child: Child,
    /// The node stops when this socket closes, which happens however this process ends.
    _lifeline: UnixStream,
    stable_at_ns: u64,
    /// Where this process's lines begin in the log.
    log_start: u64,
    password: Vec<u8>,
    connection: Option<RemoteServer>,
}

pub struct LocalNode {
    pub place: NodePlace,
    program: PathBuf,
    process: Option<NodeProcess>,
    next_start_ns: u64,
    /// The ends of processes since the last stable one.
    early_ends: u32,
    /// The node's last answer. `None` until it has served once.
    last_view: Option<GroupView>,
}

impl LocalNode {
    pub fn new(program: PathBuf, place: NodePlace) -> Self {
        Self { place, program, process: None, next_start_ns: 0, early_ends: 0, last_view: None }
    }

    pub fn was_primary(&self) -> bool {
        self.last_view.as_ref().is_some_and(GroupView::is_from_primary)
    }

    /// Notices the end of the process, and starts another when that is due. Fails if the node cannot start at all.
    pub fn keep_running(&mut self, out: &mut dyn Write) -> Result<()> {
        let Some(process) = &mut self.process else {
            if time::monotonic_ns() >= self.next_start_ns {
                self.process = Some(self.start().with_context(|| format!("cannot start {}", self.place.name))?);
            }
            return Ok(());
        };
        let Some(status) = process.child.try_wait()? else { return Ok(()) };
        // SHUTDOWN is no crash, however soon it comes.
        let was_stable = self.last_view.is_some() && (status.success() || time::monotonic_ns() >= process.stable_at_ns);
        let log_start = process.log_start;
        self.process = None;
        self.early_ends = if was_stable { 0 } else { self.early_ends.saturating_add(1) };
        let pause_ms = (PAUSE_MIN_MS << self.early_ends.min(16)).min(PAUSE_MAX_MS);
        self.next_start_ns = time::monotonic_in(pause_ms);
        let (name, end) = (&self.place.name, self.describe_end(status, log_start));
        if self.last_view.is_some() {
            writeln!(out, "{name} has ended, and starts again in {pause_ms} ms: {end}")?;
        } else {
            let log = self.place.log_file();
            ensure!(self.early_ends < STARTS_MAX, "{name} cannot start: {end}\nIts log is {}", log.display());
        }
        Ok(())
    }

    fn start(&self) -> Result<NodeProcess> {
        let log = self.place.prepare()?;
        let log_start = log.metadata()?.len();
        let (lifeline, input) = UnixStream::pair()?;
        let mut command = Command::new(&self.program);
        command.args([NODE_FLAG, NodePlace::CONFIG_FILE]).current_dir(&self.place.folder);
        command.stdin(OwnedFd::from(input)).stdout(log.try_clone()?).stderr(log);
        // Ctrl-C must reach only this process, which stops the nodes in order.
        command.process_group(0).env_remove("NOTIFY_SOCKET");
        // A variable would override the same directive of every node.
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(VARIABLE_PREFIX.as_bytes()) {
                command.env_remove(name);
            }
        }
        Ok(NodeProcess {
            child: command.spawn().with_context(|| format!("cannot run {}", self.program.display()))?,
            _lifeline: lifeline,
            stable_at_ns: time::monotonic_in(STABLE_MS),
            log_start,
            password: self.password(),
            connection: None,
        })
    }

    /// The `requirepass` that the user may have added. The node itself reports a file that cannot be loaded.
    fn password(&self) -> Vec<u8> {
        let sources = Sources { file: Some(self.place.folder.join(NodePlace::CONFIG_FILE)), ..Sources::default() };
        load(&sources).map(|loaded| loaded.settings.text(ConfigKey::RequirePass)).unwrap_or_default()
    }

    /// The node's own error, or else how its process has ended.
    fn describe_end(&self, status: ExitStatus, log_start: u64) -> String {
        let error = (status.code() == Some(1)).then(|| self.last_error(log_start).ok()).flatten();
        error.filter(|error| !error.is_empty()).unwrap_or_else(|| status.to_string())
    }

    /// A server prints the error that ends it after an empty line.
    #[expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]
    fn last_error(&self, log_start: u64) -> io::Result<String> {
        let (mut log, mut bytes) = (File::open(self.place.log_file())?, Vec::new());
        let start = log.metadata()?.len().saturating_sub(ERROR_BYTES_MAX).max(log_start);
        log.seek(SeekFrom::Start(start))?;
        log.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        Ok(text.split_once("\n\n").map_or(&*text, |(_, error)| error).trim().to_owned())
    }

    /// What the node says about the group, if it answers and has loaded its data.
    pub async fn view(&mut self) -> Option<GroupView> {
        let process = self.process.as_mut()?;
        let info = time::timeout(REPLY_TIMEOUT, process.info(&self.place)).await.ok()?.ok()?;
        // Another server may have taken the port.
        let is_ours = info.number("process_id") == u64::from(process.child.id());
        let is_first_load = self.last_view.is_none() && info.number("loading") == 1;
        let view = GroupView::of(&info).filter(|_| is_ours && !is_first_load)?;
        self.last_view = Some(view.clone());
        Some(view)
    }

    /// Whether the node knows a primary for every slot. It is asked on the connection of the last [`Self::view`].
    pub async fn serves_all_slots(&mut self) -> bool {
        let Some(process) = &mut self.process else { return false };
        let Some(mut server) = process.connection.take() else { return false };
        let Ok(Ok(reply)) = time::timeout(REPLY_TIMEOUT, server.ask(&["CLUSTER", "INFO"])).await else { return false };
        process.connection = Some(server);
        let info = RemoteInfo(text_of(&reply));
        info.text("cluster_state") == "ok" && info.number("cluster_slots_fail") == 0
    }

    /// Sends SIGTERM and waits for the end.
    pub async fn stop(&mut self) -> Result<()> {
        let Some(process) = &mut self.process else { return Ok(()) };
        if process.child.try_wait()?.is_some() {
            return Ok(());
        }
        program::signal_child(process.child.id(), Signal::Terminate);
        let (name, log_start) = (&self.place.name, process.log_start);
        let has_ended = async || {
            process
                .child
                .try_wait()?
                .with_context(|| format!("{name} has not stopped within {STOP_TIMEOUT:?}, and is killed"))
        };
        let status = retry(STOP_TIMEOUT, STOP_POLL_PAUSE, has_ended).await?;
        // A process that the signal has ended was still starting, and had nothing to save.
        let is_orderly = status.success() || (status.code().is_none() && self.last_view.is_none());
        ensure!(is_orderly, "{name} has failed: {}", self.describe_end(status, log_start));
        Ok(())
    }

    /// Ends the process at once, if it still runs.
    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.child.kill();
            let _ = process.child.wait();
        }
    }
}

impl NodeProcess {
    /// Keeps the connection only after a reply, so that a late reply is never taken for the next one.
    async fn info(&mut self, place: &NodePlace) -> Result<RemoteInfo> {
        // A node closes its clients when it stops being the primary.
        if let Some(mut server) = self.connection.take()
            && let Ok(info) = server.info().await
        {
            self.connection = Some(server);
            return Ok(info);
        }
        let login = Login { user: Vec::new(), password: self.password.clone() };
        let url = ServerUrl { address: place.address.clone(), is_tls: false, login, database: None };
        let mut server = RemoteServer::connect(url, None).await?;
        let info = server.info().await?;
        self.connection = Some(server);
        Ok(info)
    }
}
