//! The real storage engines, for the server and its tools.

use simurgh_store::persistence::engine::EngineOpener;
use std::path::Path;
use std::sync::Arc;

/// Opens engines below `folder`.
pub fn opener(folder: &Path) -> EngineOpener {
    let folder = folder.to_owned();
    Arc::new(move |kind, below, options| simurgh_engines::open(kind, &folder.join(below), options))
}
