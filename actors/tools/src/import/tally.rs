//! Counts what has become of the keys, lists those that existed, and words the report.

use super::room::Demand;
use super::{ImportRules, Plan};
use crate::cluster::figures::counted;
use crate::folder::cannot;
use crate::indexes::counted_indexes;
use anyhow::{Context as _, Result};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

const NAMES_SHOWN: usize = 10;
const KEY_BYTES_SHOWN: usize = 100;

/// A key for a message: quoted, shortened, and without bytes that control a terminal.
pub fn shown(key: &[u8]) -> String {
    let more = if key.len() > KEY_BYTES_SHOWN { "..." } else { "" };
    format!("\"{}\"{more}", key[..key.len().min(KEY_BYTES_SHOWN)].escape_ascii())
}

/// `2 keys, 1 library and 3 search indexes`.
pub fn brought(keys: u64, plan: &Plan) -> String {
    let keys = counted(keys, "key");
    let libraries = format!("{} {}", plan.new_libraries, if plan.new_libraries == 1 { "library" } else { "libraries" });
    match plan.indexes.creations.len() {
        0 => format!("{keys} and {libraries}"),
        count => format!("{keys}, {libraries} and {}", counted_indexes(count)),
    }
}

#[derive(Default)]
pub struct Tally {
    pub imported: u64,
    /// What the imported keys of a dry run would take.
    pub demand: Demand,
    pub expired: u64,
    pub unmatched: u64,
    /// Imported keys whose reply was lost, and that were then found with the file's value.
    pub confirmed: u64,
    /// Existing keys whose reply was lost, and that the target would not show.
    pub uncertain: u64,
    pub broken_connections: u64,
    pub existing: u64,
    first_existing: Vec<String>,
    list: Option<(PathBuf, BufWriter<File>)>,
}

impl Tally {
    /// Writes the names of all existing keys into a new file at `list`.
    pub fn new(list: Option<&Path>) -> Result<Self> {
        let create = |path: &Path| -> Result<_> {
            let file = File::create_new(path).with_context(|| cannot("create", path))?;
            Ok((path.to_owned(), BufWriter::new(file)))
        };
        Ok(Self { list: list.map(create).transpose()?, ..Self::default() })
    }

    pub fn note_existing(&mut self, database: u32, key: &[u8]) -> Result<()> {
        self.existing += 1;
        if self.first_existing.len() < NAMES_SHOWN {
            self.first_existing.push(format!("  {} in database {database}", shown(key)));
        }
        let Some((path, file)) = &mut self.list else { return Ok(()) };
        writeln!(file, "{database} \"{}\"", key.escape_ascii()).with_context(|| cannot("write", path))
    }

    pub fn flush_list(&mut self) -> Result<()> {
        let Some((path, file)) = &mut self.list else { return Ok(()) };
        file.flush().with_context(|| cannot("write", path))
    }

    pub fn report(&self, rules: &ImportRules, plan: &Plan) -> Vec<String> {
        let mut lines = self.existing_lines(rules);
        let notes = [
            (self.expired, "Skipped, because they have expired or are empty"),
            (self.unmatched, "Skipped, because they match no pattern"),
            (self.confirmed, "Found with the file's value after a lost reply, and counted as imported"),
            (self.uncertain, "Counted as existing after a lost reply, although this import may have written them"),
        ];
        let notes = notes.into_iter().filter(|(count, _)| *count > 0);
        lines.extend(notes.map(|(count, note)| format!("{note}: {}.", counted(count, "key"))));
        if self.broken_connections > 0 {
            lines.push(format!("Went on after {}.", counted(self.broken_connections, "broken connection")));
        }
        let brought = brought(self.imported + if rules.replaces { self.existing } else { 0 }, plan);
        lines.push(match rules.is_dry_run {
            true => format!("Would import {brought}. Nothing was written."),
            false => format!("Imported {brought}."),
        });
        lines
    }

    fn existing_lines(&self, rules: &ImportRules) -> Vec<String> {
        if self.existing == 0 {
            return Vec::new();
        }
        let fate = match (rules.is_dry_run, rules.replaces) {
            (true, true) => "would be overwritten",
            (true, false) => "would be kept",
            (false, _) => "kept",
        };
        let mut lines = vec![format!("In the target already, and {fate}: {}.", counted(self.existing, "key"))];
        lines.extend(self.first_existing.iter().cloned());
        let more = self.existing - self.first_existing.len() as u64;
        match &self.list {
            _ if more == 0 => {}
            Some((path, _)) => lines.push(format!("  and {more} more. {} lists them all.", path.display())),
            None => lines.push(format!("  and {more} more. --existing LIST writes them all into a file.")),
        }
        lines
    }
}
