//! The new process of an upgrade, as the old one sees it. It is killed when this is dropped, unless it was accepted.

use super::request::UpgradeRequest;
use super::{PROTOCOL, successor};
use crate::server_process::ServerProcess;
use anyhow::{Context as _, anyhow, bail, ensure};
use simurgh_kernel::channel::{ChannelFrame, ProcessChannel};
use simurgh_kernel::os::programs;
use simurgh_kernel::{huge_pages, time};
use simurgh_tools::release::check_release;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Child;
use std::time::Duration;

pub struct CandidateProcess {
    pub child: Child,
    pub channel: ProcessChannel,
    /// How long it may keep the old process waiting.
    pub timeout: Duration,
    is_accepted: bool,
}

impl CandidateProcess {
    /// Starts the binary with the channel as its standard input.
    pub fn start(process: &ServerProcess, request: UpgradeRequest) -> anyhow::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        let channel = ProcessChannel::new(ours)?;
        let mut command = programs::sealed_command(&request.program).context("the binary is refused")?;
        command.arg0(&process.installed).arg(successor::FLAG).arg(&process.folder).stdin(OwnedFd::from(theirs));
        if process.is_first() {
            // All later processes share this group, and get signals from the stand-in only.
            command.process_group(0);
        }
        let child =
            huge_pages::without_suspension(|| command.spawn()).context("the binary does not run on this machine")?;
        Ok(Self { child, channel, timeout: request.timeout, is_accepted: false })
    }

    /// Waits for the first message, and returns the version in it.
    pub async fn greeting(&mut self) -> anyhow::Result<String> {
        let hello = self.expect("hello").await.context("the binary is not a Simurgh that can take over")?;
        ensure!(hello.text(1) == PROTOCOL, "version {} cannot take over from this one; restart instead", hello.text(3));
        check_release(&hello.text(3))?;
        // A rollback must be able to kill the process that writes.
        ensure!(
            hello.text(2) == self.child.id().to_string(),
            "the server runs below a wrapper; let the wrapper use exec"
        );
        Ok(hello.text(3).into())
    }

    pub async fn send(&mut self, words: &[impl AsRef<[u8]>], descriptor: Option<BorrowedFd<'_>>) -> anyhow::Result<()> {
        let Err(error) =
            time::timeout(self.timeout, self.channel.send(words, descriptor)).await.map_err(|_| self.silence())?
        else {
            return Ok(());
        };
        // Its last message or its exit status says more.
        if matches!(error.kind(), std::io::ErrorKind::BrokenPipe | std::io::ErrorKind::ConnectionReset) {
            self.expect("").await?;
        }
        Err(error.into())
    }

    /// The next message, which must have this name.
    pub async fn expect(&mut self, name: &str) -> anyhow::Result<ChannelFrame> {
        match time::timeout(self.timeout, self.channel.receive()).await.map_err(|_| self.silence())? {
            Ok(frame) if frame.text(0) == name => Ok(frame),
            Ok(frame) if frame.text(0) == "failed" => bail!("the new process has failed: {}", frame.text(1)),
            Ok(_) => bail!("the new process sent a message out of turn"),
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Err(self.ending()),
            Err(error) => Err(error.into()),
        }
    }

    pub fn silence(&self) -> anyhow::Error {
        anyhow!("the new process has not answered, or was not healthy, for {:?} (--timeout)", self.timeout)
    }

    /// The error for a process that has closed the channel.
    pub fn ending(&mut self) -> anyhow::Error {
        anyhow!("the new process has ended ({})", self.kill())
    }

    /// Returns its exit status once it can write nothing more. The messages that it has sent can still be received.
    pub fn kill(&mut self) -> String {
        let _ = self.child.kill();
        let status = self.child.wait().map_or_else(|error| error.to_string(), |status| status.to_string());
        // Not earlier: to a live process, the end of the channel means that it was accepted.
        self.channel.close();
        status
    }

    /// Leaves the process running, and returns its id.
    pub fn accept(mut self) -> u32 {
        self.is_accepted = true;
        self.child.id()
    }
}

impl Drop for CandidateProcess {
    fn drop(&mut self) {
        if !self.is_accepted {
            self.kill();
        }
    }
}
