//! What loading leaves out, and whether that stops it.
//!
//! A move ends when a server of ours has run on the files, and has sealed their end. A command or an index that fails before that
//! place was lost back then, so it only causes a warning. A key of a missing type always counts: a newer release may have written it.

use super::RecoveryError;
use crate::verdict::{Accepted, DefaultsFamily, Ties, Verdict, is_dropped};
use simurgh_kernel::lock::Lock;
use simurgh_protocol::Args;
use simurgh_protocol::command::Categories;
use simurgh_storage::rdb::missing::MissingKey;
use std::collections::BTreeMap;

/// The longest part of an error that a warning repeats; a script chooses its own.
const SHOWN_BYTES: usize = 200;

/// Where a record stands.
#[derive(Clone, Copy)]
pub(super) struct RecordPlace<'a> {
    pub path: &'a str,
    pub offset: u64,
    pub database: u32,
}

/// What the reader and all workers have left out.
#[derive(Debug, Default)]
pub(super) struct SkippedItems {
    found: Lock<Findings>,
    /// Set if the data enters a cluster with this load.
    pub ties: Option<Lock<Ties>>,
}

#[derive(Debug, Default)]
struct Findings {
    /// For each command, how often it failed and one example.
    commands: BTreeMap<&'static str, (u64, String)>,
    empty_keys: u64,
    has_used_defaults: bool,
    missing: Verdict,
    missing_count: u64,
    /// The first file with a missing type.
    missing_path: Option<String>,
    failed: Verdict,
    /// For each file, the offset of its last failure.
    last_failures: BTreeMap<String, u64>,
    /// The files in their order, each with the length on which a server of ours has run.
    own_lengths: Vec<(String, u64)>,
}

impl SkippedItems {
    pub fn new(enters_cluster: bool) -> Self {
        Self { ties: enters_cluster.then(Lock::default), ..Self::default() }
    }

    pub fn command(&self, name: &'static str, args: &Args<'_>, place: RecordPlace<'_>, error: &[u8]) {
        if !is_dropped(name.as_bytes(), error) {
            return;
        }
        let RecordPlace { path, offset, database } = place;
        let example = || {
            let error = error.strip_prefix(b"-").unwrap_or(error).trim_ascii_end();
            (0, format!("byte {offset} of {path}: '{}'", error[..error.len().min(SHOWN_BYTES)].escape_ascii()))
        };
        self.found.lock().commands.entry(name).or_insert_with(example).0 += 1;
        self.failure(path, offset, &mut |verdict| verdict.add_write(database, args, error));
    }

    /// Lets `add` name what has failed at this place.
    pub fn failure(&self, path: &str, offset: u64, add: &mut dyn FnMut(&mut Verdict)) {
        let mut found = self.found.lock();
        add(&mut found.failed);
        let last = found.last_failures.entry(path.to_owned()).or_default();
        *last = offset.max(*last);
    }

    pub fn missing_key(&self, path: &str, database: u32, key: &MissingKey) {
        let mut found = self.found.lock();
        found.missing.add_missing_key(database, key);
        found.missing_count += 1;
        found.missing_path.get_or_insert_with(|| path.to_owned());
    }

    pub fn unknown_command(&self, database: u32, args: &Args<'_>) {
        self.found.lock().missing.add_write(database, args, b"it cannot be replayed");
    }

    pub fn missing_count(&self) -> u64 {
        self.found.lock().missing_count
    }

    pub fn empty_key(&self) {
        self.found.lock().empty_keys += 1;
    }

    /// Notes that a command of these categories is replayed.
    pub fn note_categories(&self, categories: Categories) {
        if DefaultsFamily::ALL.iter().any(|family| categories.contains(family.commands)) {
            self.found.lock().has_used_defaults = true;
        }
    }

    pub fn begin_file(&self, path: &str) {
        self.found.lock().own_lengths.push((path.to_owned(), 0));
    }

    /// The current file has a seal of ours that ends at `offset`.
    pub fn note_own_end(&self, offset: u64) {
        if let Some((last, earlier)) = self.found.lock().own_lengths.split_last_mut() {
            earlier.iter_mut().for_each(|(_, length)| *length = u64::MAX);
            last.1 = offset;
        }
    }

    /// The losses of this move, if they are accepted.
    pub fn judge(&self, accepted: Accepted) -> Result<Verdict, RecoveryError> {
        let found = self.found.lock();
        let is_old = |(path, offset): (&String, &u64)| {
            found.own_lengths.iter().any(|(own, length)| own == path && offset < length)
        };
        let mut verdict = found.missing.clone();
        if self.ties.is_some() || !found.last_failures.iter().all(is_old) {
            verdict.merge(&found.failed);
        } else {
            found.failed.losses().iter().for_each(|loss| tracing::warn!("Left out: {loss}"));
        }
        self.ties.iter().for_each(|ties| ties.lock().judge_for_cluster(&mut verdict));
        let path =
            found.missing_path.as_ref().or(found.last_failures.keys().next()).map_or("the snapshot", String::as_str);
        verdict.check(accepted).map_err(|refusal| RecoveryError::Loss { path: path.to_owned(), refusal })?;
        verdict.losses().iter().for_each(|loss| tracing::warn!("Accepted loss: {loss}"));
        Ok(verdict)
    }

    /// One warning for each command, one for all empty keys, and one for all missing types.
    pub fn warnings(&self) -> Vec<String> {
        let found = self.found.lock();
        let mut warnings = Vec::new();
        for (name, (count, example)) in &found.commands {
            let name = name.to_uppercase();
            warnings.push(format!(
                "{name} failed on replay and was skipped {count} time(s), for example at {example}. Check the keys \
                 concerned; BGREWRITEAOF ends this warning"
            ));
        }
        if let count @ 1.. = found.empty_keys {
            warnings.push(format!(
                "empty keys skipped: {count}. They are collections without elements, so no data is lost"
            ));
        }
        if found.has_used_defaults && matches!(found.own_lengths.last(), Some((_, 0))) {
            let warning = "the log has writes to series or filters, but not the defaults of the server that wrote it. \
                           The data is the same only if the ts-*, bf-* and cf-* settings of this replay are";
            warnings.push(warning.to_owned());
        }
        if !found.missing.is_whole() {
            let warning = "values or commands of missing types were left out. The next save or rewrite of a server \
                           replaces the file that has them, so keep a copy";
            warnings.push(warning.to_owned());
        }
        warnings
    }
}
