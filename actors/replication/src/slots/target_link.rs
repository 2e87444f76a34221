//! The connection on which a migration's source is a client of the target's primary.

use crate::LinkError;
use crate::outgoing::{PeerExchange, new_name_of, request, sign_in, timeout_of};
use simurgh_cluster::group::GroupId;
use simurgh_cluster::migration::TargetReplies;
use simurgh_kernel::net::{AsyncWrite, NetStream};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::rdb::functions;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

const READ_BYTES: usize = 64 << 10;
/// The pause before a target that is not ready is asked again.
const RETRY: Duration = Duration::from_millis(10);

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
        let (mut socket, timeout) = (sign_in(node, target).await.map_err(failed)?, timeout_of(node));
        send_libraries(node, &mut socket).await.map_err(failed)?;
        let (cluster, number, began_ns) = (cluster.0.to_string(), number.to_string(), time::monotonic_ns());
        loop {
            let words = ["CLUSTER", "SYNCSLOTS", "BEGIN", &cluster, &number];
            let (line, _) = request(node, &mut socket, &words).await.map_err(failed)?;
            if line == b"+OK" {
                break;
            }
            if !line.starts_with(b"-TRYAGAIN") || Duration::from_nanos(time::monotonic_ns() - began_ns) > timeout {
                return Err(refused(&String::from_utf8_lossy(line.get(1..).unwrap_or_default())));
            }
            time::sleep(RETRY).await;
        }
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
        let progress = time::timeout(self.timeout, poll_fn(|cx| self.poll_progress(cx, unsent))).await;
        let progress = progress.map_err(|_| "the target made no progress for repl-timeout seconds")?;
        self.replies.read().map_err(|error| refused(&error))?;
        progress.map_err(|error| format!("the connection to the target broke: {error}"))
    }

    fn poll_progress(&mut self, cx: &mut Context<'_>, unsent: &mut &[u8]) -> Poll<io::Result<()>> {
        self.replies.input.reserve(READ_BYTES);
        let count = match self.socket.poll_read_into(cx, &mut self.replies.input)? {
            Poll::Ready(count) => count,
            Poll::Pending if unsent.is_empty() => {
                ready!(Pin::new(&mut self.socket).poll_flush(cx))?;
                return Poll::Pending;
            }
            Poll::Pending => {
                let count = ready!(self.socket.poll_write_some(cx, unsent))?;
                *unsent = &unsent[count..];
                count
            }
        };
        Poll::Ready(if count == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) })
    }
}

/// Gives the target the function libraries that it lacks, so that calls for the slots go on working. It keeps its own versions.
async fn send_libraries(node: &Node, socket: &mut NetStream) -> Result<(), LinkError> {
    let is_shared =
        |name: &str| node.slots.routes().is_some_and(|it| it.assignment.map.libraries.contains_key(name.as_bytes()));
    let libraries: Vec<_> =
        node.scripting.libraries().all().map(|it| (it.name.to_string(), it.source.clone())).collect();
    for (name, source) in libraries.into_iter().filter(|(name, _)| !is_shared(name)) {
        let (command, payload) =
            (new_name_of(node, "FUNCTION").unwrap_or(b"FUNCTION"), functions::dump([&*source].into_iter()));
        let mut request = Vec::new();
        encode_command(&mut request, [command, b"RESTORE", &payload, b"APPEND"].into_iter());
        let reply = PeerExchange::new(socket, &request, timeout_of(node)).line().await?;
        if reply != b"+OK" && !(reply.starts_with(b"-ERR Library ") && reply.ends_with(b" already exists")) {
            tracing::warn!("The target of a migration refuses the library {name}: {}", reply.escape_ascii());
        }
    }
    Ok(())
}

fn refused(error: &str) -> String {
    format!("the target answered: {error}")
}
