//! BGSAVE, SAVE, LASTSAVE and BGREWRITEAOF. The handler makes the cut with all shards held, so the snapshot includes
//! the client's earlier writes. The snapshotter does the rest.

use simurgh_kernel::sync::oneshot;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::snapshotter::{SnapshotError, SnapshotJob, SnapshotOutcome};

const SAVING: CommandError = CommandError::Text("ERR Background save already in progress");
const REWRITING: CommandError = CommandError::Text(
    "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE \
     whenever possible.",
);
const SAVE_CANCELLED: CommandError = CommandError::Text("ERR the save was cancelled, as by FLUSHALL or a stop");
const NOTHING_TO_CANCEL: CommandError =
    CommandError::Text("ERR Background saving is currently not in progress or scheduled");

/// Makes the cut. The client's changes under this hold are appended first, because the snapshot includes them.
pub(super) fn begin(
    client: &mut Client,
    shards: &mut dyn Shards,
    job: SnapshotJob,
) -> Option<oneshot::Receiver<SnapshotOutcome>> {
    client.commit_so_far(shards);
    let ended = client.node.store().begin_snapshot(&mut client.node.store().shards().of_command(shards), job);
    // If this cut starts the append-only file, the rest of the hold belongs in it.
    client.effects.recording |= client.node.store().log().records_changes();
    ended
}

/// Refuses a save beside another one, or of data that is not in memory.
fn check_save(store: &Store) -> Result<(), CommandError> {
    if store.is_unloaded() {
        return Err(CommandError::Text("LOADING Redis is loading the dataset in memory"));
    }
    if store.snapshots().status().is_saving() { Err(SAVING) } else { Ok(()) }
}

/// BGSAVE \[SCHEDULE | CANCEL\].
pub fn bgsave(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (mut schedules, node) = (false, client.node.clone());
    match args.len() {
        1 => {}
        2 if args.is(1, "SCHEDULE") => schedules = true,
        2 if args.is(1, "CANCEL") => {
            let was_active = node.store().snapshots().status().is_active(SnapshotJob::Save);
            // The last snapshot of a stop is no background save, and the stop would be refused without it.
            if node.store().pause().has_fence(WriteFence::FinalSnapshot)
                || !node.store().snapshots().cancel(SnapshotJob::Save)
            {
                return Err(NOTHING_TO_CANCEL);
            }
            client.reply.simple(if was_active {
                "Background saving cancelled"
            } else {
                "Scheduled background saving cancelled"
            });
            return Ok(());
        }
        _ => return Err(CommandError::Syntax),
    }
    check_save(node.store())?;
    // Half of a transaction must not be part of a snapshot.
    if !client.session.rules.is_nested && begin(client, shards, SnapshotJob::Save).is_some() {
        client.reply.simple("Background saving started");
    } else if schedules || client.session.rules.is_nested {
        node.store().snapshots().schedule(SnapshotJob::Save);
        client.reply.simple("Background saving scheduled");
    } else {
        return Err(REWRITING);
    }
    Ok(())
}

/// SAVE: a BGSAVE that answers when the file is on the disk. Other clients are served meanwhile.
pub fn save(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let node = client.node.clone();
    check_save(node.store())?;
    let ended = begin(client, shards, SnapshotJob::Save).ok_or(REWRITING)?;
    let saved = async {
        ended.await.unwrap_or(Err(SnapshotError::Cancelled)).map_err(|error| match error {
            SnapshotError::Cancelled => SAVE_CANCELLED,
            SnapshotError::Disk { .. } | SnapshotError::Switch(_) => CommandError::Text("ERR"),
        })
    };
    LateReply::confirm(client, GivenUp::WhenKilled, saved)
}

/// LASTSAVE: when the last snapshot was finished.
pub fn lastsave(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let last_save_s = client.node.store().snapshots().status().last_save_s;
    client.reply.integer(last_save_s);
    Ok(())
}

/// BGREWRITEAOF.
pub fn bgrewriteaof(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let node = client.node.clone();
    // Checkpoints begin by themselves at any time, so one that is running is no reason to refuse.
    if node.store().engine().is_none() && node.store().snapshots().status().is_active(SnapshotJob::Rewrite) {
        return Err(CommandError::Text("ERR Background append only file rewriting already in progress"));
    }
    if !client.session.rules.is_nested && begin(client, shards, SnapshotJob::Rewrite).is_some() {
        client.reply.simple("Background append only file rewriting started");
    } else {
        node.store().snapshots().schedule(SnapshotJob::Rewrite);
        client.reply.simple("Background append only file rewriting scheduled");
    }
    Ok(())
}

/// HASHSEED. It is for administrators only, because whoever has the seed can make keys that collide.
pub fn hash_seed(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.node.store().engine().ok_or(CommandError::Text("ERR HASHSEED needs a storage engine"))?;
    client.reply.integer(client.node.store().hash_seed().cast_signed());
    Ok(())
}

/// COMPACT.
pub fn compact(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let engine = client.node.store().engine().ok_or(CommandError::Text("ERR COMPACT needs a storage engine"))?;
    if !engine.kind.can_shrink() {
        return Err(CommandError::Text(
            "ERR the file of LMDB cannot shrink, and its free pages are used again. `simurgh backup` makes a compact copy",
        ));
    }
    engine.want_compaction();
    client.reply.ok();
    Ok(())
}
