//! A member whose log has parted from its primary's drops its end, and goes on from its own files. It does that if
//! `undo` has met an obstacle.
//!
//! No file is truncated. The member loads its files up to the fork, and takes the result as it would take a snapshot: the old
//! files count until a new base replaces them. It takes the first record of the primary's next epoch in the same step. So by the
//! order of elections its log never gets shorter, and no peer takes it for a node that has lost data.

use super::history::check_epoch;
use super::primary_link::{PrimaryLink, TICK};
use super::receive_snapshot::{DataOrigin, replace_data};
use super::{CORE, LinkError};
use crate::role::news::PrimaryNews;
use crate::role::state::RoleState;
use simurgh_cluster::group::LinkReader;
use simurgh_cluster::replication::{CommandSplitter, PeerError};
use simurgh_kernel::{sim_hooks, time};
use simurgh_log::{Ancestry, AofStage, Fork, StreamEvent};
use simurgh_node::Node;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::encode_command;
use simurgh_protocol::sometimes;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::facts::GroupFact;
use simurgh_store::news::Topic;
use simurgh_store::persistence::cut_note::CutNote;
use simurgh_store::persistence::unload::{find_offset, load_files, put_back, settle_files, unload, until_freed};
use simurgh_store::persistence::{DataFolder, Store};
use std::sync::Arc;
use std::time::Duration;

/// A rewrite that another snapshot holds up must not keep the member from its link for longer than this.
const INCREMENT_PATIENCE: Duration = Duration::from_millis(500);

/// Asks the primary for its epochs, and compares them with this node's.
pub(super) async fn ask_for_fork(link: &mut PrimaryLink<'_>) -> Result<Option<Fork>, LinkError> {
    let mut request = Vec::new();
    encode_command(&mut request, [&b"REPLCONF"[..], b"simurgh-epochs", b"*"].into_iter());
    link.send(&request).await?;
    let line = link.read_line().await?;
    let text = String::from_utf8_lossy(&line);
    let id = text.strip_prefix('+').and_then(|words| ReplicationId::parse(words.split(' ').next()?.as_bytes()));
    let id = id.ok_or_else(|| PeerError::refused("REPLCONF", &line))?;
    Ok(link.node.store().log().fork_from(id, &Ancestry::parse(&text)))
}

/// All that a member needs from its primary to cut its log back.
pub(super) struct Rewound {
    fork: Fork,
    ancestry: Ancestry,
    /// An epoch begins with a SELECT, which has these bytes and this database.
    select: Vec<u8>,
    database: u32,
}

impl Rewound {
    /// Reads the first record on a link that continues from the fork.
    pub async fn read(link: &mut PrimaryLink<'_>, fork: Fork) -> Result<Self, LinkError> {
        let mut reader = LinkReader::default();
        let mut splitter = CommandSplitter::default();
        let mut stripped = 0;
        loop {
            reader.strip(&mut link.input, stripped);
            if let Some((args, bytes)) = splitter.split(&link.input)?.and_then(|commands| commands.iter().next()) {
                let number = args.get(1).filter(|_| args.is(0, "SELECT")).and_then(parse_i64);
                let database = number.and_then(|number| u32::try_from(number).ok());
                return Ok(Self {
                    fork,
                    ancestry: link.ancestry.clone().up_to(fork.offset),
                    select: bytes.to_vec(),
                    database: database.ok_or(PeerError::Malformed("an epoch that begins without SELECT"))?,
                });
            }
            stripped = link.input.len();
            link.receive(TICK).await?;
        }
    }

    /// Returns false if the files cannot supply the data at the fork, so that a full sync is needed.
    pub async fn perform(self, node: &Arc<Node>, epoch: u64) -> Result<bool, LinkError> {
        let store = node.store();
        let Fork { offset, next_id, .. } = self.fork;
        let before = store.log().head();
        if !unload_member(node, epoch).await? {
            return Err(LinkError::Refused("this node's append-only file does not hold its data yet".to_owned()));
        }
        tracing::warn!(
            "The group has not kept the last {} bytes of this node's log. It loads its files again without them",
            before.offset - offset
        );
        let loaded = match find_offset(store, offset).await {
            Ok(Some(end)) => {
                load_files(store, Some(end)).await.map(|loaded| (loaded, end)).map_err(|error| error.to_string())
            }
            Ok(None) => Err(format!("its increments do not have offset {offset}")),
            Err(error) => Err(error.to_string()),
        };
        check_epoch(node.store(), epoch)?;
        let Ok((mut loaded, end)) = loaded.inspect_err(|why| tracing::warn!("This node needs a full sync: {why}"))
        else {
            return Ok(false);
        };
        loaded.origin.database = self.database;
        let origin = DataOrigin {
            id: next_id,
            offset: offset + self.select.len() as u64,
            ancestry: &self.ancestry,
            is_own: true,
        };
        let note = CutNote { end, id: origin.id, offset: origin.offset };
        let is_noted = store.files().kept.note_cut(&DataFolder::of(store), note).await;
        RoleState::of(node).hear_primary(epoch, PrimaryNews::LoadedFiles);
        let before_cut = [store.log().bytes_before(self.fork), self.select].concat();
        replace_data(node, epoch, loaded, Some(origin)).await?;
        store.log().tell_stream(StreamEvent::KeptBeforeCut(before_cut));
        sometimes!(LogRewound);
        store.stats().group_log_cuts.add(1);
        sim_hooks::report_fact(|| GroupFact::Rewound {
            from: before.place(),
            fork: offset,
            to: store.log().head().place(),
        });
        if is_noted {
            until_increment_begins(node).await;
        }
        Ok(true)
    }
}

/// What a member applies before its next increment begins is only in the base, so a restore from the increments would lack it.
async fn until_increment_begins(node: &Node) {
    let begun = node.store().news().until(Topic::State, || node.store().log().status().stage != AofStage::Scheduled);
    let _ = time::timeout(INCREMENT_PATIENCE, begun).await;
}

/// Drops a member's data from memory. Returns false if it stays, because the files do not hold it.
pub(super) async fn unload_member(node: &Node, epoch: u64) -> Result<bool, LinkError> {
    let store = node.store();
    if !store.is_unloaded() && settle_files(store, CORE).await {
        {
            let mut held = store.snapshots().quiesce().await.suspend(store.shards()).await;
            check_epoch(node.store(), epoch)?;
            unload(store, &mut held);
        }
        until_freed(store).await;
    }
    Ok(store.is_unloaded())
}

/// Loads the data of an unloaded member as it was, because nothing has replaced it.
pub(super) async fn load_member(store: &Arc<Store>, role: &RoleState, epoch: u64) -> Result<(), LinkError> {
    tracing::info!("This member loads its own files again");
    let loaded = load_files(store, None).await?;
    let mut held = store.shards().suspend().await;
    check_epoch(store, epoch)?;
    role.hear_primary(epoch, PrimaryNews::LoadedFiles);
    put_back(store, &mut held, loaded);
    Ok(())
}
