//! Whether a node's files have a place of the stream, and whether they would keep it if the power went now.

use simurgh_cluster::group::{EpochStart, LogPlace};
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::rdb::front::RdbAuxFields;

use crate::disk::{Platter, places_from_end};

const FOLDER: &str = "appendonlydir";
const MARK: &[u8] = b"#OFFSET:";

/// The place that a mark names, from the text after its prefix: `offset:database:id`.
fn place_of_mark(text: &[u8]) -> Option<LogPlace> {
    let line = text.split(|byte| matches!(byte, b'\r' | b'\n')).next()?;
    let mut fields = str::from_utf8(line).ok()?.split(':');
    let offset = fields.next()?.parse().ok()?;
    Some(EpochStart::parse(fields.nth(1)?)?.at(offset))
}

fn place_of_base(bytes: &[u8]) -> Option<LogPlace> {
    let fields = RdbAuxFields::read(bytes);
    Some(EpochStart::parse(fields.stream?.as_str())?.at(fields.offset?))
}

pub fn would_keep(platter: &Platter, wanted: LogPlace, seed: u64) -> bool {
    has_place(&platter.after_power_loss(seed), wanted)
}

/// Errs only on the side of yes, because it believes the marks of a torn tail.
pub fn has_place(platter: &Platter, wanted: LogPlace) -> bool {
    let read = |name: &str| platter.get(&format!("{FOLDER}/{name}")).unwrap_or_default();
    let covers = |place: LogPlace| place.group == wanted.group && place.end >= wanted.end;
    let Ok(manifest) = Manifest::parse(&read("appendonly.aof.manifest")) else { return false };
    let checkpoint = crate::engine::disk::root_in(platter, FOLDER).map(|root| root.header);
    let base = checkpoint.or_else(|| manifest.base().map(|base| read(&base.name)));
    base.and_then(|base| place_of_base(&base)).is_some_and(covers)
        || manifest.increments().iter().any(|file| {
            let bytes = read(&file.name);
            places_from_end(&bytes, MARK).filter_map(|start| place_of_mark(&bytes[start + MARK.len()..])).any(covers)
        })
}
