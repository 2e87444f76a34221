//! What loading leaves out, as Redis does: commands that fail on replay, and collections without elements.

use simurgh_kernel::lock::Lock;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

/// The longest part of an error that a warning repeats; a script chooses its own.
const SHOWN_BYTES: usize = 200;

/// Counts that all workers share.
#[derive(Debug, Default)]
pub(super) struct SkippedItems {
    /// For each command, how often it failed and one example.
    commands: Lock<BTreeMap<&'static str, (u64, String)>>,
    empty_keys: AtomicU64,
}

impl SkippedItems {
    pub fn command(&self, name: &'static str, path: &str, offset: u64, error: &[u8]) {
        let example = || {
            let error = error.strip_prefix(b"-").unwrap_or(error).trim_ascii_end();
            let shown = String::from_utf8_lossy(&error[..error.len().min(SHOWN_BYTES)]);
            (0, format!("byte {offset} of {path}: {shown:?}"))
        };
        self.commands.lock().entry(name).or_insert_with(example).0 += 1;
    }

    pub fn empty_key(&self) {
        self.empty_keys.fetch_add(1, Ordering::Relaxed);
    }

    /// One warning for each command, and one for all empty keys.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, (count, example)) in &*self.commands.lock() {
            warnings.push(format!(
                "'{name}' failed on replay and was skipped {count} time(s), for example at {example}. Check the keys \
                 concerned; BGREWRITEAOF ends this warning"
            ));
        }
        if let count @ 1.. = self.empty_keys.load(Ordering::Relaxed) {
            warnings.push(format!(
                "empty keys skipped: {count}. They are collections without elements, so no data is lost"
            ));
        }
        warnings
    }
}
