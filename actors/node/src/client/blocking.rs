//! Commands that read or write a file of the configuration, or look up a name. That part runs on another thread, and
//! only the command's own client waits for it.

use super::Client;
use super::wait::{Close, Wait};
use simurgh_kernel::{blocking, time};
use simurgh_protocol::CommandError;
use simurgh_protocol::command::Command;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// How often a waiting client checks whether it has been killed.
const KILL_CHECK: Duration = Duration::from_millis(20);

/// The rest of a command. It replies, fails, or defers another call.
type Continuation = Box<dyn FnOnce(&mut Client) -> Result<(), CommandError> + Send>;

/// A call that a client waits for.
pub struct BlockingCall {
    command: Command,
    call: Box<dyn FnOnce() -> Continuation + Send + Sync>,
}

impl std::fmt::Debug for BlockingCall {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.command.spec().name)
    }
}

impl BlockingCall {
    /// Whether the running command can reply later. A command in a transaction cannot, because EXEC has one reply.
    pub fn can_defer(client: &Client) -> bool {
        !client.rules.is_nested && !client.output.mode.is_silent()
    }

    /// Runs `call`, and then `finish` with its result. Unless [`Self::can_defer`], both run at once.
    pub fn start<T: Send + 'static>(
        client: &mut Client,
        command: Command,
        call: impl FnOnce() -> T + Send + Sync + 'static,
        finish: impl FnOnce(&mut Client, T) -> Result<(), CommandError> + Send + Sync + 'static,
    ) -> Result<(), CommandError> {
        if !Self::can_defer(client) {
            return finish(client, call());
        }
        let call = move || -> Continuation {
            let result = call();
            Box::new(move |client| finish(client, result))
        };
        client.pending.blocking_call = Some(Box::new(Self { command, call: Box::new(call) }));
        client.pending.wait = Some(Wait::Blocking);
        Ok(())
    }

    /// Waits for the client's call and finishes its command. A client that is killed meanwhile gets no reply.
    pub async fn perform(client: &mut Client) {
        let Some(pending) = client.pending.blocking_call.take() else { return };
        let Self { command, call } = *pending;
        let mut running = pin!(blocking::run(call));
        let continuation = loop {
            if let Ok(continuation) = time::timeout(KILL_CHECK, &mut running).await {
                break continuation;
            }
            if client.shared.close_asap.load(Relaxed) {
                client.pending.close = Some(Close::Now);
                return;
            }
        };
        if let Err(error) = continuation(client) {
            client.node.stats.count_error(format!("-{error}").as_bytes());
            client.node.stats.commands.failed(command);
            client.audit("failed", |line| line.text("command", command.spec().name));
            error.reply(&mut client.reply);
        }
    }
}
