//! Moves a session to the node that must run a command: a group's primary, or the owner of a cluster's slot.

use super::{NODE_TIMEOUT, Session};
use crate::cli::handshake::group_view;
use crate::cli::transaction::Transaction;
use crate::cli::{is_command, request};
use crate::connection::Place;
use crate::redirect::{SlotRedirect, needs_primary};
use crate::remote::within;
use anyhow::{Result, ensure};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use std::time::Duration;

/// How long a command waits for an election.
const ELECTION_WAIT_MS: i64 = 10_000;
const ELECTION_POLL: Duration = Duration::from_millis(100);

/// What has become of a reply that may be a redirect.
pub enum Followed {
    /// The reply is the user's.
    No,
    /// The session has moved, and the command must be sent again. The text says where to.
    Yes(String),
    /// The named node does not answer. If the command is sent again, the reply may name its successor.
    Later,
}

impl Session {
    /// The time until which a command that begins now waits for an election.
    pub fn election_deadline_ns() -> u64 {
        time::monotonic_in(ELECTION_WAIT_MS)
    }

    /// Follows `reply`, if that sends the command `words` elsewhere.
    pub async fn follow(&mut self, words: &[Vec<u8>], reply: &Value, deadline_ns: u64) -> Result<Followed> {
        if !self.handshake.follows || !self.transaction.can_move() || !self.subscriptions.is_empty() {
            return Ok(Followed::No);
        }
        let Value::Error(error) = reply else { return Ok(Followed::No) };
        if needs_primary(error) {
            return self.move_to_primary().await;
        }
        // Outside a cluster only a script can say MOVED, and the password must not go where that says.
        let Some(redirect) = SlotRedirect::of(error, &self.host()).filter(|_| self.kind.is_cluster) else {
            return Ok(Followed::No);
        };
        let stays =
            if self.transaction.is_in_multi() { redirect.needs_asking } else { self.is_from_script(words).await? };
        if stays { Ok(Followed::No) } else { self.move_to_slot(redirect, deadline_ns).await }
    }

    /// Whether the command has run here, and a script has made up the redirect. The node then serves the script's keys.
    async fn is_from_script(&mut self, words: &[Vec<u8>]) -> Result<bool> {
        if !request::runs_script(words) {
            return Ok(false);
        }
        let keys = request::keys_of(words);
        if keys.is_empty() {
            return Ok(true);
        }
        let reply = self.connection().await?.ask(&[vec![&b"EXISTS"[..]], keys].concat()).await?;
        Ok(!matches!(reply, Value::Error(_)))
    }

    async fn move_to_slot(&mut self, redirect: SlotRedirect, deadline_ns: u64) -> Result<Followed> {
        let SlotRedirect { slot, address, needs_asking } = redirect;
        // Inside MULTI the redirect has spoilt the transaction, so the command cannot be sent to this node again.
        if self.transaction.is_in_multi() || time::monotonic_ns() >= deadline_ns {
            self.move_to(address).await?;
        } else if within(NODE_TIMEOUT, &Place::Host(address.clone()), self.move_to(address)).await.is_err() {
            time::sleep(ELECTION_POLL).await;
            return Ok(Followed::Later);
        }
        if needs_asking {
            self.connection().await?.ask(&["ASKING"]).await?;
        }
        Ok(Followed::Yes(format!("-> Redirected to slot [{slot}] located at {}", self.place)))
    }

    /// A group's replica accepts WATCH and MULTI, and would redirect only when it is too late to move.
    pub async fn prepare_for(&mut self, words: &[Vec<u8>]) -> Result<Followed> {
        let begins_transaction =
            self.transaction == Transaction::Absent && (is_command(words, "watch") || is_command(words, "multi"));
        if begins_transaction && self.kind.group.is_some() && self.is_idle() {
            return self.move_to_primary().await;
        }
        Ok(Followed::No)
    }

    /// If the node is in a group and not its primary, waits for a primary and moves there.
    pub async fn move_to_primary(&mut self) -> Result<Followed> {
        let deadline_ns = Self::election_deadline_ns();
        let mut is_first_look = true;
        while self.handshake.follows && time::monotonic_ns() < deadline_ns {
            // The session's own connection may be inside MULTI.
            let (mut connection, _) = self.open_any().await?;
            let Some(view) = group_view(&mut connection).await? else { break };
            self.note_group(Some(&view));
            if is_first_look && view.is_from_primary() && *connection.place() == self.place {
                break;
            }
            if let Some(primary) = view.primary_node() {
                let place = Place::Host(primary.address.clone());
                if within(NODE_TIMEOUT, &place, self.move_if_primary(&primary.address)).await.is_ok() {
                    return Ok(Followed::Yes(format!("-> Redirected to the primary at {place}")));
                }
            }
            is_first_look = false;
            time::sleep(ELECTION_POLL).await;
        }
        Ok(Followed::No)
    }

    /// Asks the node itself: after a quick restart it accepts connections, while the others still take it for the primary.
    async fn move_if_primary(&mut self, address: &HostPort) -> Result<()> {
        let (mut connection, _) = self.open(&Place::Host(address.clone())).await?;
        let view = group_view(&mut connection).await?;
        ensure!(view.is_some_and(|view| view.is_from_primary()), "{address} is not the primary");
        self.move_to(address.clone()).await
    }
}
