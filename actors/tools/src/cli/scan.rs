//! `--scan`: lists the keys of a node, or of all groups of a cluster.

use super::CliOrder;
use super::format::Format;
use super::handshake::expect_success;
use super::runner::Runner;
use super::session::{Followed, Session};
use crate::remote::text_of;
use crate::reply_fields::items_of;
use anyhow::{Context as _, Result, bail};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::quoted::quote;
use simurgh_protocol::resp::decode::Value;

const COUNT_DEFAULT: u32 = 1000;

pub async fn scan(order: &CliOrder, runner: &mut Runner<'_>) -> Result<()> {
    runner.session.connection().await?;
    if !(order.has_cluster_option && runner.session.kind.is_cluster) {
        return scan_node(order, runner).await;
    }
    for primary in primaries(&mut runner.session).await? {
        runner.session.move_to(primary).await?;
        scan_node(order, runner).await?;
    }
    Ok(())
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

async fn scan_node(order: &CliOrder, runner: &mut Runner<'_>) -> Result<()> {
    let count = order.count.unwrap_or(COUNT_DEFAULT).to_string();
    let mut cursor = String::from("0");
    let mut may_move = true;
    loop {
        let mut words: Vec<&[u8]> = vec![b"SCAN", cursor.as_bytes(), b"COUNT", count.as_bytes()];
        words.extend(order.pattern.iter().flat_map(|pattern| [b"MATCH", pattern.as_slice()]));
        let reply = runner.session.connection().await?.ask(&words).await?;
        // A cursor means nothing on another node, so only the first request follows a redirect.
        if std::mem::take(&mut may_move) && matches!(runner.session.follow(&[], &reply, 0).await?, Followed::Yes(_)) {
            continue;
        }
        expect_success(&reply, "SCAN", runner.session.place())?;
        let [next, keys] = items_of(&reply) else { bail!("the reply to SCAN is malformed") };
        runner.printer.screen.print(lines_of(items_of(keys), runner.printer.format))?;
        cursor = text_of(next);
        if cursor == "0" {
            return Ok(());
        }
        if !order.interval.is_zero() {
            time::sleep(order.interval).await;
        }
    }
}

fn lines_of(keys: &[Value], format: Format) -> Vec<u8> {
    let mut lines = Vec::new();
    for key in keys {
        let Value::Bulk(key) = key else { continue };
        lines.extend(if format == Format::Readable { quote(key) } else { key.clone() });
        lines.push(b'\n');
    }
    lines
}
