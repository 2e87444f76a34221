//! FT.DROPINDEX DD in a cluster: each group deletes the documents in the slots that it serves.

use super::choice::Choice;
use super::claim::{Claim, slots_of};
use super::gathering::{Asked, ask_primary, gather};
use super::wire::{self, Response, Share, Slots};
use crate::access::{Access, Failure};
use crate::definitions::{as_one_record, delete_documents};
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::execution::commit::catch_up_indexes;
use simurgh_protocol::{Args, CommandError};
use simurgh_search::Definition;
use simurgh_storage::Shards;
use simurgh_storage::feed::INDEXED_DATABASE;

/// Deletes the documents of an index in all groups. It begins only if all of them answer.
pub(super) async fn delete_everywhere(node: &Node, definition: &Definition, choice: Choice) -> Result<(), Failure> {
    let assigned = node.slots().routes().ok_or(CommandError::ClusterDown)?.assignment.map.assigned_slots();
    let (name, slots) = (definition.name(), slots_of(definition).intersection(&assigned));
    let probe = |group, share: Share| -> Asked<'_, ()> {
        Box::pin(async move {
            ask_primary(node, None, group, ("FT._CATALOG", &[])).await?;
            Ok(Response::Served(share.slots, None))
        })
    };
    gather(node, slots.clone(), false, &probe).await?;
    let ask = |group, share: Share| -> Asked<'_, ()> {
        Box::pin(async move {
            let reply =
                ask_primary(node, None, group, ("FT._DROPDOCS", &[&wire::encode(&(share, choice)), name])).await?;
            Ok(wire::decode(&reply)?)
        })
    };
    match gather(node, slots, false, &ask).await {
        Err(Failure::Error(error)) => {
            Err(CommandError::Owned(format!("{error}. Some documents may be deleted: repeat the command")).into())
        }
        outcome => outcome.map(drop),
    }
}

/// `FT._DROPDOCS share index`: one group's part of that. All shards are held, so its slots stand still.
pub fn drop_documents(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    Access::check_peer(client, args, INDEXED_DATABASE, true)?;
    let (share, choice): (Share, Choice) = wire::question_of(args)?;
    choice.adopt(client);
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
