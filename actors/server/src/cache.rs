//! Decides whether `save ""` also turns the append-only file off.
//!
//! For Redis that line means "no disk", because its default is `appendonly no`. Ours is `yes`, and a server that keeps
//! its writes must go on keeping them.

use crate::data_folder;
use simurgh_kernel::probe;
use simurgh_protocol::config::{ConfigKey, ConfigSource, ConfigValues, Given};
use simurgh_tools::sources::Sources;

/// Sets `appendonly no` if the server is meant as a cache, and then returns the warning that says so.
pub fn imply(settings: &mut ConfigValues, sources: &Sources) -> Option<String> {
    let config = settings.config();
    let needs_disk = *settings.origin(ConfigKey::AppendOnly) != ConfigSource::Default
        || !config.save_points.is_empty()
        || config.storage_engine.is_some()
        || settings.on(ConfigKey::ClusterEnabled)
        || !settings.words(ConfigKey::GroupPeers).is_empty();
    if needs_disk {
        return None;
    }
    let folder = data_folder::find(settings).ok().filter(|folder| data_folder::log_in(folder, &config).is_none())?;
    // A folder with the wrong owner is a mistake, and says nothing about what the operator wants.
    let cause = if sources.is_called_as_redis {
        "the server is called by Redis's name"
    } else {
        probe::is_read_only(&folder).then_some("the disk is read-only")?
    };
    let origin = settings.origin(ConfigKey::Save).clone();
    settings.put(ConfigKey::AppendOnly, Given::Whole(b"no"), origin).expect("a switch takes no");
    Some(format!(
        "this server is a cache and keeps no writes, because save is empty and {cause}. Set appendonly to choose"
    ))
}
