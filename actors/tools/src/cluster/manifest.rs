//! The manifest of a cluster's backup: for each snapshot, its checksum and the slots that its group owned.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use super::replies::parse_slots;
use crate::folder::{cannot, replace_file};
use anyhow::{Context as _, Result, ensure};
use sha2::{Digest, Sha256};
use simurgh_protocol::SlotSet;
use std::fs::File;
use std::io::Read;
use std::path::Path;

pub const MANIFEST_FILE: &str = "cluster-backup.txt";
const FIRST_LINE: &str = "simurgh cluster backup 1";
/// Without it, a manifest that was cut would pass for that of fewer groups.
const LAST_LINE: &str = "end";
/// Enough for a group for each slot.
const BYTES_MAX: u64 = 4 << 20;

pub fn sum_text(sum: Sha256) -> String {
    sum.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupPart {
    /// A name in the backup's folder.
    pub file: String,
    pub sha256: String,
    /// The snapshot may hold keys of other slots, which are left over from a migration.
    pub slots: SlotSet,
}

impl BackupPart {
    fn parse(line: &str) -> Option<Self> {
        let (file, rest) = line.strip_prefix("file ")?.split_once(" sha256 ")?;
        let (sha256, slots) = rest.split_once(" slots ")?;
        let is_plain = !file.contains('/') && file.ends_with(".rdb");
        is_plain.then_some(Self { file: file.to_owned(), sha256: sha256.to_owned(), slots: parse_slots(slots)? })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupManifest(pub Vec<BackupPart>);

impl BackupManifest {
    pub fn read(folder: &Path) -> Result<Self> {
        let (path, mut text) = (folder.join(MANIFEST_FILE), String::new());
        let read = File::open(&path).and_then(|file| file.take(BYTES_MAX).read_to_string(&mut text));
        read.with_context(|| {
            format!("{} holds no complete backup of a cluster: {}", folder.display(), cannot("read", &path))
        })?;
        Self::parse(&text).with_context(|| format!("{} is damaged", path.display()))
    }

    pub fn write(&self, folder: &Path) -> Result<()> {
        let path = folder.join(MANIFEST_FILE);
        replace_file(&path, &path.with_extension("new"), self.text().as_bytes())
    }

    fn text(&self) -> String {
        let line =
            |BackupPart { file, sha256, slots }: &BackupPart| format!("file {file} sha256 {sha256} slots {slots}\n");
        format!("{FIRST_LINE}\n{}{LAST_LINE}\n", self.0.iter().map(line).collect::<String>())
    }

    fn parse(text: &str) -> Result<Self> {
        let mut lines = text.lines();
        ensure!(lines.next() == Some(FIRST_LINE), "its first line is not '{FIRST_LINE}'");
        ensure!(lines.next_back() == Some(LAST_LINE), "its last line is not '{LAST_LINE}'");
        let (mut parts, mut seen) = (Vec::new(), SlotSet::default());
        for (number, line) in (2_usize..).zip(lines) {
            let part = BackupPart::parse(line).with_context(|| format!("cannot read line {number}"))?;
            ensure!(seen.intersection(&part.slots).is_empty(), "line {number} names a slot again");
            seen = seen.union(&part.slots);
            parts.push(part);
        }
        ensure!(!parts.is_empty(), "it names no file");
        Ok(Self(parts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str =
        "simurgh cluster backup 1\nfile a.rdb sha256 0a slots 0-9 20\nfile b.rdb sha256 0b slots 10\nend\n";

    #[test]
    fn a_manifest_is_read_as_it_was_written() {
        assert_eq!(BackupManifest::parse(TEXT).unwrap().text(), TEXT);
    }

    #[test]
    fn a_damaged_manifest_is_refused() {
        for (old, new) in
            [("backup 1", "backup 2"), ("end\n", ""), ("slots 10", "slots 9"), ("a.rdb", "../a.rdb"), ("20", "x")]
        {
            assert!(BackupManifest::parse(&TEXT.replace(old, new)).is_err(), "{new}");
        }
    }
}
