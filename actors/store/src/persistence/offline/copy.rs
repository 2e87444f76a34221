//! A copy of an append-only file, as it is (`simurgh backup`) or as it was at a moment (`simurgh restore`).
//!
//! A restored copy holds nothing from after its moment. Where the files cannot show that, the moment is refused.

use crate::persistence::loading::{PIECE, RecoveryError, disk_error};
use crate::persistence::recovery::{append_all, copy_file};
use jiff::Timestamp;
use simurgh_kernel::disk::Disk;
use simurgh_storage::aof::check::{AofCheck, AofReport, AofVerdict};
use simurgh_storage::aof::manifest::{LineFault, Manifest, ManifestFile};
use simurgh_storage::aof::replay::PrecedingFile;
use simurgh_storage::aof::until::{Crossings, CutPoint, CutPointFinder, Until};
use simurgh_storage::cold::Root;
use simurgh_storage::rdb::front::{FRONT_BYTES, RdbAuxFields};

/// How many flushes a refusal or a copy names.
const FLUSHES_NAMED: usize = 5;

/// A folder on a disk.
type DiskFolder<'a> = (&'a dyn Disk, &'a str);

/// Why no copy was made.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum CopyError {
    #[error(
        "the base was written at {}, after {}: a rewrite keeps no earlier data. Choose a later moment or an older backup, which \
         --from continues",
        date_of(*base_s), date_of(*wanted_s)
    )]
    BeforeBase { base_s: u64, wanted_s: u64 },
    #[error("position {wanted} lies before the files begin, at {first}. Choose a later position or an older backup")]
    BeforeStart { first: u64, wanted: u64 },
    #[error(
        "the files do not show what was written by {}: the data around that moment has no timestamps (aof-timestamp-enabled \
         was no, it is in a base of commands, or this member has undone writes then). Choose another moment, or use --to @POSITION{}",
        date_of(.0.wanted_s), .0.advice()
    )]
    NoTimes(UndatedMoment),
    #[error(
        "the server's clock was set back across {}, so the files reach that moment more than once. {}",
        date_of(*wanted_s), choice_of_ends(*first, *last)
    )]
    ClockWentBack { wanted_s: u64, first: Option<u64>, last: Option<u64> },
    #[error("the files have no positions because another server wrote them. Use --to with a date")]
    NoPositions,
    #[error(
        "Simurgh has written no FLUSHALL or FLUSHDB to these files. If a rewrite or a checkpoint has followed it, use an older \
         backup, which --from continues"
    )]
    NoFlush,
    #[error("{path} cannot be copied; examine it with `simurgh check-aof`\n{report}")]
    Damaged { path: String, report: String },
    #[error(transparent)]
    Manifest(#[from] LineFault),
    #[error(transparent)]
    Files(#[from] RecoveryError),
}

/// A moment that the files have no timestamps for.
#[derive(Debug)]
pub struct UndatedMoment {
    wanted_s: u64,
    flushes: Vec<u64>,
}

impl UndatedMoment {
    fn advice(&self) -> String {
        if self.flushes.is_empty() {
            return String::new();
        }
        let positions: Vec<_> = self.flushes.iter().map(|position| format!("@{position}")).collect();
        format!(". The positions just before FLUSHALL or FLUSHDB, the latest last: {}", positions.join(" "))
    }
}

fn choice_of_ends(first: Option<u64>, last: Option<u64>) -> String {
    let Some((first, last)) = first.zip(last) else { return "Choose another moment".to_owned() };
    format!(
        "If the clock was ahead and has been corrected, use --to @{last}. If it was right before, use --to @{first}"
    )
}

/// A second since 1970, for messages.
#[must_use]
pub fn date_of(second: u64) -> String {
    let timestamp = i64::try_from(second).ok().and_then(|second| Timestamp::from_second(second).ok());
    timestamp.map_or_else(|| second.to_string(), |timestamp| timestamp.strftime("%Y-%m-%d %H:%M:%S UTC").to_string())
}

/// A finished copy.
#[derive(Debug)]
pub struct FinishedCopy {
    /// Its manifest, which the caller writes.
    pub manifest: Manifest,
    /// The position at its end, if the files have positions.
    pub position: Option<u64>,
    /// Whether it holds everything: no moment was given, or the files end before it.
    pub is_whole: bool,
    /// The positions before the last flushes that it holds, if a moment was given.
    pub flushes: Vec<u64>,
}

/// Copies the files that `manifest` names into the existing folder `target`, up to a moment if one is given. A server may be
/// writing to them. With a storage engine, `root` is that of the manifest's checkpoint; the caller copies the engine.
///
/// # Errors
/// [`CopyError`]. A moment is refused before anything is written.
pub async fn copy_log(
    source: DiskFolder<'_>,
    target: DiskFolder<'_>,
    (manifest, root): (&Manifest, Option<&Root>),
    mut until: Option<Until>,
) -> Result<FinishedCopy, CopyError> {
    if until == Some(Until::LastFlush) {
        until = Some(CopyPlan::make(source, manifest, root, until).await?.last_flush()?);
    }
    let plan = CopyPlan::make(source, manifest, root, until).await?;
    plan.check(until)?;
    if let Some(Until::Second(wanted_s)) = until {
        plan.check_clock(source, manifest, wanted_s).await?;
    }
    let mut kept = Manifest::default();
    if let Some(base) = manifest.base() {
        copy_file((source.0, &path(source, base)), (target.0, &path(target, base)), 0..u64::MAX).await?;
        kept.replace_base(base.clone(), 0)?;
    }
    for (file, length) in manifest.increments().iter().zip(plan.lengths) {
        copy_file((source.0, &path(source, file)), (target.0, &path(target, file)), 0..length).await?;
        kept.push_increment(file.clone())?;
    }
    if let (Some(place), Some(last)) = (plan.cut, kept.increments().last()) {
        seal(target.0, &path(target, last), &place).await?;
    }
    // Without an end the copy gets a replication id of its own at its first start.
    // An end that another server has written past tells its records from ours.
    let end = manifest.increments().last().and_then(|last| last.end_offset);
    kept.set_end(end.filter(|end| plan.cut.is_none() && Some(*end) < plan.position));
    kept.lineage = manifest.lineage;
    kept.has_foreign_rules = manifest.has_foreign_rules;
    let flushes = plan.flushes.into_iter().filter(|flush| Some(*flush) < plan.position).collect();
    Ok(FinishedCopy { manifest: kept, position: plan.position, is_whole: plan.cut.is_none(), flushes })
}

fn path((_, folder): DiskFolder<'_>, file: &ManifestFile) -> String {
    format!("{folder}/{}", file.name)
}

/// How much of the files a copy takes.
#[derive(Default)]
struct CopyPlan {
    /// When the base was written, if it says so.
    base_s: Option<u64>,
    /// Bytes of each increment, up to the one in which the moment lies.
    lengths: Vec<u64>,
    /// The moment's place in the last of them.
    cut: Option<CutPoint>,
    position: Option<u64>,
    /// See [`CutPointFinder::may_be_later`].
    may_be_later: bool,
    /// The positions before the last flushes that the search has passed.
    flushes: Vec<u64>,
}

impl CopyPlan {
    async fn make(
        source: DiskFolder<'_>,
        manifest: &Manifest,
        root: Option<&Root>,
        until: Option<Until>,
    ) -> Result<Self, CopyError> {
        let (mut plan, mut before) = (Self::default(), PrecedingFile::Unknown);
        if let Some(root) = root {
            plan.base_s = RdbAuxFields::read(&root.header).created_s;
            plan.may_be_later = plan.base_s.is_none();
        } else if let Some(base) = manifest.base() {
            let path = path(source, base);
            let front = source.0.read_range(&path, 0, FRONT_BYTES).await.map_err(disk_error(&path))?;
            plan.base_s = RdbAuxFields::read(&front).created_s;
            // In the single file of an old server, records without times follow the snapshot.
            plan.may_be_later = plan.base_s.is_none() || !base.name.ends_with(".rdb");
        }
        for file in manifest.increments() {
            let path = path(source, file);
            let report = read(source.0, &path, before).await?;
            // The last one may be in the middle of a write.
            let is_in_write =
                manifest.increments().last() == Some(file) && matches!(report.verdict, AofVerdict::Torn(_));
            if report.verdict != AofVerdict::Sound && !is_in_write {
                return Err(CopyError::Damaged { path, report: report.to_string() });
            }
            let length = report.keep;
            before = report.then;
            if let Some(until) = until {
                plan.search(source.0, &path, length, until).await?;
            }
            plan.lengths.push(plan.cut.map_or(length, |place| place.keep));
            if let Some(place) = plan.cut {
                return Ok(Self { position: place.position(), ..plan });
            }
        }
        plan.position = before.sealer().map(|sealer| sealer.position());
        match (manifest.missing_bytes(plan.position), manifest.increments().last()) {
            (Some(bytes), Some(last)) if before != PrecedingFile::Foreign => {
                Err(RecoveryError::Short { path: path(source, last), bytes }.into())
            }
            _ => Ok(plan),
        }
    }

    /// Looks for the moment in the first `length` bytes of an increment.
    async fn search(&mut self, disk: &dyn Disk, path: &str, length: u64, until: Until) -> Result<(), CopyError> {
        let mut finder = CutPointFinder::new(until, 0).after(self.may_be_later);
        for offset in (0..length).step_by(PIECE) {
            let wanted = (length - offset).min(PIECE as u64) as usize;
            let found = finder.feed(&disk.read_range(path, offset, wanted).await.map_err(disk_error(path))?);
            self.cut =
                found.map_err(|error| CopyError::Damaged { path: path.to_owned(), report: error.to_string() })?;
            self.flushes.extend(finder.take_flushes());
            self.flushes.drain(..self.flushes.len().saturating_sub(FLUSHES_NAMED));
            if self.cut.is_some() {
                break;
            }
        }
        self.may_be_later = finder.may_be_later();
        Ok(())
    }

    /// Refuses a copy that would lack writes which are dated up to the moment, but follow later ones.
    async fn check_clock(&self, source: DiskFolder<'_>, manifest: &Manifest, wanted_s: u64) -> Result<(), CopyError> {
        let Some(cut) = self.cut else { return Ok(()) };
        let mut crossings = Crossings::default();
        let mut end = None;
        for file in &manifest.increments()[self.lengths.len() - 1..] {
            let path = path(source, file);
            let mut finder = CutPointFinder::new(Until::Second(wanted_s), 0).to_the_end(crossings);
            // Damage after the moment must not prevent a restore, so a file counts as far as it can be read.
            for offset in (0..source.0.length(&path).await.unwrap_or(0)).step_by(PIECE) {
                let Ok(piece) = source.0.read_range(&path, offset, PIECE).await else { break };
                if finder.feed(&piece).is_err() {
                    break;
                }
            }
            crossings = finder.crossings();
            end = finder.place().position().or(end);
        }
        if !crossings.has_gone_back {
            return Ok(());
        }
        let last = if crossings.is_past { crossings.last_end } else { end };
        Err(CopyError::ClockWentBack { wanted_s, first: cut.position(), last })
    }

    /// The position before the last flush, from a plan that has searched all files.
    fn last_flush(&self) -> Result<Until, CopyError> {
        // Another server's files may hold a later flush, which has no position.
        self.position.ok_or(CopyError::NoPositions)?;
        self.flushes.last().copied().map(Until::Position).ok_or(CopyError::NoFlush)
    }

    /// Refuses a copy that may hold data from after the moment.
    fn check(&self, until: Option<Until>) -> Result<(), CopyError> {
        match (until, self.base_s, self.position) {
            (Some(Until::Second(wanted_s)), Some(base_s), _) if base_s > wanted_s => {
                Err(CopyError::BeforeBase { base_s, wanted_s })
            }
            (Some(Until::Second(wanted_s)), ..) if self.may_be_later => {
                Err(CopyError::NoTimes(UndatedMoment { wanted_s, flushes: self.flushes.clone() }))
            }
            (Some(Until::Position(_)), _, None) => Err(CopyError::NoPositions),
            (Some(Until::Position(wanted)), _, Some(first)) if first > wanted => {
                Err(CopyError::BeforeStart { first, wanted })
            }
            _ => Ok(()),
        }
    }
}

async fn read(disk: &dyn Disk, path: &str, before: PrecedingFile) -> Result<AofReport, RecoveryError> {
    // Only as far as the file reaches now: a busy server may write faster than this reads.
    let length = disk.length(path).await.map_err(disk_error(path))?;
    let mut check = AofCheck::after(before);
    for offset in (0..length).step_by(PIECE) {
        let piece = disk.read_range(path, offset, PIECE).await.map_err(disk_error(path))?;
        check.feed(&piece);
        if piece.len() < PIECE {
            break;
        }
    }
    Ok(check.finish())
}

/// Seals what was kept of the last group, so that the copy is as sound as its source.
async fn seal(disk: &dyn Disk, path: &str, place: &CutPoint) -> Result<(), RecoveryError> {
    let Some(mut sealer) = place.sealer else { return Ok(()) };
    for offset in (place.from..place.keep).step_by(PIECE) {
        sealer.absorb(&disk.read_range(path, offset, PIECE).await.map_err(disk_error(path))?);
    }
    let mut seal = Vec::new();
    sealer.write_seal(&mut seal, sealer.position());
    append_all(&mut disk.append(path).await.map_err(disk_error(path))?, seal, path).await
}
