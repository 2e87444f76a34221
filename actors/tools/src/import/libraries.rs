//! Compares the function libraries of a file with those of each primary, and loads the missing ones.

use super::checks::CheckedPrimary;
use super::layout::TargetLayout;
use super::link::{connect_durably, is_passing, printable};
use crate::group::access::GroupAccess;
use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::{field, items_of};
use anyhow::{Result, anyhow, bail, ensure};
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::functions;
use simurgh_store::scripting::Scripting;
use simurgh_store::scripting::functions::{Collision, Libraries, LoadRules, LoadTimeLimit};
use std::collections::BTreeSet;

const WAY_OUT: &str = "--skip-functions leaves the libraries out";

struct FileLibrary {
    name: String,
    source: Vec<u8>,
    functions: Vec<String>,
    is_plugin: bool,
}

pub struct FileLibraries {
    libraries: Vec<FileLibrary>,
    replaces: bool,
}

impl FileLibraries {
    /// Runs each text as a server would, to learn the names of its functions.
    pub fn compile(sources: &[Vec<u8>], replaces: bool) -> Result<Self> {
        let (scripting, mut loaded) = (Scripting::new(0), Libraries::default());
        let rules = LoadRules { patience: LoadTimeLimit::Usual, may_declare: true };
        for source in sources {
            loaded.load(&scripting, source, Collision::Refuse, rules).map_err(|error| {
                let reason = printable(error.to_string().as_bytes());
                anyhow!("the function libraries of the file do not load together: {reason}. {WAY_OUT}")
            })?;
        }
        let libraries = loaded.all().map(|library| FileLibrary {
            name: library.name.to_string(),
            source: library.source.to_vec(),
            functions: library.functions.iter().map(|function| function.name.to_string()).collect(),
            is_plugin: library.is_plugin(),
        });
        Ok(Self { libraries: libraries.collect(), replaces })
    }

    /// Fails at a conflict. Returns how many libraries some primary lacks.
    pub async fn check(&self, primaries: &mut [CheckedPrimary]) -> Result<usize> {
        let mut names = BTreeSet::new();
        for primary in primaries.iter_mut().filter(|_| !self.libraries.is_empty()) {
            let listed = list(&mut primary.server).await?;
            let address = primary.server.url.address.clone();
            for library in self.lacking(&listed) {
                self.check_conflicts(library, &listed).map_err(|error| anyhow!("{address} {error}. {WAY_OUT}"))?;
                check_rights(library, primary).await.map_err(|error| anyhow!("{error:#}. {WAY_OUT}"))?;
                names.insert(&library.name);
            }
        }
        Ok(names.len())
    }

    /// The libraries that a reply to FUNCTION LIST does not have with the same text.
    fn lacking<'a>(&'a self, listed: &Value) -> Vec<&'a FileLibrary> {
        let has = |library: &FileLibrary| {
            let mut texts = items_of(listed).iter().map(|theirs| field(theirs, "library_code"));
            texts.any(|text| matches!(text, Value::Bulk(text) if *text == library.source))
        };
        self.libraries.iter().filter(|library| !has(library)).collect()
    }

    fn check_conflicts(&self, library: &FileLibrary, listed: &Value) -> Result<()> {
        for theirs in items_of(listed) {
            let name = text_of(field(theirs, "library_name"));
            if self.libraries.iter().any(|ours| ours.name == name) {
                let is_conflict = name == library.name && !self.replaces;
                ensure!(
                    !is_conflict,
                    "has another version of the library {name}. --replace overwrites it, and keys too"
                );
                continue;
            }
            for function in items_of(field(theirs, "functions")) {
                let function = text_of(field(function, "name"));
                let is_taken = library.functions.iter().any(|ours| ours.eq_ignore_ascii_case(&function));
                ensure!(
                    !is_taken,
                    "has the function {function} in the library {name}, and the file in {}",
                    library.name
                );
            }
        }
        Ok(())
    }

    /// Gives each primary what it lacks, and begins again after a failover.
    pub async fn load(&self, access: &GroupAccess, layout: &mut TargetLayout) -> Result<()> {
        if self.libraries.is_empty() {
            return Ok(());
        }
        let attempt = async || {
            let outcome = self.load_once(access, layout).await;
            if outcome.is_err() {
                let _ = layout.refresh(access).await;
            }
            outcome
        };
        let refusal = access.wait_for("the function libraries were not loaded", attempt).await?;
        refusal.map_or(Ok(()), |refusal| Err(anyhow!(refusal)))
    }

    /// An error may pass. The returned refusal does not.
    async fn load_once(&self, access: &GroupAccess, layout: &TargetLayout) -> Result<Option<String>> {
        let policy: &[u8] = if self.replaces { b"REPLACE" } else { b"APPEND" };
        for (address, _) in layout.chart.primaries() {
            let (mut server, _) = connect_durably(access, address).await?;
            let lacking = self.lacking(&list(&mut server).await?);
            if lacking.is_empty() {
                continue;
            }
            let payload = functions::dump(lacking.iter().map(|library| library.source.as_slice()));
            if let Value::Error(text) = server.exchange(&[b"FUNCTION", &b"RESTORE"[..], &payload, policy]).await? {
                let refusal = format!("{address} refused the function libraries: {}", printable(&text));
                ensure!(!is_passing(&text), refusal);
                return Ok(Some(refusal));
            }
        }
        Ok(None)
    }
}

async fn list(server: &mut RemoteServer) -> Result<Value> {
    server.ask(&["FUNCTION", "LIST", "WITHCODE"]).await.map_err(|error| anyhow!("{error:#}. {WAY_OUT}"))
}

async fn check_rights(library: &FileLibrary, primary: &mut CheckedPrimary) -> Result<()> {
    let (address, name) = (primary.server.url.address.clone(), &library.name);
    // A server looks at a payload only after all other checks, and this one is too short.
    if let Value::Error(text) = primary.server.exchange(&["FUNCTION", "RESTORE", ""]).await?
        && !text.starts_with(b"ERR")
    {
        bail!("{address} refused FUNCTION RESTORE: {}", printable(&text));
    }
    if library.is_plugin {
        ensure!(primary.is_simurgh(), "the library {name} is a plug-in, and {address} is no Simurgh server");
        let is_off = primary.server.setting("enable-module-command").await?.is_some_and(|value| value == "no");
        ensure!(!is_off, "the library {name} is a plug-in, so {address} needs enable-module-command");
    }
    Ok(())
}
