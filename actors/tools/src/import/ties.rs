//! Finds the rules of series that an import would end.

use super::ImportRules;
use super::checks::CheckedPrimary;
use super::contents::KeyFilter;
use anyhow::Result;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use simurgh_store::verdict::{Tie, Ties, Verdict};

pub async fn judge(
    ties: &Ties,
    rules: &ImportRules,
    primaries: &mut [CheckedPrimary],
    verdict: &mut Verdict,
) -> Result<()> {
    let filter = KeyFilter::new(&rules.patterns);
    for tie in ties.of_sources.iter().filter(|tie| !filter.matches(&tie.destination)) {
        tie.lose("--pattern leaves its destination out", verdict);
    }
    if primaries.iter().any(|primary| primary.info.is_in_cluster()) {
        ties.judge_for_cluster(verdict);
    }
    for primary in primaries {
        let slots = primary.slots.clone();
        for tie in ties.alive().filter(|tie| slots.contains(HashSlot::of_key(&tie.source))) {
            if !primary.info.is_simurgh() {
                tie.lose("the RESTORE of Redis drops rules", verdict);
            } else if !rules.replaces && primary.info.keys() > 0 && keeps_one_end(primary, tie).await? {
                tie.lose(
                    "the target keeps one of the two keys, unless an interrupted import has brought that",
                    verdict,
                );
            }
        }
    }
    Ok(())
}

/// Whether the target has just one of the keys. No reply shows whether that one names the other.
async fn keeps_one_end(primary: &mut CheckedPrimary, tie: &Tie) -> Result<bool> {
    let server = &mut primary.server;
    server.exchange(&["SELECT", &tie.database.to_string()]).await?;
    Ok(server.exchange(&[&b"EXISTS"[..], &tie.source, &tie.destination]).await? == Value::Integer(1))
}
