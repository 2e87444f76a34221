//! Lets a group's members in when clients have used up `maxclients`.
//!
//! While a primary misses a member, a few further connections are accepted. Each must present a ticket at once.

use simurgh_cluster::group::NodeHealth;
use simurgh_kernel::net::{NetStream, ReadExt, WriteExt};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::access::member::MemberLogin;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::acl::MEMBER_LOGIN;
use std::time::Duration;

/// As many as a group has other nodes.
const SEATS: usize = 15;
const PATIENCE: Duration = Duration::from_millis(250);
const REQUEST_BYTES_MAX: usize = 160;

/// How many connections beyond `maxclients` may try.
pub(super) fn count(node: &Node) -> usize {
    let view = node.group().view().filter(|_| node.store().log().progress().led.is_some());
    let misses_member = view.is_some_and(|view| view.nodes.iter().any(|node| node.health == NodeHealth::Syncing));
    if misses_member { SEATS } else { 0 }
}

/// Reads and answers the first request if it is a member's login. `None` if it is not.
pub(super) async fn admit(node: &Node, client: &ClientShared, stream: &mut NetStream) -> Option<()> {
    let password = time::timeout(PATIENCE, read_ticket(stream)).await.ok()??;
    let login = MemberLogin::verify(node.group(), &node.configuration().current().settings, &password);
    client.member.set(login.filter(|login| login.is_vetted(node.group()))?).ok()?;
    stream.write_all(b"+OK\r\n").await.ok()?;
    stream.flush().await.ok()
}

async fn read_ticket(stream: &mut NetStream) -> Option<Vec<u8>> {
    let mut request = [0; REQUEST_BYTES_MAX];
    let mut length = 0;
    loop {
        length += stream.read(&mut request[length..]).await.ok().filter(|count| *count > 0)?;
        let lines: Vec<&[u8]> = request[..length].split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii_end).collect();
        match lines[..] {
            [b"*3", _, b"AUTH", _, MEMBER_LOGIN, _, ticket, b""] => return Some(ticket.to_vec()),
            [_] | [b"*3", ..] if lines.len() < 8 && length < REQUEST_BYTES_MAX => {}
            _ => return None,
        }
    }
}
