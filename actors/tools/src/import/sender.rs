//! Sends keys to their primaries in batches, and sends again what a redirect, a failover or a broken connection has stopped.
//!
//! The primaries work on one batch while the next is gathered. A batch has keys of one database, and SELECT is confirmed
//! before it, so that no key can land in another database.

use super::checks::smallest_payload;
use super::job::{JobOutcome, KeyJob, SendMode};
use super::layout::TargetLayout;
use super::link::connect_durably;
use super::payload::{PreparedValue, ValueCodec};
use super::slices::SlicedKey;
use super::tally::Tally;
use super::watch::LossWatch;
use crate::group::access::GroupAccess;
use crate::pipeline::Pipeline;
use crate::remote::Refusal;
use crate::waiting::time_since;
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::read::RawKey;
use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

const BATCH_BYTES: usize = 512 << 10;
const BATCH_KEYS: usize = 2048;
/// A first redirect is followed at once. After this many rounds without a result, each further one waits.
const ROUNDS_WITHOUT_PAUSE: u32 = 2;
const ROUND_PAUSE: Duration = Duration::from_millis(50);

/// The jobs that wait for a batch, by database. Simurgh's snapshots change the database often, because they go shard by shard.
#[derive(Default)]
struct GatheredJobs {
    by_database: BTreeMap<u32, Vec<KeyJob>>,
    count: usize,
    bytes: usize,
}

impl GatheredJobs {
    fn add(&mut self, database: u32, job: KeyJob) {
        self.count += 1;
        self.bytes += job.bytes();
        self.by_database.entry(database).or_default().push(job);
    }

    fn is_full(&self) -> bool {
        self.count >= BATCH_KEYS || self.bytes >= BATCH_BYTES
    }

    fn take_largest(&mut self) -> Option<(u32, Vec<KeyJob>)> {
        let (&database, _) = self.by_database.iter().max_by_key(|(_, jobs)| jobs.len())?;
        let jobs = self.by_database.remove(&database)?;
        self.count -= jobs.len();
        self.bytes -= jobs.iter().map(KeyJob::bytes).sum::<usize>();
        Some((database, jobs))
    }
}

struct PrimaryLink {
    pipeline: Pipeline,
    /// The jobs whose replies are due, in order.
    awaited: Vec<KeyJob>,
}

pub struct KeySender<'a> {
    pub tally: &'a mut Tally,
    access: &'a GroupAccess,
    layout: TargetLayout,
    mode: SendMode,
    /// A larger value goes in slices.
    pub whole_bytes_max: usize,
    codec: ValueCodec,
    links: Vec<PrimaryLink>,
    watch: LossWatch,
    /// The payload of a dry run.
    stand_in: Vec<u8>,
    gathered: GatheredJobs,
    /// The database of the batch under way.
    database: u32,
    /// Jobs of the batch under way that need another request.
    unfinished: Vec<KeyJob>,
    /// Why the last of them was stopped. `None` if all have advanced.
    trouble: Option<String>,
}

impl<'a> KeySender<'a> {
    pub fn new(access: &'a GroupAccess, layout: TargetLayout, mode: SendMode, tally: &'a mut Tally) -> Self {
        Self {
            tally,
            access,
            layout,
            mode,
            whole_bytes_max: usize::MAX,
            codec: ValueCodec::new(),
            links: Vec::new(),
            watch: LossWatch::default(),
            stand_in: smallest_payload(),
            gathered: GatheredJobs::default(),
            database: 0,
            unfinished: Vec::new(),
            trouble: None,
        }
    }

    pub async fn add(&mut self, key: &RawKey<'_>, mut value: PreparedValue) -> Result<()> {
        if self.mode == SendMode::DryRun {
            value.payload = self.stand_in.clone();
        } else if key.unpacked_bytes.max(value.payload.len()) > self.whole_bytes_max
            && let Some(sliced) = SlicedKey::new(key, &self.codec, self.mode)?
        {
            drop(value);
            return self.send_slices(key.database, sliced).await;
        }
        let job = KeyJob::new(key, value, self.mode);
        if job.bytes() > BATCH_BYTES {
            // It must not stay in memory beside the next large value.
            self.begin_batch(key.database, vec![job]).await?;
            return self.settle().await;
        }
        self.gathered.add(key.database, job);
        if self.gathered.is_full()
            && let Some((database, jobs)) = self.gathered.take_largest()
        {
            self.begin_batch(database, jobs).await?;
        }
        Ok(())
    }

    async fn send_slices(&mut self, database: u32, mut sliced: SlicedKey) -> Result<()> {
        self.begin_batch(database, Vec::new()).await?;
        let (mut trouble_since_ns, timeout) = (None, self.access.timeout);
        loop {
            let trouble = match self.try_slices(&mut sliced).await {
                Ok(JobOutcome::Existed) => return self.tally.note_existing(database, &sliced.key),
                Ok(_) => break,
                Err(error) if error.is::<Refusal>() => return Err(error),
                Err(trouble) => trouble,
            };
            let since_ns = *trouble_since_ns.get_or_insert_with(time::monotonic_ns);
            ensure!(
                time_since(since_ns) < timeout,
                "the target has not taken the keys within {timeout:?}: {trouble:#}"
            );
            time::sleep(ROUND_PAUSE).await;
            let _ = self.layout.refresh(self.access).await;
        }
        self.tally.imported += 1;
        Ok(())
    }

    async fn try_slices(&mut self, sliced: &mut SlicedKey) -> Result<JobOutcome> {
        let address = self.layout.chart.primary_of(sliced.slot).cloned();
        let address = address.with_context(|| format!("no group owns slot {}", sliced.slot))?;
        // A refusal of SELECT or of the login may end with a failover.
        let mut pipeline = self.take_pipeline(&address).await.map_err(|error| anyhow!("{error:#}"))?;
        let sent = sliced.send(&mut pipeline, self.whole_bytes_max);
        let outcome = self.layout.unless_replaced(self.access, &address, sent).await?;
        self.links.push(PrimaryLink { pipeline, awaited: Vec::new() });
        Ok(outcome)
    }

    /// Waits until every key is in the target. The returned watch tells whether one was lost there.
    pub async fn finish(mut self) -> Result<LossWatch> {
        while let Some((database, jobs)) = self.gathered.take_largest() {
            self.begin_batch(database, jobs).await?;
        }
        self.settle().await?;
        self.tally.flush_list()?;
        Ok(self.watch)
    }

    async fn begin_batch(&mut self, database: u32, jobs: Vec<KeyJob>) -> Result<()> {
        self.settle().await?;
        self.database = database;
        self.dispatch(jobs).await;
        Ok(())
    }

    /// Brings the batch under way to its end.
    async fn settle(&mut self) -> Result<()> {
        self.collect().await?;
        let (start_ns, timeout, mut rounds) = (time::monotonic_ns(), self.access.timeout, 0);
        while !self.unfinished.is_empty() {
            if let Some(trouble) = self.trouble.take() {
                ensure!(
                    time_since(start_ns) < timeout,
                    "the target has not taken the keys within {timeout:?}: {trouble}"
                );
                rounds += 1;
                if rounds > ROUNDS_WITHOUT_PAUSE {
                    time::sleep(ROUND_PAUSE).await;
                }
                if !self.unfinished.iter().all(KeyJob::needs_asking) {
                    // The next round asks another node.
                    let _ = self.layout.refresh(self.access).await;
                }
            }
            let jobs = take(&mut self.unfinished);
            self.dispatch(jobs).await;
            self.collect().await?;
        }
        Ok(())
    }

    async fn dispatch(&mut self, jobs: Vec<KeyJob>) {
        let mut shares: Vec<(HostPort, Vec<KeyJob>)> = Vec::new();
        for job in jobs {
            let Some(address) =
                job.detour.as_ref().map(|detour| &detour.address).or(self.layout.chart.primary_of(job.slot))
            else {
                self.trouble = Some(format!("no group owns slot {}", job.slot));
                self.unfinished.push(job);
                continue;
            };
            match shares.iter_mut().find(|(known, _)| known == address) {
                Some((_, share)) => share.push(job),
                None => shares.push((address.clone(), vec![job])),
            }
        }
        for (address, share) in shares {
            self.send(&address, share).await;
        }
    }

    async fn send(&mut self, address: &HostPort, mut jobs: Vec<KeyJob>) {
        let mut pipeline = match self.take_pipeline(address).await {
            Ok(pipeline) => pipeline,
            Err(error) => {
                self.trouble = Some(format!("{error:#}"));
                jobs.iter_mut().for_each(|job| job.detour = None);
                return self.unfinished.append(&mut jobs);
            }
        };
        jobs.iter().for_each(|job| job.queue(&mut pipeline));
        match self.layout.unless_replaced(self.access, address, pipeline.send()).await {
            Ok(()) => self.links.push(PrimaryLink { pipeline, awaited: jobs }),
            Err(error) => self.lose_replies(jobs, &error),
        }
    }

    /// A pipeline that is in the batch's database. It counts as broken unless it is put back.
    async fn take_pipeline(&mut self, address: &HostPort) -> Result<Pipeline> {
        let mut pipeline = match self.links.iter().position(|link| link.pipeline.server.url.address == *address) {
            Some(index) => self.links.swap_remove(index).pipeline,
            None => {
                let (server, info) = connect_durably(self.access, address).await?;
                self.watch.note(address, info);
                Pipeline::new(server)
            }
        };
        pipeline.select(self.database);
        let selected = self.layout.unless_replaced(self.access, address, pipeline.exchange()).await;
        self.tally.broken_connections += u64::from(selected.as_ref().is_err_and(|error| !error.is::<Refusal>()));
        selected?;
        Ok(pipeline)
    }

    fn lose_replies(&mut self, jobs: Vec<KeyJob>, error: &anyhow::Error) {
        self.tally.broken_connections += 1;
        self.trouble = Some(format!("{error:#}"));
        for mut job in jobs {
            job.lose_reply();
            self.unfinished.push(job);
        }
    }

    /// Reads all replies that are due.
    async fn collect(&mut self) -> Result<()> {
        for PrimaryLink { mut pipeline, awaited } in take(&mut self.links) {
            let address = pipeline.server.url.address.clone();
            let mut replies = Vec::with_capacity(awaited.len());
            let read_all = async {
                while let Some(reply) = pipeline.next_reply().await? {
                    replies.push(reply);
                }
                Ok(())
            };
            let read = self.layout.unless_replaced(self.access, &address, read_all).await;
            let mut replies = replies.into_iter();
            let mut unanswered = Vec::new();
            for job in awaited {
                // ASKING has a reply of its own, which is skipped.
                match replies.nth(usize::from(job.needs_asking())) {
                    Some(reply) => self.take_reply(job, reply, &address)?,
                    None => unanswered.push(job),
                }
            }
            match read {
                Ok(()) => self.links.push(PrimaryLink { pipeline, awaited: Vec::new() }),
                Err(error) => self.lose_replies(unanswered, &error),
            }
        }
        Ok(())
    }

    fn take_reply(&mut self, mut job: KeyJob, reply: Value, from: &HostPort) -> Result<()> {
        match job.take_reply(reply, from, &self.codec)? {
            JobOutcome::Imported => {
                self.tally.imported += 1;
                self.tally.demand.add(job.slot, job.footprint);
            }
            JobOutcome::Confirmed => {
                self.tally.imported += 1;
                self.tally.confirmed += 1;
            }
            JobOutcome::Existed => self.tally.note_existing(self.database, &job.key)?,
            JobOutcome::Uncertain => {
                self.tally.uncertain += 1;
                self.tally.note_existing(self.database, &job.key)?;
            }
            JobOutcome::Advanced => self.unfinished.push(job),
            JobOutcome::Delayed(reason) => {
                self.trouble = Some(reason);
                self.unfinished.push(job);
            }
        }
        Ok(())
    }
}
