//! The new process of an upgrade. Its settings, data and sockets all come from the old process, on its standard input.

use super::{PROTOCOL, restore_process_name};
use crate::server_process::ServerProcess;
use crate::stop_requests::StopRequests;
use crate::{allocator, logging, secrets};
use anyhow::Context as _;
use simurgh_kernel::channel::{BlockingSender, ProcessChannel};
use simurgh_kernel::disk::DirectoryLock;
use simurgh_kernel::huge_pages::SmallPages;
use simurgh_kernel::net::inherited;
use simurgh_kernel::{core, service, time};
use simurgh_protocol::config::ConfigValues;
use simurgh_system::handover::{HandoverRecord, NodeImage, RecordSink, Standby, settings_of_record};
use simurgh_system::{Running, forbids_huge_pages};
use simurgh_tools::release::check_release;
use simurgh_tools::sources::path_of;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::sync::Arc;

/// The first argument of this role. The second is the data folder, for `ps`.
pub const FLAG: &str = "--upgraded";

#[derive(Debug)]
struct PredecessorSink(BlockingSender);

impl PredecessorSink {
    fn tell(&self, words: &[impl AsRef<[u8]>]) {
        // The old process closes the channel only when it will never serve again.
        if let Err(error) = self.0.send(words)
            && !matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset)
        {
            tracing::error!(
                "upgrade: cannot pass a write to the old process: {error}. This process ends, and the old one serves again"
            );
            core::abort_node();
        }
    }
}

impl RecordSink for PredecessorSink {
    fn put(&self, record: HandoverRecord) {
        self.tell(&record);
    }
}

/// The connection to the old process.
pub struct PredecessorLink {
    channel: ProcessChannel,
    sink: Arc<PredecessorSink>,
}

impl PredecessorLink {
    /// Opens the standard input as the link.
    pub fn open() -> anyhow::Result<Self> {
        let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
        socket
            .peer_addr()
            .with_context(|| format!("{FLAG} is for a running server only; see simurgh upgrade --help"))?;
        service::ignore_harmless_signals();
        restore_process_name();
        let channel = ProcessChannel::new(socket)?;
        Ok(Self { sink: Arc::new(PredecessorSink(channel.blocking_sender()?)), channel })
    }

    /// Returns once this process serves.
    pub async fn take_over(
        &mut self,
        small_pages: SmallPages,
    ) -> anyhow::Result<(ServerProcess, StopRequests, Running)> {
        self.receive_all(small_pages).await.inspect_err(|error| self.sink.tell(&["failed", &format!("{error:#}")]))
    }

    async fn receive_all(&mut self, small_pages: SmallPages) -> anyhow::Result<(ServerProcess, StopRequests, Running)> {
        self.sink.tell(&["hello", PROTOCOL, &std::process::id().to_string(), env!("CARGO_PKG_VERSION")]);
        let (process, settings) = self.receive_process().await?;
        let hash_seed = self.channel.receive().await?.text(1).parse()?;
        let stops = StopRequests::catch(Some(&process.lifeline))?;
        logging::start(&process.config)?;
        logging::start_threads();
        secrets::hide(&settings);
        allocator::start_background_thread();
        time::prepare();
        let options = process.node_options(settings)?;
        // The data arrives before the timer runs that chooses the size of pages.
        let _small_pages = forbids_huge_pages(&options.settings).then_some(small_pages);
        let (mut image, lock) = self.receive_image(NodeImage::empty(options, hash_seed)?).await?;
        let paused =
            image.take_over(process.node_options(image.settings.clone())?, lock, Some(self.sink.clone())).await?;
        self.sink.tell(&["resuming"]);
        let running = paused.resume().await;
        self.sink.tell(&["serving"]);
        Ok((process, stops, running))
    }

    async fn receive_process(&mut self) -> anyhow::Result<(ServerProcess, ConfigValues)> {
        let service = self.channel.receive().await?;
        check_predecessor()?;
        let settings = settings_of_record(self.channel.receive().await?.words)?;
        let config = settings.config();
        let process = ServerProcess {
            folder: path_of(&config.names.dir).into(),
            config,
            installed: service.text(1).into(),
            config_file: Some(service.text(2).into_owned()).filter(|file| !file.is_empty()),
            lifeline: service.descriptor.context("the old process sent no lifeline")?.into(),
            anchor: None,
        };
        Ok((process, settings))
    }

    async fn receive_image(&mut self, empty: NodeImage) -> anyhow::Result<(NodeImage, DirectoryLock)> {
        let store = empty.store.clone();
        let mut standby = Standby::start(&store, empty).await?;
        loop {
            let mut frame = self.channel.receive().await.context("the old process has not completed the upgrade")?;
            match (frame.descriptor.take(), &*frame.text(0)) {
                (_, "ping") => {
                    standby.settle().await?;
                    self.sink.tell(&["pong"]);
                }
                (Some(socket), "listener") => inherited::offer(socket, frame.text(1) == "activated")?,
                (Some(lock), "serve") => {
                    standby.settle().await?;
                    return Ok((standby.finish().await?, DirectoryLock::new(File::from(lock))));
                }
                (socket, _) => standby.apply(frame.words, socket).await?,
            }
        }
    }

    /// Answers health checks until the old process has gone.
    pub async fn pass_probation(&mut self, running: &Running) {
        while self.channel.receive().await.is_ok() {
            running.until_healthy().await;
            self.sink.tell(&["pong"]);
        }
        // Only a closed channel proves that no rollback can follow.
        if self.sink.0.send(&["pong"]).is_err() {
            running.end_mirror();
        }
    }

    /// Tells the old process that the coming exit is no failure.
    pub fn announce_stop(&self) {
        self.sink.tell(&["stopping"]);
    }
}

/// A rollback to an older release could not read what this one writes. The old process does not name its release,
/// so its binary is asked.
fn check_predecessor() -> anyhow::Result<()> {
    let program = format!("/proc/{}/exe", std::os::unix::process::parent_id());
    // The system hides the binary of a process with file capabilities, which must not prevent its upgrade.
    let Ok(output) = Command::new(program).arg("--version").stdin(Stdio::null()).output() else { return Ok(()) };
    let line = String::from_utf8_lossy(&output.stdout);
    let version = line.rsplit_once("Simurgh ").and_then(|(_, rest)| rest.split_whitespace().next());
    check_release(version.context("the old binary does not tell its version")?)
}
