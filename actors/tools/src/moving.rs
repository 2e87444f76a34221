//! What the tools that move data share: the option that accepts a loss, and the settings under which they replay a log.

use crate::argument_kinds::{path, path_option, switch};
use crate::load::load_all;
use crate::remote::RemoteServer;
use crate::sources::Sources;
use anyhow::{Context as _, Result, anyhow, bail};
use clap::{Arg, ArgMatches};
use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues, Given};
use simurgh_store::verdict::{Accepted, DefaultsFamily, ModuleSettings, Verdict};

pub fn loss_argument() -> Arg {
    switch("accept-loss", "Go on although a write, key, rule, index or setting is dropped or changed, and list those")
}

pub fn config_argument() -> Arg {
    path_option(
        "source-config",
        "FILE",
        "The configuration of the Redis that wrote the data, for its modules' defaults",
    )
}

pub fn accepted(matches: &ArgMatches) -> Accepted {
    if matches.get_flag("accept-loss") { Accepted::All } else { Accepted::Nothing }
}

/// Returns a line for each loss, or fails unless all are accepted.
pub fn judge(verdict: &Verdict, accepted: Accepted) -> Result<Vec<String>> {
    verdict.check(accepted).map_err(|refusal| anyhow!("{refusal}. Mend that, or add --accept-loss"))?;
    Ok(verdict.losses().iter().map(|loss| format!("Accepted loss: {loss}.")).collect())
}

pub async fn settings_of(server: &mut RemoteServer) -> Result<ModuleSettings> {
    let hello = server.exchange(&["HELLO", "2"]).await?;
    let mut settings = ModuleSettings::from_replies(&hello, &server.exchange(&["CONFIG", "GET", "*"]).await?);
    if ModuleSettings::has_old_search(&hello) {
        settings.note_search_settings(&server.exchange(&["FT.CONFIG", "GET", "*"]).await?);
    }
    Ok(settings)
}

/// The settings in the file of `--source-config`.
pub fn source_settings(matches: &ArgMatches) -> Result<Option<ModuleSettings>> {
    let Some(file) = path(matches, "source-config") else { return Ok(None) };
    crate::folder::read_front(&file, 1)?;
    let (loaded, errors) = load_all(&Sources { file: Some(file), ..Sources::default() });
    // The file is from another machine, so its other lines need not work here.
    for error in errors {
        let line = String::from_utf8_lossy(&error.text).to_lowercase();
        let mut prefixes = DefaultsFamily::ALL.iter().map(|family| family.prefix).chain(["loadmodule", "include"]);
        if prefixes.any(|prefix| line.starts_with(prefix)) {
            bail!(error);
        }
    }
    Ok(Some(ModuleSettings::of(&loaded.settings)))
}

/// The settings of a replay with these defaults. It goes on after a loss, so that the tool can judge all of them.
pub fn replay_settings(modules: &ModuleSettings) -> Result<ConfigValues> {
    let mut settings = ConfigValues::default();
    settings.put(ConfigKey::AcceptLoss, Given::Whole(b"yes"), ConfigSource::Default).ok().context("it is a switch")?;
    for family in &DefaultsFamily::ALL {
        modules.apply(&mut settings, family.prefix).map_err(|name| anyhow!("Simurgh does not take that {name}"))?;
    }
    Ok(settings)
}
