//! Offers the judge of lost writes (`simurgh_judges::writes`) to scripts. `tests/pykit/history.py` is its client.
//!
//! Each line of the input is one record in the history of a key. Keys, writes and reads are numbered from 0.
//!
//! ```text
//! KEY begin list|set|register
//! KEY send VALUE
//! KEY acknowledge WRITE [POSITION]
//! KEY refuse WRITE
//! KEY doubt WRITE
//! KEY ask
//! KEY show READ FIRST VALUE...
//! ```
//!
//! Only `show` is answered: with a line `FAULT WRITE TEXT` for each finding, and then an empty line. WRITE may be `-`.

use anyhow::{Context, Result, bail};
use simurgh_judges::writes::{KeyRule, WriteFinding, WriteHistory};
use std::collections::BTreeMap;
use std::io::{BufWriter, Write};

fn main() -> Result<()> {
    let mut histories = BTreeMap::new();
    let mut out = BufWriter::new(std::io::stdout().lock());
    for line in std::io::stdin().lines() {
        let line = line?;
        let words: Vec<&str> = line.split_whitespace().collect();
        let Some(findings) = record(&mut histories, &words).with_context(|| format!("in `{line:.200}`"))? else {
            continue;
        };
        for finding in findings {
            let write = finding.write.map_or_else(|| "-".to_owned(), |write| write.to_string());
            writeln!(out, "{:?} {write} {finding}", finding.fault)?;
        }
        writeln!(out)?;
        out.flush()?;
    }
    Ok(())
}

/// Returns findings only for the reply to a read.
fn record(histories: &mut BTreeMap<u64, WriteHistory>, words: &[&str]) -> Result<Option<Vec<WriteFinding>>> {
    let (key, words) = words.split_first().context("the line is empty")?;
    let key = key.parse()?;
    if let ["begin", rule] = words {
        histories.insert(key, WriteHistory::new(rule_named(rule)?));
        return Ok(None);
    }
    let history = histories.get_mut(&key).context("the key has not begun")?;
    match words {
        ["send", value] => _ = history.send(value),
        ["acknowledge", write] => history.acknowledge(write.parse()?, None),
        ["acknowledge", write, position] => history.acknowledge(write.parse()?, Some(position.parse()?)),
        ["refuse", write] => history.refuse(write.parse()?),
        ["doubt", write] => history.doubt(write.parse()?),
        ["ask"] => _ = history.ask(),
        ["show", read, first, values @ ..] => return Ok(Some(history.show(read.parse()?, first.parse()?, values))),
        _ => bail!("no such record"),
    }
    Ok(None)
}

fn rule_named(name: &str) -> Result<KeyRule> {
    match name {
        "list" => Ok(KeyRule::List),
        "set" => Ok(KeyRule::Set),
        "register" => Ok(KeyRule::Register),
        _ => bail!("no such rule"),
    }
}
