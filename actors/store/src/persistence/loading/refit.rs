//! Decides when loaded data is [learned anew](simurgh_storage::shrinking::Library::refit): when it takes more than it may, or than it
//! did on the node that has saved it.

/// Less data has no tables worth a refit.
const BYTES_MIN: usize = 1 << 20;
/// The data may take one part in so many more than its bound.
const SLACK_PARTS: usize = 32;
/// The least growth since the last refit, as one part in so many, that is worth another at the end of a file.
const END_GROWTH_PARTS: usize = 16;

/// How far the load has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoadStage {
    Midway,
    Ended,
}

#[derive(Debug)]
pub(super) struct RefitRule {
    /// What the process takes without data.
    startup_bytes: usize,
    /// `maxmemory`, and `used-mem` of the snapshot that is being loaded. 0 stands for none.
    max_memory_bytes: usize,
    source_bytes: usize,
    /// What the last refit has left, and the size that calls for the next one midway.
    left_bytes: usize,
    next_bytes: usize,
    /// The data is weighed again after so many further bytes of keys.
    bytes_until_look: usize,
}

impl RefitRule {
    pub fn new(startup_bytes: usize, max_memory_bytes: usize) -> Self {
        let bytes_until_look = BYTES_MIN;
        Self { startup_bytes, max_memory_bytes, source_bytes: 0, left_bytes: 0, next_bytes: 0, bytes_until_look }
    }

    pub fn set_source_bytes(&mut self, bytes: usize) {
        self.source_bytes = bytes;
    }

    fn bound(&self) -> Option<usize> {
        let bytes = [self.max_memory_bytes, self.source_bytes].into_iter().filter(|bytes| *bytes > 0).min()?;
        let bytes = bytes.saturating_sub(self.startup_bytes).max(BYTES_MIN);
        Some(bytes.saturating_add(bytes / SLACK_PARTS))
    }

    /// Counts the plain bytes of a key. Returns whether the data should be weighed.
    #[inline]
    pub fn count(&mut self, bytes: usize) -> bool {
        self.bytes_until_look = self.bytes_until_look.saturating_sub(bytes);
        self.bytes_until_look == 0
    }

    /// Whether data that takes so many `bytes` needs a refit.
    pub fn is_due(&mut self, bytes: usize, stage: LoadStage) -> bool {
        let grown_bytes = match stage {
            LoadStage::Midway => self.next_bytes,
            LoadStage::Ended => self.left_bytes + self.left_bytes / END_GROWTH_PARTS,
        };
        let bytes_max = self.bound().unwrap_or(usize::MAX).max(grown_bytes);
        // Weighing makes the workers wait for each other.
        self.bytes_until_look = (bytes_max.saturating_sub(bytes) / 2).max(bytes_max / 8).max(BYTES_MIN);
        bytes > bytes_max
    }

    /// Data that is simply too large gets few refits, so together they cost little.
    pub fn note_refit(&mut self, before: usize, after: usize) {
        let has_helped = after < before - before / 8;
        (self.left_bytes, self.next_bytes) = (after, if has_helped { after + after / 4 } else { 2 * after });
    }
}

#[test]
fn a_refit_is_due_beyond_the_smaller_bound_and_then_only_after_growth() {
    let mut rule = RefitRule::new(4 << 20, 104 << 20);
    let dues = |rule: &mut RefitRule, megabytes: usize| {
        [LoadStage::Midway, LoadStage::Ended].map(|stage| rule.is_due(megabytes << 20, stage))
    };
    assert_eq!([dues(&mut rule, 103), dues(&mut rule, 104)], [[false; 2], [true; 2]]);
    rule.set_source_bytes(54 << 20);
    assert_eq!(dues(&mut rule, 52), [true; 2]);
    rule.note_refit(52 << 20, 50 << 20);
    assert_eq!([53, 54, 101].map(|megabytes| dues(&mut rule, megabytes)), [[false; 2], [false, true], [true; 2]]);
    assert_eq!(dues(&mut RefitRule::new(4 << 20, 0), 1000), [false; 2]);
}
