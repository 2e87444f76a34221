//! The real storage engines, for the server and its tools.
#![expect(clippy::disallowed_methods, reason = "the tools read a file of a folder that no node has open")]

use crate::tool::folder::{AofFolder, cannot};
use anyhow::Context as _;
use simurgh_engines::{EngineKind, Options};
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::cold::EngineMarker;
use simurgh_system::EngineOpener;
use std::path::Path;
use std::sync::Arc;

/// Opens engines below `folder`.
pub fn opener(folder: &Path) -> EngineOpener {
    let folder = folder.to_owned();
    Arc::new(move |kind, below, cache_bytes| {
        simurgh_engines::open(kind, &folder.join(below), &Options { cache_bytes, ..Options::default() })
    })
}

/// The engine that has the data of an append-only file, if one has.
pub fn engine_of(folder: &AofFolder, manifest: &Manifest) -> anyhow::Result<Option<EngineKind>> {
    let Some(path) = manifest.base().filter(|base| base.is_engine()).map(|base| folder.path.join(&base.name)) else {
        return Ok(None);
    };
    let bytes = std::fs::read(&path).with_context(|| cannot("read", &path))?;
    let marker = EngineMarker::parse(&bytes).with_context(|| format!("{} is damaged", path.display()))?;
    Ok(Some(marker.engine.parse()?))
}
