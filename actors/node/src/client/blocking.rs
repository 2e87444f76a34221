//! Commands that read or write a file of the configuration, or look up a name. That part runs on another thread, and
//! only the command's own client waits for it.

use super::Client;
use super::late_reply::LateReply;
use super::wait::GivenUp;
use simurgh_kernel::blocking;
use simurgh_protocol::CommandError;

/// Runs `call`, and then `finish` with its result. In a transaction both run at once, because EXEC has one reply.
pub fn call_blocking<T: Send + 'static>(
    client: &mut Client,
    call: impl FnOnce() -> T + Send + 'static,
    finish: impl FnOnce(&mut Client, T) -> Result<(), CommandError> + Send + 'static,
) -> Result<(), CommandError> {
    if client.session.rules.is_nested {
        return finish(client, call());
    }
    LateReply::start(client, GivenUp::WhenKilled, blocking::run(call), finish)
}
