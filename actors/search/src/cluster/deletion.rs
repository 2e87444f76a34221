//! FT.DROPINDEX DD in a cluster: each group deletes the documents in the slots that it serves.

use super::claim::Claim;
use super::gathering::{Asked, ask_primary, gather};
use super::wire::{self, Response, Share, Slots};
use crate::access::Failure;
use crate::definitions::{as_one_record, delete_documents};
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::execution::commit::catch_up_indexes;
use simurgh_protocol::{Args, CommandError, SlotSet};
use simurgh_storage::Shards;

/// Deletes the documents of the index with this name in all groups.
pub(super) async fn delete_everywhere(node: &Node, name: &[u8]) -> Result<(), Failure> {
    let ask = |group, share: Share| -> Asked<'_, ()> {
        Box::pin(async move {
            let reply = ask_primary(node, None, group, ("FT._DROPDOCS", &[&wire::encode(&share), name])).await?;
            Ok(wire::decode(&reply)?)
        })
    };
    gather(node, SlotSet::all(), false, &ask).await.map(drop)
}

/// `FT._DROPDOCS share index`: one group's part of that. All shards are held, so its slots stand still.
pub fn drop_documents(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    let share: Share = wire::decode(args.at(1)).map_err(|reason| CommandError::Owned(format!("ERR {reason}")))?;
    let slots = Claim::stake(&client.node, &share, false).slots;
    catch_up_indexes(client, shards);
    let response: Response<()> =
        match as_one_record(client, |client| delete_documents(client, args.at(2), Some(&slots), shards)) {
            Ok(()) => Response::Served(Slots(slots), None),
            Err(failure) => Response::Failed(failure.report(client).to_string()),
        };
    client.reply.bulk(&wire::encode(&response));
    Ok(())
}
