//! Room that is taken while a disk has some, and given back when it is full.

use super::{Disk, LogFile, Sync};

/// A file without a name, so its room returns when it is dropped, also by a crash.
#[derive(Debug, Default)]
pub struct Reserve(Option<LogFile>);

impl Reserve {
    /// The room that it has taken.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.0.as_ref().map_or(0, LogFile::length)
    }

    /// Grows to `bytes`, or stays as it is if the disk lacks the room. Its file has the name `path` for a moment.
    pub async fn fill(&mut self, disk: &dyn Disk, path: &str, bytes: u64) {
        let Ok(missing @ 1..) = usize::try_from(bytes.saturating_sub(self.bytes())) else { return };
        if self.0.is_none()
            && let Ok(file) = disk.create(path).await
            && disk.unlink(path).await.is_ok()
        {
            self.0 = Some(file);
        }
        if let Some(file) = &mut self.0 {
            let _ = file.append(vec![0; missing], Sync::No).await;
        }
        self.0.take_if(|file| file.poison().is_some());
    }

    /// Gives up to `bytes` back. Returns whether it had any.
    pub fn release(&mut self, bytes: u64) -> bool {
        let before = self.bytes();
        self.0.take_if(|file| before <= bytes || file.set_length(before - bytes).is_err());
        before > 0
    }
}
