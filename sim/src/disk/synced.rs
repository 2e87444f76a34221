//! Tells judges what no power loss could take away.

use super::Platter;
use super::names::normal;

impl Platter {
    /// Whether a sync has claimed success without syncing.
    pub fn has_lied(&self) -> bool {
        self.state().lies > 0
    }

    /// Whether the file exists, and neither its name nor its bytes wait for a sync.
    pub fn is_synced(&self, path: &str) -> bool {
        let mut state = self.state();
        state.names.is_synced(&normal(path)) && state.file(path).is_ok_and(|file| file.is_synced())
    }

    /// Whether the synced bytes of any file whose name has this ending pass the test.
    pub fn any_synced(&self, ending: &str, test: impl Fn(&[u8]) -> bool) -> bool {
        let state = self.state();
        let mut files = state.names.all().filter(|(path, _)| path.ends_with(ending));
        files.any(|(_, inode)| state.files.get(&inode).is_some_and(|file| test(file.platter())))
    }
}
