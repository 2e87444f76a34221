//! `--scan`: lists the keys of a node, or of all groups of a cluster.

use super::format::Format;
use super::handshake::expect_success;
use super::runner::Runner;
use super::session::{Followed, Session};
use super::{CliOrder, Words};
use crate::remote::text_of;
use crate::reply_fields::items_of;
use anyhow::{Context as _, Result, bail};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::quoted::quote;
use simurgh_protocol::resp::decode::Value;

const COUNT_DEFAULT: u32 = 1000;
/// The cursor with which a SCAN begins and ends.
const START: &str = "0";

pub async fn scan(order: &CliOrder, runner: &mut Runner<'_>) -> Result<()> {
    let mut walk = KeyWalk::begin(order, &mut runner.session).await?;
    while let Some(keys) = walk.next(&mut runner.session).await? {
        runner.printer.screen.print(lines_of(&keys, runner.printer.format))?;
    }
    Ok(())
}

/// A SCAN from its start to its end, on one node after the other.
pub struct KeyWalk<'a> {
    order: &'a CliOrder,
    /// The nodes that are still to come.
    nodes: std::vec::IntoIter<HostPort>,
    /// `None` once a node is done.
    cursor: Option<String>,
}

impl<'a> KeyWalk<'a> {
    pub async fn begin(order: &'a CliOrder, session: &mut Session) -> Result<Self> {
        session.connection().await?;
        if order.has_cluster_option && session.kind.is_cluster {
            return Ok(Self { order, nodes: primaries(session).await?.into_iter(), cursor: None });
        }
        Ok(Self { order, nodes: Vec::new().into_iter(), cursor: Some(START.into()) })
    }

    /// Before the first step: how many keys the nodes have, as far as they tell.
    pub async fn count_keys(&self, session: &mut Session) -> Result<u64> {
        let mut count = if self.cursor.is_some() { key_count(session).await? } else { 0 };
        for node in self.nodes.clone() {
            session.move_to(node).await?;
            count = count.saturating_add(key_count(session).await?);
        }
        Ok(count)
    }

    /// The keys of one request. The session is then at the node that has them.
    pub async fn next(&mut self, session: &mut Session) -> Result<Option<Words>> {
        if self.cursor.is_none() {
            let Some(node) = self.nodes.next() else { return Ok(None) };
            session.move_to(node).await?;
        }
        let cursor = self.cursor.as_deref().unwrap_or(START);
        if cursor != START && !self.order.interval.is_zero() {
            time::sleep(self.order.interval).await;
        }
        let count = self.order.count.unwrap_or(COUNT_DEFAULT).to_string();
        let mut words: Vec<&[u8]> = vec![b"SCAN", cursor.as_bytes(), b"COUNT", count.as_bytes()];
        words.extend(self.order.pattern.iter().flat_map(|pattern| [b"MATCH", pattern.as_slice()]));
        // A cursor means nothing on another node, so only the first request follows a redirect.
        let reply = ask(session, &words, cursor == START).await?;
        expect_success(&reply, "SCAN", session.place())?;
        let [next, keys] = items_of(&reply) else { bail!("the reply to SCAN is malformed") };
        self.cursor = Some(text_of(next)).filter(|next| next != START);
        let name = |key: &Value| if let Value::Bulk(name) = key { Some(name.clone()) } else { None };
        Ok(Some(items_of(keys).iter().filter_map(name).collect()))
    }
}

async fn ask(session: &mut Session, words: &[&[u8]], may_move: bool) -> Result<Value> {
    let reply = session.connection().await?.ask(words).await?;
    if may_move && matches!(session.follow(&[], &reply, 0).await?, Followed::Yes(_)) {
        return session.connection().await?.ask(words).await;
    }
    Ok(reply)
}

async fn key_count(session: &mut Session) -> Result<u64> {
    Ok(if let Value::Integer(count) = ask(session, &[b"DBSIZE"], true).await? { count.unsigned_abs() } else { 0 })
}

async fn primaries(session: &mut Session) -> Result<Vec<HostPort>> {
    let ranges = session.connection().await?.ask(&["CLUSTER", "SLOTS"]).await?;
    expect_success(&ranges, "CLUSTER SLOTS", session.place())?;
    let mut primaries = Vec::new();
    for range in items_of(&ranges) {
        let [host, Value::Integer(port), ..] = items_of(range).get(2).map(items_of).unwrap_or_default() else {
            bail!("the reply to CLUSTER SLOTS is malformed");
        };
        let host = Some(text_of(host)).filter(|host| !host.is_empty()).unwrap_or_else(|| session.host());
        let primary = HostPort { host, port: u16::try_from(*port).context("CLUSTER SLOTS names no valid port")? };
        if !primaries.contains(&primary) {
            primaries.push(primary);
        }
    }
    Ok(primaries)
}

fn lines_of(keys: &[Vec<u8>], format: Format) -> Vec<u8> {
    let mut lines = Vec::new();
    for key in keys {
        lines.extend(if format == Format::Readable { quote(key) } else { key.clone() });
        lines.push(b'\n');
    }
    lines
}
