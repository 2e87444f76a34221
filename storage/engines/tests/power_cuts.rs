//! Cuts the power of fjall at each of its syncs, and opens what is left.
//!
//! This binary defines `fsync` and `fdatasync`, so it learns what each sync covers. The disk that it models keeps nothing else, except that
//! a deletion may reach it early. Another test in this process would disturb the model.
#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "this test uses real files")]
#![allow(clippy::unwrap_used, reason = "a failed step fails the test")]

use simurgh_engines::{BatchBuilder, Engine, EngineKind, KeyRange, Options, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsString, c_int};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

const BATCHES: u8 = 10;
/// The compaction that follows this batch deletes tables.
const COMPACTED_BATCH: u8 = 5;

/// The files that a power cut leaves. A folder has no bytes.
type Image = BTreeMap<PathBuf, Option<Vec<u8>>>;

#[derive(Default)]
struct Disk {
    root: PathBuf,
    /// The synced bytes of files and entries of folders, by inode. An entry keeps its file open, so that no inode is used again.
    files: BTreeMap<u64, Vec<u8>>,
    folders: BTreeMap<u64, BTreeMap<OsString, File>>,
    /// So many more syncs succeed. Then the process counts as dead.
    syncs_left: usize,
    acknowledged: u8,
    /// Each with the last batch that it must have.
    images: BTreeSet<(Image, u8)>,
}

static DISK: Mutex<Option<Disk>> = Mutex::new(None);

impl Disk {
    fn cut_power(&mut self) {
        for has_deletions in [false, true] {
            let mut image = Image::new();
            self.add_folder(fs::metadata(&self.root).unwrap().ino(), Path::new(""), has_deletions, &mut image);
            self.images.insert((image, self.acknowledged));
        }
    }

    fn add_folder(&self, inode: u64, below: &Path, has_deletions: bool, image: &mut Image) {
        for (name, file) in self.folders.get(&inode).into_iter().flatten() {
            let (path, facts) = (below.join(name), file.metadata().unwrap());
            if has_deletions && facts.nlink() == 0 && !self.root.join(&path).exists() {
                continue;
            }
            let bytes = facts.is_file().then(|| self.files.get(&facts.ino()).cloned().unwrap_or_default());
            image.insert(path.clone(), bytes);
            self.add_folder(facts.ino(), &path, has_deletions, image);
        }
    }

    fn sync(&mut self, path: &Path) {
        let facts = fs::metadata(path).unwrap();
        if facts.is_file() {
            self.files.insert(facts.ino(), fs::read(path).unwrap());
            return;
        }
        // Another thread may delete a file meanwhile.
        let open = |entry: fs::DirEntry| Some((entry.file_name(), File::open(entry.path()).ok()?));
        self.folders.insert(facts.ino(), fs::read_dir(path).unwrap().flatten().filter_map(open).collect());
    }
}

#[expect(unsafe_code, reason = "it takes the place of the system's function")]
#[unsafe(no_mangle)]
extern "C" fn fsync(descriptor: c_int) -> c_int {
    let mut disk = DISK.lock().unwrap();
    let Some(disk) = disk.as_mut() else { return 0 };
    disk.cut_power();
    if disk.syncs_left == 0 {
        // SAFETY: the pointer is to this thread's `errno`.
        unsafe { *libc::__errno_location() = libc::EIO };
        return -1;
    }
    disk.syncs_left -= 1;
    disk.sync(Path::new(&format!("/proc/self/fd/{descriptor}")));
    0
}

#[expect(unsafe_code, reason = "it takes the place of the system's function")]
#[unsafe(no_mangle)]
extern "C" fn fdatasync(descriptor: c_int) -> c_int {
    fsync(descriptor)
}

fn with_disk<R>(with: impl FnOnce(&mut Disk) -> R) -> R {
    with(DISK.lock().unwrap().as_mut().unwrap())
}

fn open(root: &Path) -> Result<Arc<dyn Engine>> {
    simurgh_engines::open(EngineKind::Fjall, &root.join("engine"), &Options::default())
}

/// The number of the last batch. Batch `n` adds the key `n`, and gives all earlier keys the value `n`.
fn last_batch(engine: &dyn Engine) -> u8 {
    let records = engine.view().unwrap().scan(&KeyRange::all(), usize::MAX).unwrap().records;
    let last = records.len() as u8;
    assert!(records.iter().zip(1..).all(|(record, key)| *record.key == [key] && *record.value == [last]));
    last
}

/// Opens the engine, and applies the batches that it lacks.
fn work(root: &Path) -> Result<()> {
    let engine = open(root)?;
    let found = last_batch(&*engine);
    // A client may now read this batch, so it must stay.
    with_disk(|disk| disk.acknowledged = found);
    for number in found + 1..=BATCHES {
        let mut batch = BatchBuilder::default();
        (1..=number).for_each(|key| batch.put(vec![key], vec![number]));
        engine.apply(&batch.finish()?)?;
        with_disk(|disk| disk.acknowledged = number);
        if number == COMPACTED_BATCH {
            engine.compact()?;
            while engine.status().is_compacting && engine.status().merge_failure.is_none() {
                std::thread::yield_now();
            }
        }
    }
    Ok(())
}

#[test]
fn a_power_cut_at_any_sync_keeps_each_acknowledged_batch_also_after_a_crash() {
    let mut images = BTreeSet::new();
    for syncs_left in 0.. {
        let root = tempfile::tempdir().unwrap();
        *DISK.lock().unwrap() = Some(Disk { root: root.path().to_owned(), syncs_left, ..Disk::default() });
        let has_crashed = work(root.path()).is_err();
        with_disk(|disk| disk.syncs_left = usize::MAX);
        work(root.path()).unwrap();
        with_disk(Disk::cut_power);
        let disk = DISK.lock().unwrap().take().unwrap();
        // Tables carry the time of their writing, so equal moments of two rounds differ. Their names tell them apart.
        for (image, acknowledged) in disk.images {
            let shape: Vec<_> =
                image.iter().map(|(path, bytes)| (path.clone(), bytes.as_ref().map(Vec::len))).collect();
            if images.insert((shape, acknowledged)) {
                assert_opens(&image, acknowledged, syncs_left);
            }
        }
        if !has_crashed {
            break;
        }
    }
    assert!(images.len() > 4 * usize::from(BATCHES), "only {} cuts were made", images.len());
}

fn assert_opens(image: &Image, acknowledged: u8, crashed_at: usize) {
    let root = tempfile::tempdir().unwrap();
    for (path, bytes) in image {
        let path = root.path().join(path);
        bytes.as_ref().map_or_else(|| fs::create_dir(&path), |bytes| fs::write(&path, bytes)).unwrap();
    }
    let found = open(root.path()).map(|engine| last_batch(&*engine));
    assert!(
        found.as_ref().is_ok_and(|found| *found >= acknowledged),
        "{found:?} after batch {acknowledged} and a crash at sync {crashed_at}, with {:?}",
        image.keys()
    );
}
