//! Tells the operator of a server without a password who can use it.

use simurgh_protocol::config::{ConfigKey, ConfigValues, VARIABLE_PREFIX};
use simurgh_tools::load::LoadedConfig;
use std::net::IpAddr;

/// A health check inside a container passes in either case, so only the log shows what other containers will get.
pub fn announce(settings: &ConfigValues) {
    let config = settings.config();
    let has_port = config.port != 0 || settings.number::<u16>(ConfigKey::TlsPort) != 0;
    if !settings.users.is_open() || !has_port || config.names.bind.iter().all(|address| is_loopback(address)) {
        return;
    }
    if config.protected_mode {
        tracing::info!("protected mode refuses other machines and containers. To serve them, set requirepass");
    } else {
        tracing::warn!(
            "protected mode is off ({}) and there is no password: whoever can connect can read and change all data",
            settings.origin(ConfigKey::ProtectedMode)
        );
    }
}

fn is_loopback(address: &str) -> bool {
    let host = address.trim_start_matches('-');
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// Whoever sets a variable such as `SIMURGH_PASSWORD` believes that the server asks for a password.
pub fn refusal(loaded: &LoadedConfig) -> Option<String> {
    let names = loaded.without_meaning.iter().map(|unused| &unused.name);
    let mut variables = names.filter(|name| name.starts_with(VARIABLE_PREFIX));
    let name = variables.find(|name| ["PASS", "PWD", "AUTH"].iter().any(|part| name.contains(part)))?;
    let is_open = loaded.settings.users.is_open();
    is_open.then(|| format!("{name} names no directive, so the server would have no password. Set SIMURGH_REQUIREPASS"))
}
