//! A disk that loses power. A [`Platter`] outlives the server process. Each process mounts it as a [`SimDisk`], whose
//! operations have no effect once that process is dead.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_cluster::group::GROUP_FOLDER;
use simurgh_kernel::disk::{DirectoryLock, Disk, LogFile, Operation, transfer};
use simurgh_protocol::rarely;

use crate::random::SeededRandom;
use crate::tally;

mod batch;
mod damage;
mod faults;
mod file;
mod log;
mod names;
mod search;
mod synced;
mod timing;

pub use batch::BatchFailure;
pub use damage::DiskDamage;
pub use faults::{DiskFaults, FirstFailures};
use file::{FileSectors, SECTOR};
use names::{Inode, Namespace, normal, parent};
pub use search::places_from_end;
use timing::CallKind;

/// The text of an injected error.
pub const INJECTED: &str = "injected input/output error";

/// The contents of the disk and of the page cache.
#[derive(Debug, Clone)]
struct DiskState {
    names: Namespace,
    files: BTreeMap<Inode, FileSectors>,
    next_inode: Inode,
    /// Which life may act; all others are dead.
    life: u64,
    locks: BTreeSet<String>,
    faults: DiskFaults,
    random: SeededRandom,
    /// How many syncs were made to fail, and how many writes did not fit, so that a timeline can tell an injected fault
    /// from a real one.
    failed_syncs: u64,
    refused_writes: u64,
    failed_transfers: u64,
    /// How many syncs were lies, and whether the power went afterwards.
    lies: u64,
    is_betrayed: bool,
    /// So many syncs and changes of names from now on, one fails.
    calls_to_failure: u64,
    /// Syncs under way.
    syncing: u64,
    /// No operation completes.
    hangs_since_ns: Option<u64>,
    first_failures_ns: FirstFailures,
    is_quick: bool,
    is_blocking: bool,
    /// Added to each sync.
    sync_time: Duration,
    /// Sectors that cannot be read.
    unreadable: BTreeSet<(Inode, usize)>,
}

/// A machine's disk.
#[derive(Debug, Clone)]
pub struct Platter(Arc<Mutex<DiskState>>);

/// The disk as one life of the process sees it.
#[derive(Debug, Clone)]
pub struct SimDisk {
    platter: Platter,
    life: u64,
}

impl Platter {
    /// An empty disk that behaves as `seed` says.
    pub fn new(seed: u64, faults: DiskFaults) -> Self {
        Self(Arc::new(Mutex::new(DiskState {
            names: Namespace::default(),
            files: BTreeMap::new(),
            next_inode: 1,
            life: 0,
            locks: BTreeSet::new(),
            faults,
            random: SeededRandom::of(seed, "disk"),
            failed_syncs: 0,
            refused_writes: 0,
            failed_transfers: 0,
            lies: 0,
            is_betrayed: false,
            calls_to_failure: 0,
            syncing: 0,
            hangs_since_ns: None,
            first_failures_ns: FirstFailures::default(),
            is_quick: false,
            is_blocking: false,
            sync_time: Duration::ZERO,
            unreadable: BTreeSet::new(),
        })))
    }

    /// A second disk with the same contents and cache, whose faults follow `seed`.
    pub fn fork(&self, seed: u64) -> Self {
        let random = SeededRandom::of(seed, "disk");
        Self(Arc::new(Mutex::new(DiskState { random, syncing: 0, ..self.state().clone() })))
    }

    /// A second disk with what a power loss would leave now. This is no fault of the timeline, so it is not counted.
    pub fn after_power_loss(&self, seed: u64) -> Self {
        let copy = self.fork(seed);
        {
            let DiskState { names, files, random, .. } = &mut *copy.state();
            files.values_mut().for_each(|file| _ = file.lose_power(random));
            names.lose_power(random);
        }
        copy
    }

    /// Begins a life; the one before ends.
    pub fn mount(&self) -> SimDisk {
        self.kill();
        SimDisk { platter: self.clone(), life: self.state().life }
    }

    /// Ends the process. Its writes stay in the cache.
    pub fn kill(&self) {
        let mut state = self.state();
        state.life += 1;
        (state.syncing, state.hangs_since_ns) = (0, None);
        state.first_failures_ns = FirstFailures::default();
        state.locks.clear();
    }

    /// Puts all that the cache has on the disk.
    pub fn write_back(&self) {
        let DiskState { names, files, .. } = &mut *self.state();
        files.values_mut().for_each(FileSectors::write_back);
        names.write_back();
    }

    /// Cuts the power. Unsynced writes are lost, torn or reordered.
    pub fn lose_power(&self) {
        if self.state().syncing > 0 {
            tally::reach("the power went during a sync");
        }
        self.kill();
        let mut state = self.state();
        let DiskState { names, files, random, .. } = &mut *state;
        for file in files.values_mut() {
            let loss = file.lose_power(random);
            if loss.is_lost {
                tally::fired("S1");
            }
            if loss.is_torn {
                tally::fired("S2");
            }
        }
        if names.lose_power(random) {
            tally::fired("S1");
            tally::reach("the power undid a change of names");
        }
        state.is_betrayed = state.lies > 0;
        state.forget_unreachable();
    }

    /// Puts a synced file there, as another program would have left it.
    pub fn put(&self, path: &str, bytes: &[u8]) {
        let mut state = self.state();
        state.names.create_directory(parent(path));
        let file = state.create(path).and_then(|inode| state.by_inode(inode)).expect("its directory exists");
        file.write(0, bytes);
        file.sync();
        state.names.sync(parent(path));
    }

    /// What reading a file would show, if it exists.
    pub fn get(&self, path: &str) -> Option<Vec<u8>> {
        self.state().file(path).ok().map(|file| file.bytes().to_vec())
    }

    /// Whether these bytes were written to any file. The latest writes are searched first.
    pub fn contains(&self, wanted: &[u8]) -> bool {
        self.state().files.values().rev().any(|file| places_from_end(file.bytes(), wanted).next().is_some())
    }

    /// The bytes of all files that have a name.
    pub fn used_bytes(&self) -> usize {
        let state = self.state();
        state.names.all().filter_map(|(_, inode)| state.files.get(&inode)).map(|file| file.bytes().len()).sum()
    }

    /// The paths of all files.
    pub fn paths(&self) -> Vec<String> {
        self.state().names.all().map(|(path, _)| path).collect()
    }

    /// The disk is replaced by an empty one.
    pub fn wipe(&self) {
        self.kill();
        let mut state = self.state();
        (state.names, state.files, state.unreadable) = Default::default();
        (state.lies, state.is_betrayed) = (0, false);
    }

    /// Whether a power loss followed a lying sync, which leaves the contents unknown.
    pub fn is_betrayed(&self) -> bool {
        self.state().is_betrayed
    }

    /// Changes what goes wrong from here on.
    pub fn set_faults(&self, faults: DiskFaults) {
        self.state().faults = faults;
    }

    /// Of the next syncs and changes of names, only the one with this number fails. 0 is none.
    pub fn fail_call(&self, number: u64) {
        self.state().calls_to_failure = number;
    }

    /// How many syncs were made to fail.
    pub fn failed_syncs(&self) -> u64 {
        self.state().failed_syncs
    }

    /// How many operations failed because they were made to.
    pub fn injected(&self) -> u64 {
        let state = self.state();
        state.failed_syncs + state.refused_writes + state.failed_transfers
    }

    fn state(&self) -> MutexGuard<'_, DiskState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl DiskState {
    fn inode(&self, path: &str) -> io::Result<Inode> {
        self.names.find(&normal(path)).ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn file(&mut self, path: &str) -> io::Result<&mut FileSectors> {
        let inode = self.inode(path)?;
        self.by_inode(inode)
    }

    fn by_inode(&mut self, inode: Inode) -> io::Result<&mut FileSectors> {
        self.files.get_mut(&inode).ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn directory(&self, directory: &str) -> io::Result<String> {
        let directory = normal(directory);
        if self.names.has_directory(&directory) { Ok(directory) } else { Err(ErrorKind::NotFound.into()) }
    }

    /// How many bytes still fit.
    fn room(&self) -> usize {
        let used: usize = self.files.values().map(|file| file.bytes().len()).sum();
        self.faults.capacity.saturating_sub(used)
    }

    /// By how many bytes this file can grow.
    fn room_in(&self, file: Inode) -> usize {
        let has_name = |suits: fn(&str) -> bool| self.names.all().any(|(path, inode)| inode == file && suits(&path));
        if self.faults.has_state_room && has_name(|path| parent(path).ends_with(GROUP_FOLDER)) {
            return usize::MAX;
        }
        if self.faults.lacks_snapshot_room && has_name(|path| path.ends_with("dump.rdb")) { 0 } else { self.room() }
    }

    fn create(&mut self, path: &str) -> io::Result<Inode> {
        let path = normal(path);
        self.directory(parent(&path))?;
        if let Some(inode) = self.names.find(&path) {
            self.by_inode(inode)?.set_length(0);
            return Ok(inode);
        }
        let inode = self.next_inode;
        self.next_inode += 1;
        self.files.insert(inode, FileSectors::default());
        self.names.create(path, inode);
        Ok(inode)
    }

    fn sync(&mut self, inode: Inode) -> io::Result<()> {
        let is_due = self.is_due_to_fail();
        let Some(file) = self.files.get_mut(&inode) else { return Err(ErrorKind::NotFound.into()) };
        if is_due || self.random.chance(self.faults.sync_fails_one_in) {
            file.fail_sync(&mut self.random);
            self.failed_syncs += 1;
            self.first_failures_ns.sync.get_or_insert_with(simurgh_kernel::time::monotonic_ns);
            tally::fired("S3");
            // Some file systems find out only here that they are full.
            let is_full = self.faults.may_hold_up() && self.random.chance(2);
            return Err(if is_full { ErrorKind::StorageFull.into() } else { io::Error::other(INJECTED) });
        }
        if self.random.chance(self.faults.sync_lies_one_in) {
            self.lies += 1;
            tally::fired("S5");
            return Ok(());
        }
        file.sync();
        Ok(())
    }

    fn is_due_to_fail(&mut self) -> bool {
        let is_due = self.calls_to_failure == 1;
        self.calls_to_failure = self.calls_to_failure.saturating_sub(1);
        is_due
    }

    /// A disk whose writes fail may also fail to change or sync a directory.
    fn may_change_names(&mut self) -> io::Result<()> {
        if self.is_due_to_fail() {
            self.failed_transfers += 1;
            return Err(io::Error::other(INJECTED));
        }
        rarely!(DirectoryFailed if self.faults.write_fails_one_in > 0, {
            self.failed_transfers += 1;
            return Err(io::Error::other(INJECTED));
        });
        Ok(())
    }

    /// Whether a read may go on.
    fn may_read(&mut self, path: &str, offset: usize, length: usize) -> io::Result<()> {
        let inode = self.inode(path)?;
        let last = offset.saturating_add(length.saturating_sub(1)) / SECTOR;
        let is_unreadable = self.unreadable.range((inode, offset / SECTOR)..=(inode, last)).next().is_some();
        if self.random.chance(self.faults.read_fails_one_in) {
            self.failed_transfers += 1;
            tally::fired("S3");
            return Err(io::Error::other(INJECTED));
        }
        if is_unreadable { Err(io::Error::other(INJECTED)) } else { Ok(()) }
    }

    /// How much of a transfer the next system call moves.
    fn part(&mut self, length: usize) -> io::Result<usize> {
        if length == 0 || !self.random.chance(self.faults.short_one_in) {
            return Ok(length);
        }
        tally::fired("S3-short");
        if self.random.chance(2) { Err(ErrorKind::Interrupted.into()) } else { Ok(1 + self.random.index(length)) }
    }

    /// Reads a range, continuing after short reads.
    fn read(&mut self, path: &str, offset: usize, length: usize) -> io::Result<Vec<u8>> {
        self.may_read(path, offset, length)?;
        let inode = self.inode(path)?;
        let there = self.by_inode(inode)?.bytes().len().saturating_sub(offset);
        transfer::read_all(offset as u64, length.min(there), |into, offset| {
            let length = self.part(into.len())?;
            let bytes = self.by_inode(inode)?.bytes();
            into[..length].copy_from_slice(&bytes[size(offset)..size(offset) + length]);
            Ok(length)
        })
    }

    fn forget_unreachable(&mut self) {
        let reachable = self.names.reachable();
        self.files.retain(|inode, _| reachable.contains(inode));
    }
}

impl SimDisk {
    /// The state, if this life still lasts.
    fn alive(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.platter.state();
        if state.life == self.life { Ok(state) } else { Err(dead()) }
    }

    /// Takes the time a disk takes, then acts, if the process is still alive by then.
    fn after_delay<'a, T: Send + 'a>(
        &'a self,
        kind: CallKind,
        act: impl FnOnce(&mut DiskState) -> io::Result<T> + Send + 'a,
    ) -> Operation<'a, T> {
        Box::pin(async move {
            let delay = self.alive()?.delay(kind);
            delay.pass().await;
            act(&mut *self.alive()?)
        })
    }

    fn log_file(&self, inode: Inode, length: usize) -> LogFile {
        LogFile::new(Box::new(log::SimFile::new(self.clone(), inode)), length as u64)
    }
}

fn dead() -> io::Error {
    io::Error::other("the process that owned this is dead")
}

fn size(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

impl Disk for SimDisk {
    fn read<'a>(&'a self, path: &'a str) -> Operation<'a, Vec<u8>> {
        self.after_delay(CallKind::Movable, move |state| state.read(path, 0, usize::MAX))
    }

    fn read_range<'a>(&'a self, path: &'a str, offset: u64, length: usize) -> Operation<'a, Vec<u8>> {
        self.after_delay(CallKind::Movable, move |state| state.read(path, size(offset), length))
    }

    fn length<'a>(&'a self, path: &'a str) -> Operation<'a, u64> {
        self.after_delay(CallKind::Movable, move |state| Ok(state.file(path)?.bytes().len() as u64))
    }

    fn list<'a>(&'a self, directory: &'a str) -> Operation<'a, Vec<String>> {
        self.after_delay(CallKind::Plain, move |state| {
            let directory = state.directory(directory)?;
            Ok(state.names.list(&directory))
        })
    }

    fn create<'a>(&'a self, path: &'a str) -> Operation<'a, LogFile> {
        self.after_delay(CallKind::Plain, move |state| {
            state.may_change_names()?;
            Ok(self.log_file(state.create(path)?, 0))
        })
    }

    fn append<'a>(&'a self, path: &'a str) -> Operation<'a, LogFile> {
        self.after_delay(CallKind::Plain, move |state| {
            let inode = state.inode(path)?;
            let length = state.by_inode(inode)?.bytes().len();
            Ok(self.log_file(inode, length))
        })
    }

    fn truncate<'a>(&'a self, path: &'a str, length: u64) -> Operation<'a, ()> {
        self.after_delay(CallKind::Sync, move |state| {
            let inode = state.inode(path)?;
            state.by_inode(inode)?.set_length(size(length));
            state.sync(inode)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> Operation<'a, ()> {
        self.after_delay(CallKind::Plain, move |state| {
            let to = normal(to);
            state.directory(parent(&to))?;
            state.may_change_names()?;
            let moved = state.names.rename(normal(from), to);
            if moved { Ok(()) } else { Err(ErrorKind::NotFound.into()) }
        })
    }

    fn unlink<'a>(&'a self, path: &'a str) -> Operation<'a, ()> {
        self.after_delay(CallKind::Movable, move |state| {
            state.may_change_names()?;
            let found = state.names.unlink(normal(path));
            if found { Ok(()) } else { Err(ErrorKind::NotFound.into()) }
        })
    }

    fn sync_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, ()> {
        self.after_delay(CallKind::Sync, move |state| {
            let directory = state.directory(directory)?;
            state.may_change_names()?;
            state.names.sync(&directory);
            Ok(())
        })
    }

    fn create_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, ()> {
        self.after_delay(CallKind::Plain, move |state| {
            state.names.create_directory(&normal(directory));
            Ok(())
        })
    }

    fn lock_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, DirectoryLock> {
        self.after_delay(CallKind::Plain, move |state| {
            let directory = state.directory(directory)?;
            if !state.locks.insert(directory.clone()) {
                return Err(ErrorKind::WouldBlock.into());
            }
            Ok(DirectoryLock::new(HeldLock { disk: self.clone(), directory }))
        })
    }
}

/// Releases the lock, unless its life has ended and the lock with it.
struct HeldLock {
    disk: SimDisk,
    directory: String,
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        if let Ok(mut state) = self.disk.alive() {
            state.locks.remove(&self.directory);
        }
    }
}

#[cfg(all(test, not(madsim)))]
mod tests;
