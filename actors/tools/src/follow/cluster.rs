//! Moves a running cluster into a Simurgh cluster. Nodes of a cluster follow no other server, so the tool is the link: it is a
//! replica of each source shard and a client of each target primary, and runs until the switch.
//!
//! | file | subject |
//! | --- | --- |
//! | `source`, `target` | the two clusters, and the watch on the source's slots and primaries |
//! | `shard` | the copy of one shard: `link` reads, `replay` translates the stream, `writer` routes |
//! | `indexes` | the copy of the search indexes' definitions |
//! | `compare`, `switch` | the verdict, and the operator's orders |

mod compare;
mod indexes;
mod link;
mod replay;
mod shard;
mod source;
mod switch;
mod target;
mod writer;

use super::comparison::Divergence;
use super::differences::differing_defaults;
use crate::moving::{judge, settings_of};
use crate::remote::RemoteServer;
use crate::tls_options::TlsOptions;
use crate::together::{Task, first_of};
use anyhow::{Result, bail};
use shard::ShardCopy;
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::signal::Signals;
use simurgh_store::verdict::{Accepted, Verdict};
use source::{SourceCluster, SourceWatch};
use target::TargetCluster;

/// What all parts of a move share.
pub struct ClusterMove<'a> {
    source: SourceCluster,
    target: TargetCluster,
    tls: Option<&'a TlsClient>,
    tls_options: &'a TlsOptions,
    accepted: Accepted,
    print: &'a dyn Fn(&str),
}

impl<'a> ClusterMove<'a> {
    /// Learns both clusters from one node of each, and refuses a target that cannot take the source. Changes nothing.
    pub async fn plan(
        mut source: RemoteServer,
        mut target: RemoteServer,
        (tls, tls_options): (Option<&'a TlsClient>, &'a TlsOptions),
        accepted: Accepted,
        print: &'a dyn Fn(&str),
    ) -> Result<Self> {
        judge(&differing_defaults(&settings_of(&mut source).await?, &settings_of(&mut target).await?), accepted)?;
        let source = SourceCluster::discover(&mut source).await?;
        let target = TargetCluster::discover(&mut target).await?;
        let planned = Self { source, target, tls, tls_options, accepted, print };
        SourceWatch::new(&planned).survey().await?;
        for warning in planned.target.check(&planned.source, tls).await? {
            planned.say(&format!("warning: {warning}."));
        }
        Ok(planned)
    }

    /// Copies and follows until the switch. However it ends, the target leaves import mode.
    pub async fn run(&self) -> Result<()> {
        let mut signals = Signals::catch()?;
        let interrupted = async move {
            signals.next().await;
            bail!("stopped by a signal before the switch")
        };
        let result = first_of(vec![Box::pin(interrupted), Box::pin(self.follow())]).await;
        let mut leftovers = self.target.end_import(self.tls).await;
        if result.is_err() {
            leftovers.extend(self.source.resume(self.tls).await);
            self.say("The target holds an incomplete copy. Send FLUSHALL and FUNCTION FLUSH to its primaries before the next run.");
        } else {
            self.tell_of_switch();
        }
        leftovers.iter().for_each(|leftover| self.say(leftover));
        result?;
        if leftovers.is_empty() { Ok(()) } else { bail!("the data has moved, but the target is still in import mode") }
    }

    async fn follow(&self) -> Result<()> {
        let _import_connections = self.target.begin_import(self.tls).await?;
        let (shards, groups) = (self.source.shards.len(), self.target.primaries.len());
        self.say(&format!(
            "Copying {shards} shards into {groups} groups. This command is the link: keep it running until the switch."
        ));
        let mut tasks: Vec<Task<'_, Result<()>>> =
            vec![Box::pin(SourceWatch::new(self).run()), Box::pin(self.obey_until_switch())];
        for shard in &self.source.shards {
            tasks.push(Box::pin(async move { ShardCopy::new(self, shard).await?.run().await }));
        }
        first_of(tasks).await
    }

    /// Ends the move at losses, unless they are accepted.
    fn judge(&self, verdict: &Verdict) -> Result<()> {
        let lines = judge(verdict, self.accepted).map_err(|error| Divergence(format!("Do not switch: {error}")))?;
        lines.iter().for_each(|line| self.say(line));
        Ok(())
    }

    /// Prints a line, which may quote a server.
    fn say(&self, line: &str) {
        super::progress::show_progress("");
        (self.print)(&line.replace(char::is_control, " "));
    }
}

/// The error for every sign that the source's slots are on the move.
fn slots_move(sign: impl std::fmt::Display) -> anyhow::Error {
    let advice = "Let the move end, or mend it with `redis-cli --cluster fix`. Then begin again";
    Divergence(format!("slots move at the source: {sign}. {advice}")).into()
}
