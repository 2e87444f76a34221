//! Compares the function libraries of a file with those of each primary, and loads the missing ones.

use super::checks::CheckedPrimary;
use super::layout::TargetLayout;
use super::link::{connect_durably, is_passing, printable};
use super::{ImportRules, Purpose};
use crate::cluster::chart::Chart;
use crate::group::access::GroupAccess;
use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::{field, items_of};
use anyhow::{Result, anyhow, bail, ensure};
use simurgh_protocol::resp::decode::Value;
use simurgh_script_registry::Scripting;
use simurgh_script_registry::functions::{Collision, Libraries, LibraryError, LoadRules, LoadTimeLimit};
use simurgh_storage::rdb::functions;
use simurgh_store::verdict::{LossKind, Verdict};
use std::collections::BTreeSet;

const WAY_OUT: &str = "`simurgh import --skip-functions` leaves the libraries out";

struct FileLibrary {
    name: String,
    source: Vec<u8>,
    functions: Vec<String>,
    is_plugin: bool,
}

pub struct FileLibraries {
    libraries: Vec<FileLibrary>,
    replaces: bool,
    purpose: Purpose,
}

impl FileLibraries {
    /// Runs each text as a server would, to learn the names of its functions.
    pub fn compile(sources: &[Vec<u8>], rules: &ImportRules, verdict: &mut Verdict) -> Result<Self> {
        let (scripting, mut loaded) = (Scripting::new(0), Libraries::default());
        let loading = LoadRules { patience: LoadTimeLimit::Usual, may_declare: true };
        for source in sources {
            let Err(error) = loaded.load(&scripting, source, Collision::Refuse, loading) else { continue };
            let reason = printable(error.to_string().as_bytes());
            match error {
                LibraryError::Exists(name) if rules.purpose != Purpose::Import => {
                    verdict.add(
                        LossKind::Data,
                        &format!("the groups had different versions of the library {name}. All get that of the first"),
                    );
                }
                LibraryError::FunctionExists(_) if rules.purpose != Purpose::Import => {
                    verdict.add(
                        LossKind::Data,
                        &format!("the library {} is left out: {reason}", name_of(source).escape_ascii()),
                    );
                }
                _ => bail!("the function libraries of the file do not load together: {reason}. {WAY_OUT}"),
            }
        }
        let libraries = loaded.all().map(|library| FileLibrary {
            name: library.name.to_string(),
            source: library.source.to_vec(),
            functions: library.functions.iter().map(|function| function.name.to_string()).collect(),
            is_plugin: library.is_plugin(),
        });
        let replaces = rules.replaces || rules.purpose == Purpose::Restore;
        Ok(Self { libraries: libraries.collect(), replaces, purpose: rules.purpose.clone() })
    }

    /// An import fails at a conflict. Returns how many libraries some primary lacks.
    pub async fn check(&self, primaries: &mut [CheckedPrimary], verdict: &mut Verdict) -> Result<usize> {
        let mut names = BTreeSet::new();
        for primary in primaries.iter_mut().filter(|_| !self.libraries.is_empty()) {
            let listed = list(&mut primary.server).await?;
            let address = primary.server.url.address.clone();
            for library in self.lacking(&listed) {
                if let Err(error) = self.check_conflicts(library, &listed) {
                    match self.purpose {
                        Purpose::Import => bail!("{address} {error}. {WAY_OUT}"),
                        Purpose::Restore => verdict.add(
                            LossKind::Data,
                            &format!("the library {} is left out: {address} {error}", library.name),
                        ),
                        // A group that is in use keeps its own versions.
                        Purpose::Refill(_) => {}
                    }
                    continue;
                }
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
            if self.replaces && self.libraries.iter().any(|ours| ours.name == name) {
                continue;
            }
            ensure!(
                name != library.name,
                "has another version of the library {name}. --replace overwrites it, and keys too"
            );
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
        let attempt = async |chart: &Chart| self.load_once(access, chart).await;
        let refusal = layout.repeat(access, "the function libraries were not loaded", attempt).await?;
        refusal.map_or(Ok(()), |refusal| Err(anyhow!(refusal)))
    }

    /// An error may pass. The returned refusal does not.
    async fn load_once(&self, access: &GroupAccess, chart: &Chart) -> Result<Option<String>> {
        let policy: &[u8] = if self.replaces { b"REPLACE" } else { b"APPEND" };
        for (address, _) in chart.primaries().filter(|(_, slots)| self.purpose.concerns(slots)) {
            let (mut server, _) = connect_durably(access, address).await?;
            let listed = list(&mut server).await?;
            let mut lacking = self.lacking(&listed);
            lacking.retain(|library| self.purpose == Purpose::Import || self.check_conflicts(library, &listed).is_ok());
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

fn name_of(library: &[u8]) -> &[u8] {
    let header = library.split(|&byte| byte == b'\n').next().unwrap_or_default();
    header.split(u8::is_ascii_whitespace).find_map(|word| word.strip_prefix(b"name=")).unwrap_or(header)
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
        ensure!(primary.info.is_simurgh(), "the library {name} is a plug-in, and {address} is no Simurgh server");
        let is_off = primary.server.setting("enable-module-command").await?.is_some_and(|value| value == "no");
        ensure!(!is_off, "the library {name} is a plug-in, so {address} needs enable-module-command");
    }
    Ok(())
}
