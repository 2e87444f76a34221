//! A replica of Redis or Valkey drops a command that it lacks, with the rest of its transaction, and still acknowledges it.
//!
//! So its link ends before such a command. The replica must then make a full sync, which is refused for as long as the data has
//! something that it cannot read.

use super::LinkError;
use super::replica_link::ReplicaLink;
use simurgh_cluster::replication::CommandSplitter;
use simurgh_protocol::Args;

/// The commands of Redis 8.8 that record a stream's producers and released entries.
const NEWEST_STREAM_COMMANDS: [&str; 3] = ["XIDMPRECORD", "XCFGSET", "XNACK"];
const KEPT_BYTES_MAX: usize = 1 << 20;

/// Redis 8.8 records a producer within `XADD`, before the id, and a replica of ours passes that on unchanged.
fn is_newest_command(args: &Args<'_>) -> bool {
    if !args.is(0, "XADD") {
        return NEWEST_STREAM_COMMANDS.iter().any(|name| args.is(0, name));
    }
    let mut at = 2;
    loop {
        if ["MAXLEN", "MINID", "LIMIT"].iter().any(|name| args.is(at, name)) {
            at += if args.is(at + 1, "=") || args.is(at + 1, "~") { 3 } else { 2 };
        } else if ["NOMKSTREAM", "KEEPREF", "DELREF", "ACKED"].iter().any(|name| args.is(at, name)) {
            at += 1;
        } else {
            return args.is(at, "IDMP") || args.is(at, "IDMPAUTO");
        }
    }
}

/// Looks for those commands in the bytes that a link sends.
#[derive(Default)]
pub(super) struct StreamWatch {
    splitter: CommandSplitter,
    /// The beginning of a command or a transaction.
    unfinished: Vec<u8>,
}

impl StreamWatch {
    fn finds_newest_command(&mut self, bytes: &[u8]) -> Result<bool, LinkError> {
        self.unfinished.extend_from_slice(bytes);
        let mut checked = 0;
        while let Some(commands) = self.splitter.split(&self.unfinished[checked..])? {
            if commands.iter().any(|(args, _)| is_newest_command(&args)) {
                return Ok(true);
            }
            checked += commands.bytes.len();
        }
        if checked > 0 {
            self.unfinished.drain(..checked);
            self.unfinished.shrink_to(KEPT_BYTES_MAX);
        }
        Ok(false)
    }
}

impl ReplicaLink<'_> {
    /// Whether the replica is Redis or Valkey while a plug-in is loaded.
    pub(super) fn lacks_plugins(&self) -> bool {
        self.profile.is_foreign_server() && self.node.scripting.plugins_version() != 0
    }

    /// Fails if the replica may drop a write among these next bytes of the stream.
    pub(super) async fn check_applicable(&mut self, bytes: &[u8]) -> Result<(), LinkError> {
        let why = if self.lacks_plugins() {
            "a plug-in is loaded, whose writes it would drop"
        } else if let Some(watch) = &mut self.watch
            && watch.finds_newest_command(bytes)?
        {
            if self.wait(Box::pin(self.reads_newest_streams())).await? {
                self.watch = None;
                return Ok(());
            }
            "it would drop XADD IDMP, XCFGSET or XNACK, which need Redis 8.8"
        } else {
            return Ok(());
        };
        self.node.store.replication.hear_replica(self.client.id, |replica| replica.needs_full_sync = true);
        Err(LinkError::Refused(why.to_owned()))
    }
}
