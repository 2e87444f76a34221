//! The old process from the pause on: it hands over, follows the new process's writes, and serves again if that process fails.

use super::candidate::CandidateProcess;
use super::preparation::PreparedUpgrade;
use super::request::ToolLink;
use crate::server_process::ServerProcess;
use crate::stop_requests::StopRequests;
use anyhow::{Context as _, anyhow};
use simurgh_kernel::channel::ChannelFrame;
use simurgh_kernel::disk::DirectoryLock;
use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::inherited::{self, BoundSocket};
use simurgh_kernel::signal::Signal;
use simurgh_kernel::{program, time};
use simurgh_system::Running;
use simurgh_system::handover::{DataCopy, NodeImage, Standby};
use simurgh_tools::waiting::time_since;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

/// The time between two health checks.
const CHECK: Duration = Duration::from_millis(50);
/// The time between two attempts to serve again.
const RETRY: Duration = Duration::from_secs(1);

/// How an upgrade has ended for this process.
pub enum UpgradeOutcome {
    /// The process with this id serves.
    Replaced(u32),
    /// This process serves.
    Serving(Box<Running>),
}

/// What stays open from one process to the next.
struct SharedDescriptors {
    sockets: Vec<Arc<BoundSocket>>,
    lock: DirectoryLock,
}

/// Completes an upgrade. An error means that no process serves.
pub async fn hand_over(
    process: &ServerProcess,
    stops: &mut StopRequests,
    running: Running,
    upgrade: PreparedUpgrade,
) -> anyhow::Result<UpgradeOutcome> {
    let PreparedUpgrade { tool, mut candidate, copy, probation } = upgrade;
    let (paused_ns, sockets) = (time::monotonic_ns(), inherited::release_all());
    let (mut image, shared) = match running.hand_over().await {
        Ok((image, lock)) => (image, SharedDescriptors { sockets, lock }),
        Err(stopping) => return Ok(UpgradeOutcome::Serving(stopping)),
    };
    let cause = if let Err(cause) = send_rest(&mut candidate, copy, &image, &shared).await {
        cause
    } else {
        let (store, moved) =
            (image.store.clone(), format!("{} keys and {} connections", image.keys(), image.connection_count()));
        let mut watch = match Standby::start(&store, image).await {
            Ok(standby) => ProbationWatch {
                candidate: &mut candidate,
                tool: &tool,
                standby,
                moved,
                probation,
                paused_ns,
                serving_ns: None,
                checked_ns: time::monotonic_ns(),
                awaits_answer: true,
            },
            Err(error) => return Ok(accept(process, &tool, candidate, &cannot_follow(error)).await),
        };
        match watch.run(process, stops).await {
            Ok(remark) => {
                // The kernel frees the keys much faster than their destructors would.
                std::mem::forget(watch.standby);
                return Ok(accept(process, &tool, candidate, &remark).await);
            }
            Err(cause) => {
                image = watch.last_image().await.with_context(|| {
                    format!("{cause:#}, and this process cannot take its place. Start the server again")
                })?;
                cause
            }
        }
    };
    drop(candidate);
    let running = serve_again(process, stops, &tool, image, &shared).await?;
    tool.failed(&format!("Rolled back: {cause:#}. The old binary serves again, with every acknowledged write")).await;
    Ok(UpgradeOutcome::Serving(Box::new(running)))
}

async fn accept(process: &ServerProcess, tool: &ToolLink, candidate: CandidateProcess, remark: &str) -> UpgradeOutcome {
    let id = candidate.accept();
    tool.upgraded(&format!("Upgraded: process {id} {remark}"), &process.installed).await;
    UpgradeOutcome::Replaced(id)
}

/// The new process alone has all acknowledged writes, so it has to stay.
fn cannot_follow(error: impl std::fmt::Display) -> String {
    format!("serves, but its probation has ended early because the old process cannot follow it: {error}")
}

/// The new process touches the folder and the sockets only after the last of these messages.
async fn send_rest(
    candidate: &mut CandidateProcess,
    copy: DataCopy,
    image: &NodeImage,
    shared: &SharedDescriptors,
) -> anyhow::Result<()> {
    for record in copy.take_changes()? {
        candidate.send(&record, None).await?;
    }
    for (record, socket) in image.records() {
        candidate.send(&record, socket).await?;
    }
    for socket in &shared.sockets {
        let words = ["listener", if socket.is_activated { "activated" } else { "own" }];
        candidate.send(&words, Some(socket.duplicate()?.as_fd())).await?;
    }
    candidate.send(&["serve"], Some(shared.lock.duplicate()?.as_fd())).await
}

struct ProbationWatch<'a> {
    candidate: &'a mut CandidateProcess,
    tool: &'a ToolLink,
    standby: Standby<'a>,
    /// What was handed over, for the operator.
    moved: String,
    probation: Duration,
    paused_ns: u64,
    /// Since when the new process may have acknowledged writes.
    serving_ns: Option<u64>,
    /// When the last health check began.
    checked_ns: u64,
    awaits_answer: bool,
}

impl ProbationWatch<'_> {
    /// Returns how the new process came to be accepted, or why it has failed.
    async fn run(&mut self, process: &ServerProcess, stops: &mut StopRequests) -> anyhow::Result<String> {
        let mut signal = None;
        let verdict = loop {
            if let Some(received) = stops.arrived().await {
                // The stand-in's signals reach both processes, and a second SIGINT would mean to exit at once.
                if process.is_first() || received == Signal::Terminate {
                    program::signal_child(self.candidate.child.id(), received);
                }
                signal = Some(received);
            }
            if let Some(verdict) = self.step().await.transpose() {
                break verdict;
            }
        };
        verdict.inspect_err(|_| stops.repeated = signal)
    }

    async fn step(&mut self) -> anyhow::Result<Option<String>> {
        if self.awaits_answer && time_since(self.checked_ns) > self.candidate.timeout {
            return Err(self.candidate.silence());
        }
        if !self.awaits_answer && time_since(self.checked_ns) > CHECK {
            // A failure shows as the end of the channel, after the writes that are still in it.
            let _ = self.candidate.channel.send(&["ping"], None).await;
            (self.awaits_answer, self.checked_ns) = (true, time::monotonic_ns());
        }
        let followed = match time::timeout(CHECK, self.candidate.channel.receive()).await {
            Err(_) => Ok(None),
            Ok(Ok(frame)) if frame.text(0) == "failed" => {
                return Err(anyhow!("the new process has failed: {}", frame.text(1)));
            }
            Ok(Ok(frame)) => self.follow(frame).await,
            Ok(Err(error)) if error.kind() == std::io::ErrorKind::UnexpectedEof => return Err(self.candidate.ending()),
            Ok(Err(error)) => Err(error.into()),
        };
        followed.or_else(|error| if self.serving_ns.is_some() { Ok(Some(cannot_follow(error))) } else { Err(error) })
    }

    async fn follow(&mut self, frame: ChannelFrame) -> anyhow::Result<Option<String>> {
        match &*frame.text(0) {
            "resuming" => {
                self.serving_ns = Some(time::monotonic_ns());
                self.standby.note_serving();
            }
            "serving" => {
                self.awaits_answer = false;
                let (moved, pause, probation) = (&self.moved, time_since(self.paused_ns).as_millis(), self.probation);
                self.tool
                    .progress(&format!(
                        "Handed over {moved} after a pause of {pause} ms; the probation lasts {probation:?}"
                    ))
                    .await;
            }
            "pong" => {
                self.awaits_answer = false;
                self.standby.settle().await?;
                let has_passed = self.serving_ns.is_some_and(|since_ns| time_since(since_ns) >= self.probation);
                return Ok(has_passed.then(|| "has passed its probation".into()));
            }
            "stopping" => return Ok(Some("was told to stop during its probation".into())),
            "failed" => {}
            _ => self.standby.apply(frame.words, None).await?,
        }
        Ok(None)
    }

    /// Kills the new process, and applies all that it has sent.
    async fn last_image(mut self) -> anyhow::Result<NodeImage> {
        self.candidate.kill();
        loop {
            match self.candidate.channel.receive().await {
                Ok(frame) => drop(self.follow(frame).await?),
                Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof || self.serving_ns.is_none() => break,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(self.standby.finish().await?)
    }
}

/// Tries until it succeeds or a signal comes, because with `appendonly no` the image is the only copy of the data.
async fn serve_again(
    process: &ServerProcess,
    stops: &mut StopRequests,
    tool: &ToolLink,
    mut image: NodeImage,
    shared: &SharedDescriptors,
) -> anyhow::Result<Running> {
    let mut told = String::new();
    loop {
        let attempt = async {
            inherited::withdraw_offers();
            for socket in shared.sockets.iter().filter(|socket| socket.is_listening()) {
                inherited::offer(socket.duplicate()?, socket.is_activated)?;
            }
            let (options, lock) =
                (process.node_options(image.settings.clone())?, DirectoryLock::new(shared.lock.duplicate()?));
            anyhow::Ok(image.take_over(options, lock, None).await?)
        };
        let error = match attempt.await {
            Ok(paused) => return Ok(paused.resume().await),
            Err(error) => format!("The new process has failed, and the old one cannot serve again: {error:#}"),
        };
        if error != told {
            tracing::error!("{error}");
            tool.progress(&format!("{error}. It keeps the data and tries every second")).await;
        }
        unless(stops.next(), time::sleep(RETRY)).await.context(error.clone())?;
        told = error;
    }
}
