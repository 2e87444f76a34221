//! What a server says about itself, as far as it decides how the server behaves after a switch.

use super::users::UserRules;
use crate::indexes::index_names;
use crate::moving::settings_of;
use crate::remote::{RemoteInfo, RemoteServer, fields_of, text_of};
use crate::url::ServerUrl;
use anyhow::Result;
use simurgh_protocol::resp::decode::Value;
use simurgh_store::verdict::ModuleSettings;
use std::collections::{BTreeMap, BTreeSet};

/// Replicas, Sentinel and operators send these. Applications do not miss them.
const NOT_FOR_APPLICATIONS: [&str; 9] =
    ["psync", "sync", "replconf", "debug", "config", "ft.config", "acl", "module", "commandlog"];
/// With these, the nodes of a Redis cluster talk to each other about search.
const INTERNAL_PREFIXES: [&str; 2] = ["_ft.", "search."];

/// A part is `None` if the server refuses to tell it.
pub struct ServerProfile {
    pub url: ServerUrl,
    pub info: RemoteInfo,
    pub settings: Option<BTreeMap<String, String>>,
    pub modules: ModuleSettings,
    pub users: Option<BTreeMap<String, UserRules>>,
    /// The code of each library of functions.
    pub libraries: Option<BTreeMap<String, String>>,
    /// The names of the search indexes.
    pub indexes: Option<BTreeSet<Vec<u8>>>,
    /// The commands that have run since the start or CONFIG RESETSTAT.
    pub used_commands: BTreeSet<String>,
}

impl ServerProfile {
    pub async fn read(server: &mut RemoteServer) -> Result<Self> {
        let info = server.info().await?;
        let settings = Some(fields_of(&server.exchange(&["CONFIG", "GET", "*"]).await?));
        let users = match server.exchange(&["ACL", "LIST"]).await? {
            Value::Array(lines) => Some(lines.iter().filter_map(|line| UserRules::parse(&text_of(line))).collect()),
            _ => None,
        };
        let libraries =
            server.libraries().await?.or_else(|| (info.number("number_of_libraries") == 0).then(BTreeMap::new));
        let mut used_commands = server.report(&["INFO", "commandstats"]).await?.used_commands();
        used_commands.retain(|name| !NOT_FOR_APPLICATIONS.contains(&name.as_str()));
        used_commands.retain(|name| !INTERNAL_PREFIXES.iter().any(|prefix| name.starts_with(prefix)));
        let modules = settings_of(server).await?;
        let indexes = index_names(server).await?;
        let settings = settings.filter(|settings| !settings.is_empty());
        Ok(Self { url: server.url.clone(), info, settings, modules, users, libraries, indexes, used_commands })
    }

    pub fn setting(&self, name: &str) -> Option<&str> {
        self.settings.as_ref()?.get(name).map(String::as_str)
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.setting(name)?.parse().ok()
    }

    /// Whether the data outlives a restart, at least in part.
    pub fn persists(&self) -> Option<bool> {
        Some(self.setting("appendonly")? == "yes" || !self.setting("save")?.is_empty())
    }
}
