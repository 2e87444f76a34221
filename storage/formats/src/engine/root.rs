//! The root: the one record that says which data an engine holds, and the file that stands for it in a manifest.

use super::{damaged, keys, read_bytes, read_number, write_bytes};
use crate::aof::manifest::Manifest;
use simurgh_engines::{BatchBuilder, Error, View};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::primitives::key_hash::KeyHasher;
use std::collections::BTreeMap;

/// How the base of an append-only file begins if the data is in an engine. No server takes it for RDB or for a command.
const MARKER: &str = "SIMURGH-ENGINE";

/// What the records may use, by the numbers of `docs/contributors/file-format.md`. The root begins with this byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EngineFormat {
    /// Neither pages nor values that lie apart. It is only read.
    Six = 1,
    Eight = 2,
    /// Strings in pages, and sorted sets with leftovers.
    Twelve = 3,
}

impl EngineFormat {
    fn of_byte(byte: u8) -> Option<Self> {
        [Self::Six, Self::Eight, Self::Twelve].into_iter().find(|format| *format as u8 == byte)
    }
}

/// The state of an engine after a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Root {
    /// The seed of the hash by which keys are ordered.
    pub hash_seed: u64,
    /// Whether keys are placed by the slots of a cluster.
    pub is_for_cluster: bool,
    /// Tells this checkpoint from every other.
    pub token: u64,
    /// The space of each database that has one.
    pub spaces: BTreeMap<usize, u64>,
    /// The manifest that the checkpoint installs. Its increments hold the later changes.
    pub manifest: Manifest,
    /// A snapshot without keys: the function libraries, and the position in the change stream.
    pub header: Vec<u8>,
}

/// Differs if a later version or another processor hashes keys in another way. The lengths reach each of the hash's branches.
fn fingerprint(hash_seed: u64) -> u64 {
    let (hasher, bytes) = (KeyHasher::new(hash_seed), Vec::from_iter((0..=u8::MAX).cycle().take(600)));
    (0..bytes.len()).fold(0, |sum: u64, length| sum.rotate_left(1) ^ hasher.hash(&bytes[..length]))
}

/// Without the root no key can be found, so a copy stands in for a damaged one.
fn read_record(view: &dyn View) -> Result<Option<Vec<u8>>, Error> {
    let found = match view.get(keys::ROOT) {
        Err(damage @ Error::Damaged(_)) => view.get(keys::ROOT_COPY)?.map(Some).ok_or(damage),
        found => found,
    };
    Ok(found?.map(Vec::from))
}

/// Keeps the root and its copy from sharing a block of the engine or of the disk, however few records lie between them.
///
/// The first spacer ends the block before it. The second cannot be compressed, so its own block is longer than one of the disk.
fn write_spacers(batch: &mut BatchBuilder) {
    const BLOCK_BYTES: usize = 4096;
    let (hasher, [first, second]) = (KeyHasher::new(0), keys::ROOT_SPACERS);
    let noise = (0_u64..).flat_map(|number| hasher.hash(&number.to_le_bytes()).to_le_bytes());
    batch.put(first, vec![0; BLOCK_BYTES]);
    batch.put(second, Vec::from_iter(noise.take(BLOCK_BYTES)));
}

impl Root {
    /// Reads the root. `None` before the first checkpoint.
    pub fn read(view: &dyn View) -> Result<Option<Self>, Error> {
        let Some(bytes) = read_record(view)? else { return Ok(None) };
        let mut cursor = Cursor::new(&bytes);
        if cursor.byte().is_ok_and(|version| EngineFormat::of_byte(version).is_none()) {
            return Err(Error::Damaged("a later version of Simurgh has written it".to_owned()));
        }
        let (root, found) = Self::decode(&mut cursor).map_err(|_| damaged("the root"))?;
        if found != fingerprint(root.hash_seed) {
            let advice =
                "this machine hashes keys in another way than the one that wrote it. Use `simurgh convert` there";
            return Err(Error::Io(advice.to_owned()));
        }
        Ok(Some(root))
    }

    /// `None` before the first checkpoint.
    pub fn format(view: &dyn View) -> Result<Option<EngineFormat>, Error> {
        Ok(read_record(view)?.and_then(|bytes| EngineFormat::of_byte(*bytes.first()?)))
    }

    fn decode(cursor: &mut Cursor<'_>) -> Result<(Self, u64), RdbFault> {
        let (hash_seed, fingerprint, token) = (read_length(cursor)?, read_length(cursor)?, read_length(cursor)?);
        let (is_for_cluster, mut spaces) = (cursor.byte()? != 0, BTreeMap::new());
        for _ in 0..read_length(cursor)? {
            spaces.insert(read_number(cursor)?, read_length(cursor)?);
        }
        let manifest = Manifest::parse(read_bytes(cursor)?).map_err(|_| RdbFault::Packed)?;
        let header = read_bytes(cursor)?.to_vec();
        Ok((Self { hash_seed, is_for_cluster, token, spaces, manifest, header }, fingerprint))
    }

    /// Adds the root to a batch.
    pub fn write(&self, batch: &mut BatchBuilder, format: EngineFormat) {
        let mut out = vec![format as u8];
        [self.hash_seed, fingerprint(self.hash_seed), self.token].into_iter().for_each(|it| write_length(&mut out, it));
        out.push(self.is_for_cluster.into());
        write_length(&mut out, self.spaces.len() as u64);
        for (database, space) in &self.spaces {
            write_length(&mut out, *database as u64);
            write_length(&mut out, *space);
        }
        write_bytes(&mut out, &self.manifest.format());
        write_bytes(&mut out, &self.header);
        write_spacers(batch);
        batch.put(keys::ROOT_COPY, out.clone());
        batch.put(keys::ROOT, out);
    }
}

/// The file that a manifest names as its base while the data is in an engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EngineMarker {
    /// The name of the engine.
    pub engine: String,
    /// That of the root.
    pub token: u64,
}

impl EngineMarker {
    /// The most bytes of such a file.
    pub const BYTES_MAX: usize = 128;

    /// Whether a file that begins with these bytes is one.
    #[must_use]
    pub fn begins(front: &[u8]) -> bool {
        front.starts_with(MARKER.as_bytes())
    }

    /// Reads the file.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let words = std::str::from_utf8(bytes).ok()?.strip_circumfix(MARKER, '\n')?;
        let (engine, token) = words.strip_prefix(' ')?.split_once(' ')?;
        Some(Self { engine: engine.to_owned(), token: u64::from_str_radix(token, 16).ok()? })
    }

    /// The file's content.
    #[must_use]
    pub fn format(&self) -> Vec<u8> {
        format!("{MARKER} {} {:016x}\n", self.engine, self.token).into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Keys lie in an engine in the order of their hashes, so an update of a dependency must not change them.
    #[test]
    fn the_hash_of_keys_is_frozen() {
        assert_eq!([0, u64::MAX].map(fingerprint), [3_188_285_275_363_532_037, 18_193_394_160_285_285_954]);
    }
}
