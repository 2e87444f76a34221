//! Asks a running server about its indexes, gives it definitions, and waits for its builds.

use super::definitions::{ADD_ALIAS, IndexPlan, Words, drop_command};
use crate::remote::{RemoteInfo, RemoteServer};
use crate::reply_fields::items_of;
use crate::waiting::time_since;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(100);
/// Steady writes keep about half as many vectors out of their graphs.
const PENDING_VECTORS_MAX: u64 = 20_000;

/// A server has answered a definition with an error.
#[derive(Debug, thiserror::Error)]
#[error("{subject}: {}", String::from_utf8_lossy(reply).replace(char::is_control, "?"))]
pub struct IndexRefusal {
    subject: String,
    pub reply: Vec<u8>,
}

/// Empty on a server without search.
pub async fn search_info(server: &mut RemoteServer) -> Result<RemoteInfo> {
    server.report(&["INFO", "search"]).await
}

/// `None` if the server has indexes and refuses to list them.
pub async fn index_names(server: &mut RemoteServer) -> Result<Option<BTreeSet<Vec<u8>>>> {
    // A needless FT._LIST would count as a command that the server's clients use.
    if search_info(server).await?.number("search_number_of_indexes") == 0 {
        return Ok(Some(BTreeSet::new()));
    }
    let listed = server.exchange(&["FT._LIST"]).await?;
    let bytes_of =
        |name: &Value| if let Value::Bulk(name) | Value::Simple(name) = name { name.clone() } else { Vec::new() };
    Ok((!matches!(listed, Value::Error(_))).then(|| items_of(&listed).iter().map(bytes_of).collect()))
}

/// No command lists the aliases, but each stands for its index in FT.INFO.
pub async fn is_index_or_alias(server: &mut RemoteServer, name: &[u8]) -> Result<bool> {
    let Value::Error(reply) = server.exchange(&[b"FT.INFO", name]).await? else { return Ok(true) };
    // Versions of Redis differ in the text.
    let text = String::from_utf8_lossy(&reply).to_lowercase();
    let is_unknown = ["unknown index", "no such index", "index not found"].iter().any(|words| text.contains(words));
    ensure!(is_unknown, "{} refused FT.INFO {}: {}", server.url.address, name.escape_ascii(), reply.escape_ascii());
    Ok(false)
}

/// Fails if the server has no search, or the user may not create an index. Changes nothing, because the definition is malformed.
pub async fn check_right(server: &mut RemoteServer) -> Result<()> {
    if let Value::Error(text) = server.exchange(&["FT._CREATEIFNX", "", "ON", "NOTHING", "SCHEMA"]).await? {
        let address = &server.url.address;
        ensure!(!text.starts_with(b"ERR unknown command"), "{address} has no search indexes");
        ensure!(!text.starts_with(b"NOPERM"), "{address} refused an index: {}", text.escape_ascii());
    }
    Ok(())
}

/// The indexes of which a server may have got only the first commands, so that they lack fields or synonyms.
#[derive(Default)]
pub struct UnfinishedIndexes(RefCell<BTreeSet<Vec<u8>>>);

impl UnfinishedIndexes {
    pub fn names(&self) -> Vec<String> {
        self.0.borrow().iter().map(|name| name.escape_ascii().to_string()).collect()
    }

    /// Drops them, but none of their keys.
    pub async fn remove_from(&self, server: &mut RemoteServer) -> Result<()> {
        // A drop would follow an alias, so the name must be that of an index.
        let existing = index_names(server).await?.context("FT._LIST is refused")?;
        let drops: Vec<Words> = self.0.borrow().intersection(&existing).map(|name| drop_command(name)).collect();
        send_commands(server, &drops).await.map(drop)
    }
}

impl IndexPlan {
    /// Returns a sentence for each alias that the server uses otherwise. Any other error reply is an [`IndexRefusal`].
    pub async fn send(&self, server: &mut RemoteServer, unfinished: &UnfinishedIndexes) -> Result<Vec<String>> {
        send_commands(server, &self.removals).await?;
        for (name, commands) in &self.creations {
            if commands.len() > 1 {
                unfinished.0.borrow_mut().insert(name.clone());
            }
            send_commands(server, commands).await?;
            unfinished.0.borrow_mut().remove(name);
        }
        send_commands(server, &self.additions).await
    }
}

async fn send_commands(server: &mut RemoteServer, commands: &[Words]) -> Result<Vec<String>> {
    let mut notes = Vec::new();
    for words in commands {
        let Value::Error(reply) = server.exchange(words).await? else { continue };
        let (command, name) = (words[0].escape_ascii(), words[1].escape_ascii());
        if words[0] != ADD_ALIAS || !reply.ends_with(b"already exists") {
            bail!(IndexRefusal { subject: format!("{} refused {command} {name}", server.url.address), reply });
        }
        notes.push(format!("The target has the alias {name} for another index, and keeps it."));
    }
    Ok(notes)
}

/// The work that keeps a node from answering queries at full speed. Less is better, and the fields count in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Unbuilt {
    indexes: u64,
    millionths: u64,
    vectors: u64,
}

impl Unbuilt {
    fn of(info: &RemoteInfo) -> Option<Self> {
        let progress: f64 = info.text("search_build_progress").parse().unwrap_or(1.0);
        let (indexes, vectors) = (info.number("search_building_indexes"), info.number("search_pending_vectors"));
        let millionths = ((1.0 - progress) * 1e6) as u64;
        (indexes > 0 || vectors > PENDING_VECTORS_MAX).then_some(Self { indexes, millionths, vectors })
    }

    fn text(self) -> String {
        match self.indexes {
            0 => format!("{} vectors are not linked", self.vectors),
            _ => format!("a build is at {}%", 1_000_000_u64.saturating_sub(self.millionths) / 10_000),
        }
    }
}

/// Waits for as long as the builds advance. `ask` gives INFO search, and `tell` hears of each advance.
pub async fn until_built(
    patience: Duration,
    mut ask: impl AsyncFnMut() -> Result<RemoteInfo>,
    mut tell: impl FnMut(&str),
) -> Result<()> {
    let (mut least, mut advanced_ns) = (None, time::monotonic_ns());
    loop {
        let state = match ask().await.map(|info| Unbuilt::of(&info)) {
            Ok(None) => return Ok(()),
            Ok(Some(left)) => {
                if least.is_none_or(|least| left < least) {
                    (least, advanced_ns) = (Some(left), time::monotonic_ns());
                    tell(&left.text());
                }
                left.text()
            }
            Err(error) => format!("{error:#}"),
        };
        let stalled = time_since(advanced_ns);
        ensure!(stalled < patience, "its search indexes have made no progress for {patience:?}: {state}");
        time::sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_kernel::core;

    /// Each state is the building indexes, their progress and the pending vectors. The last one stays.
    fn wait(states: &[(u64, f64, u64)]) -> (Result<()>, Vec<String>) {
        let (mut states, mut told) = (states.iter().chain(states.last().into_iter().cycle()), Vec::new());
        let ask = async || {
            let (building, progress, vectors) = states.next().unwrap();
            let build = format!("search_building_indexes:{building}\r\nsearch_build_progress:{progress}");
            Ok(RemoteInfo(format!("{build}\r\nsearch_pending_vectors:{vectors}\r\n")))
        };
        let outcome = core::run(until_built(POLL * 3 / 2, ask, |state| told.push(state.to_owned()))).unwrap();
        (outcome, told)
    }

    #[test]
    fn a_build_may_take_longer_than_the_patience_while_it_advances() {
        let (outcome, told) = wait(&[(1, 0.25, 0), (1, 0.5, 40_000), (0, 1.0, 90_000), (0, 1.0, 10_000)]);
        assert!(outcome.is_ok());
        assert_eq!(told, ["a build is at 25%", "a build is at 50%", "90000 vectors are not linked"]);
        assert!(wait(&[(1, 0.5, 0)]).0.unwrap_err().to_string().contains("no progress"));
    }
}
