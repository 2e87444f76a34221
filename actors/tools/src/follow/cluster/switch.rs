//! Tells the operator whether it is safe to switch, and switches on their order.
//!
//! The order is a message on a channel of the target. So it can come from any terminal or script, also when the tool runs
//! in the background or in a container.

use super::super::client_command;
use super::super::comparison::{Divergence, compare_all, compare_keys, draw};
use super::super::differences::Severity;
use super::super::progress::show_progress;
use super::ClusterMove;
use super::compare::ClusterPair;
use super::indexes::Stage;
use super::source::SourceWatch;
use crate::remote::{RemoteServer, text_of};
use crate::waiting::time_since;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use simurgh_kernel::{random, time};
use simurgh_protocol::resp::decode::Value;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(100);
/// How many keys are compared while the source is paused.
const PAUSED_SAMPLES: u64 = 100;
/// And for how long.
const PAUSED_SAMPLING: Duration = Duration::from_millis(500);
/// The pause ends by itself if the tool is killed during the switch.
const SWITCH_PAUSE: Duration = Duration::from_secs(60);
/// The switch is given up well before that.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(30);
/// After the switch, a write at the source would be lost.
const FINAL_PAUSE_HOURS: u64 = 24;
const MEND: &str = "Do not switch. Mend this:";

impl ClusterMove<'_> {
    /// Returns once the switch is done. A comparison or a switch that fails leaves the copy running, unless it is wrong.
    pub(super) async fn obey_until_switch(&self) -> Result<()> {
        let channel = format!("simurgh-follow-{:016x}", random::entropy_u64());
        let mut listener = RemoteServer::connect(self.target.primaries[0].url.clone(), self.tls).await?;
        listener.ask(&["SUBSCRIBE", &channel]).await.context("the order to switch comes as a message")?;
        let publish = format!("  {} publish {channel}", client_command(&listener.url, self.tls_options));
        let mut order = "compare".to_owned();
        let mut has_compared = false;
        loop {
            self.wait_for_snapshots().await;
            let result = match order.as_str() {
                "compare" => self.compare(&publish).await.inspect(|()| has_compared = true),
                "switch" if !has_compared => Err(anyhow!("the keys have not been compared")),
                "switch" => match self.switch().await {
                    Ok(()) => return Ok(()),
                    Err(error) => Err(error),
                },
                _ => Err(anyhow!("the orders are compare and switch")),
            };
            if let Err(error) = result {
                self.source.resume(self.tls).await.iter().for_each(|leftover| self.say(leftover));
                ensure!(!error.is::<Divergence>(), error);
                self.say(&format!("Cannot {order} now: {error:#}. The copy goes on. To compare again:"));
                self.say(&format!("{publish} compare"));
            }
            // The operator may take hours. The copy notices a target that is gone.
            let message = listener.connection.read().await?;
            let Value::Array(message) = message else { bail!("the target sends no messages") };
            order = message.last().map(text_of).unwrap_or_default().to_lowercase();
        }
    }

    async fn wait_for_snapshots(&self) {
        loop {
            let shards = &self.source.shards;
            let done = shards.iter().filter(|shard| shard.applied.borrow().is_some()).count();
            if done == shards.len() {
                return show_progress("");
            }
            let keys: u64 = shards.iter().map(|shard| shard.copied_keys.get()).sum();
            show_progress(&format!("copying: {keys} keys, {done} of {} shards done", shards.len()));
            time::sleep(POLL).await;
        }
    }

    /// `publish` is the command that sends an order, without the order.
    async fn compare(&self, publish: &str) -> Result<()> {
        let mut pair = ClusterPair::connect(self).await?;
        // The second round covers the writes during the first.
        pair.catch_up().await?;
        pair.catch_up().await?;
        let (original, copy) = pair.count().await?;
        let compared = compare_all(&mut pair, self.accepted).await?;
        self.judge(&compared.losses)?;
        let differences = pair.compare_servers().await?;
        self.say(&format!("Keys: {} on the source, {} on the target.", original.total(), copy.total()));
        self.say(&compared.summary());
        differences.verdict(MEND).iter().for_each(|line| self.say(line));
        if differences.has(Severity::Danger) {
            self.say("Then compare again:");
            self.say(&format!("{publish} compare"));
        } else {
            self.say(&format!("{publish} switch"));
        }
        Ok(())
    }

    /// After an error the source may be paused.
    async fn switch(&self) -> Result<()> {
        let mut pair = ClusterPair::connect(self).await?;
        let differences = pair.compare_servers().await?;
        differences.list(Severity::Danger, MEND).iter().for_each(|line| self.say(line));
        ensure!(!differences.has(Severity::Danger), "it would lose data or break clients");
        // RANDOMKEY may never return on a paused Redis whose keys have all expired.
        let keys = draw(&mut pair.sources, PAUSED_SAMPLES).await?;
        pair.catch_up().await?;
        let start_ns = time::monotonic_ns();
        let paused = async {
            self.source.pause(&mut pair.sources, SWITCH_PAUSE).await?;
            self.settle(&mut pair).await?;
            let count = pair.compare_counts().await?;
            let sampled = compare_keys(&mut pair, &keys, PAUSED_SAMPLING, self.accepted).await?;
            self.judge(&sampled.losses)?;
            let obstacle = pair.copy_functions().await?;
            if let Some(obstacle) = obstacle.or(self.copy_indexes(&mut pair.targets, Stage::Switch).await?) {
                bail!("{}", obstacle.trim_end_matches('.'));
            }
            self.source.pause(&mut pair.sources, Duration::from_secs(FINAL_PAUSE_HOURS * 3600)).await?;
            self.settle(&mut pair).await?;
            Ok((count, sampled.equal))
        };
        let result = time::timeout(SWITCH_TIMEOUT, paused).await;
        let (count, equal) = result.map_err(|_| anyhow!("it has taken more than {SWITCH_TIMEOUT:?}"))??;
        let milliseconds = time_since(start_ns).as_millis();
        self.say(&format!(
            "Switched in {milliseconds} ms: both clusters have {count} keys, and {equal} sampled keys are equal."
        ));
        Ok(())
    }

    /// Waits for the paused primaries' last writes, and makes sure that no other node has taken any.
    async fn settle(&self, pair: &mut ClusterPair<'_>) -> Result<()> {
        ensure!(SourceWatch::new(self).survey().await?, "a primary of the source has changed, or does not answer");
        pair.catch_up().await?;
        self.target.check_unchanged(&mut pair.targets).await
    }

    pub(super) fn tell_of_switch(&self) {
        self.say(&format!("Point the clients at {}, and shut the source down.", self.target.primaries[0].url.address));
        self.say(&format!("Its primaries hold all writes for {FINAL_PAUSE_HOURS} hours. To go back to them instead:"));
        for shard in &self.source.shards {
            self.say(&format!("  {} client unpause", client_command(&shard.url(), self.tls_options)));
        }
    }
}
