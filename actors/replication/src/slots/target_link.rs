//! The connection on which a migration's source is a client of the target's primary.

use crate::LinkError;
use crate::outgoing::{PeerExchange, advance, new_name_of, request_until_ready, sign_in_at_target, timeout_of};
use simurgh_cluster::group::GroupId;
use simurgh_cluster::migration::TargetReplies;
use simurgh_kernel::net::NetStream;
use simurgh_node::Node;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::rdb::functions;
use std::time::Duration;

const READ_BYTES: usize = 64 << 10;

pub(super) struct TargetLink {
    socket: NetStream,
    replies: TargetReplies,
    /// The name of CLUSTER, which `rename-command` may have changed.
    command: Vec<u8>,
    /// The longest time without progress.
    timeout: Duration,
}

impl TargetLink {
    /// Opens the session. The target may learn of the migration later than this node, or still be deleting leftovers.
    pub async fn open(node: &Node, target: &HostPort, cluster: GroupId, number: u64) -> Result<Self, String> {
        let failed = |error| format!("cannot reach the target {target}: {error}");
        let (mut socket, timeout) = (sign_in_at_target(node, target).await.map_err(failed)?, timeout_of(node));
        send_libraries(node, &mut socket).await.map_err(failed)?;
        let words = ["CLUSTER", "SYNCSLOTS", "BEGIN", &cluster.0.to_string(), &number.to_string()];
        expect_ok(&request_until_ready(node, &mut socket, &words).await.map_err(failed)?)?;
        let command = new_name_of(node, "CLUSTER").unwrap_or(b"CLUSTER").to_vec();
        Ok(Self { socket, replies: TargetReplies::default(), command, timeout })
    }

    /// Sends commands. Replies are read meanwhile, because the target stops reading while they wait.
    pub async fn send(&mut self, mut unsent: &[u8]) -> Result<(), String> {
        while !unsent.is_empty() {
            self.advance(&mut unsent).await?;
        }
        Ok(())
    }

    /// Waits until the target's group has committed all that was sent. Returns the offset of its stream.
    pub async fn mark(&mut self, is_last: bool) -> Result<u64, String> {
        let (words, mut mark) = ([&self.command[..], b"SYNCSLOTS", b"MARK", b"LAST"], Vec::new());
        encode_command(&mut mark, words.into_iter().take(if is_last { 4 } else { 3 }));
        self.send(&mark).await?;
        loop {
            if let Some(offset) = self.replies.take_mark() {
                return Ok(offset);
            }
            self.advance(&mut &[][..]).await?;
        }
    }

    async fn advance(&mut self, unsent: &mut &[u8]) -> Result<(), String> {
        self.replies.input.reserve(READ_BYTES);
        let progress = advance(&mut self.socket, unsent, &mut self.replies.input, self.timeout).await;
        self.replies.read().map_err(|error| refused(&error))?;
        progress.map_err(|error| format!("the connection to the target broke: {error}"))
    }
}

/// Gives the target the function libraries that it lacks, so that calls for the slots go on working. It keeps its own versions.
async fn send_libraries(node: &Node, socket: &mut NetStream) -> Result<(), LinkError> {
    let is_shared =
        |name: &str| node.slots().routes().is_some_and(|it| it.assignment.map.libraries.contains_key(name.as_bytes()));
    let libraries: Vec<_> =
        node.scripting().libraries().all().map(|it| (it.name.to_string(), it.source.clone())).collect();
    for (name, source) in libraries.into_iter().filter(|(name, _)| !is_shared(name)) {
        let command = new_name_of(node, "FUNCTION").unwrap_or(b"FUNCTION");
        let payload = functions::dump([&*source].into_iter());
        let arguments = [&b"RESTORE"[..], &payload, b"APPEND"];
        let reply = PeerExchange::new(socket, &[], timeout_of(node)).ask(command, &arguments).await?;
        if reply != b"+OK" && !(reply.starts_with(b"-ERR Library ") && reply.ends_with(b" already exists")) {
            tracing::warn!("The target of a migration refuses the library {name}: '{}'", reply.escape_ascii());
        }
    }
    Ok(())
}

fn expect_ok(line: &[u8]) -> Result<(), String> {
    if line == b"+OK" { Ok(()) } else { Err(refused(&String::from_utf8_lossy(line.get(1..).unwrap_or_default()))) }
}

fn refused(error: &str) -> String {
    format!("the target answered: '{error}'")
}
