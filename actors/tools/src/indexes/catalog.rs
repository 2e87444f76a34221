//! Gathers the definitions, aliases, synonyms and dictionaries of a snapshot, and follows a change stream from there.

use super::definitions::Definitions;
use simurgh_protocol::Args;
use simurgh_search::{Catalog, DICTIONARIES_AUX, INDEXES_AUX, Loaded};
use simurgh_storage::rdb::CATALOG_FIELD;
use simurgh_storage::rdb::read::RdbItem;
use simurgh_store::indexes::{decode_catalog, load_module_data};
use simurgh_store::verdict::{LossKind, Verdict};

/// What the names of the commands that change a catalog begin with, after `FT.` or `FT._`.
const CHANGES: [&str; 9] =
    ["CREATE", "ALTER", "DROPINDEX", "DROPIFX", "ALIAS", "SYNUPDATE", "DICTADD", "DICTDEL", "SETCATALOG"];

#[derive(Default)]
pub struct SourceCatalog {
    catalog: Catalog,
    /// What is left out, and why.
    pub losses: Verdict,
    /// In a stream: the source is a cluster of ours, where the flush of one group drops no index.
    outlasts_flush: bool,
}

impl SourceCatalog {
    /// Whether [`Self::take`] reads the data of this module.
    pub fn reads_module(name: &str) -> bool {
        [INDEXES_AUX.0, DICTIONARIES_AUX.0].contains(&name)
    }

    /// Whether [`Self::follow`] takes the command with this name in capitals.
    pub fn follows_command(name: &str) -> bool {
        let rest = name.trim_start_matches('_').strip_prefix("FT.").unwrap_or_default().trim_start_matches('_');
        CHANGES.iter().any(|change| rest.starts_with(change))
    }

    /// Adds what an item of a snapshot holds, if it is about indexes. Of two indexes with one name, the first stays.
    pub fn take(&mut self, item: &RdbItem<'_>) {
        if let RdbItem::Aux { name, value } = item
            && **name == *CATALOG_FIELD
        {
            self.outlasts_flush = true;
            match decode_catalog(self.catalog.clone(), value) {
                Ok(catalog) => self.catalog = catalog,
                Err(error) => self.losses.add(LossKind::Index, &format!("index definitions are left out: {error}")),
            }
        } else if let RdbItem::ModuleAux(data) = item {
            let Some(Loaded { catalog, warnings }) = load_module_data(&self.catalog, data) else {
                return self.losses.add_module_data(&data.module.to_string());
            };
            self.catalog = catalog;
            warnings.iter().for_each(|warning| self.losses.add(LossKind::Index, warning));
        }
    }

    /// Applies an `FT.*` command of a stream. An index that misses a change is left out, so that a comparison finds it missing.
    pub fn follow(&mut self, args: &Args<'_>) {
        // In a cluster, Redis may put an underscore before the name.
        let name = args.at(0).strip_prefix(b"_").unwrap_or(args.at(0));
        let subject = args.get(1).unwrap_or_default();
        let followed = if name.eq_ignore_ascii_case(b"FT._SETCATALOG") {
            self.outlasts_flush = true;
            decode_catalog(Catalog::default(), subject)
        } else {
            let words: Vec<&[u8]> = [name].into_iter().chain(args.from(1)).collect();
            self.catalog.apply(&words).map(|change| change.catalog)
        };
        match followed {
            Ok(catalog) => self.catalog = catalog,
            Err(error) => {
                self.losses.add_write(0, args, error.to_string().as_bytes());
                if let Ok(change) = self.catalog.apply(&[b"FT.DROPINDEX", subject]) {
                    self.catalog = change.catalog;
                }
            }
        }
    }

    /// Database 0 of the source was flushed.
    pub fn follow_flush(&mut self) {
        if !self.outlasts_flush {
            self.catalog = Catalog::default();
        }
    }

    pub fn definitions(&self) -> Definitions {
        Definitions::of(&self.catalog)
    }
}
