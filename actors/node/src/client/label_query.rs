//! Runs the commands that find time series by their labels.
//!
//! All shards are held only to select the series, which copies no sample. A long query is then computed by a worker, as a
//! [`DeferredRead`].

use crate::client::Client;
use crate::client::deferred::{Conclusion, DeferredRead};
use crate::node::Node;
use crate::readers::ReadWork;
use simurgh_kernel::blocking;
use simurgh_protocol::acl::{AclRequest, AclUser};
use simurgh_protocol::command::lookup;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::Shards;
use simurgh_storage::series::{LabelQuery, Part, Selection};
use std::sync::Arc;

const SHARDED: CommandError =
    CommandError::Text("CROSSSLOT This query needs other nodes, so it cannot run in a transaction or script");

/// Answers a request, or lets its client wait for a worker. The caller [concludes](DeferredRead::conclude) such a wait.
pub fn run_label_query(
    client: &mut Client,
    args: &Args<'_>,
    shards: &mut dyn Shards,
    query: LabelQuery,
) -> Result<(), CommandError> {
    let selection = select(client, args, shards, &query)?;
    if !selection.is_long() || !DeferredRead::is_possible(client) {
        return answer(&query, selection, &mut client.reply);
    }
    defer(client, query, selection, shards.last_position());
    Ok(())
}

/// `position` is that of the latest change that the selection may have seen.
fn defer(client: &mut Client, query: LabelQuery, selection: Selection, position: u64) {
    let (node, mut reply) = (client.node.clone(), client.reply.for_part());
    let epoch = node.store.replication().epoch();
    DeferredRead::start(client, async move {
        let work = move |selection| answer(&query, selection, &mut reply).map(|()| reply);
        let answered = on_worker(&node, selection, work).await;
        Box::new(move |client: &mut Client| {
            DeferredRead::hold_reply_of_epoch(client, epoch, position)?;
            answered.map(|reply| client.reply.append(&reply))
        }) as Conclusion
    });
}

/// Computes a long selection when it has its turn.
pub async fn on_worker<T: Send + 'static>(
    node: &Node,
    selection: Selection,
    work: impl FnOnce(Selection) -> Result<T, CommandError> + Send + 'static,
) -> Result<T, CommandError> {
    node.stats.long_commands.add(1);
    let (is_cold, steps) = (selection.is_cold(), selection.steps());
    let turn = node.readers.turn(if is_cold { ReadWork::Cold } else { ReadWork::Steps(steps) }).await;
    // The worker keeps the turn, because it goes on if the query is given up.
    let work = move || (work(selection), turn).0;
    if is_cold { blocking::read(work).await } else { blocking::compute(work).await }
}

/// Whether this node may answer from its own keys. In a cluster its group must have all slots, and a replica also needs READONLY.
pub fn can_answer_alone(client: &Client) -> bool {
    let has_all_slots = || client.node.slots.routes().is_some_and(|routes| routes.assignment.map.is_unsharded());
    let may_read_copy = || !client.node.store.replication().is_replica() || client.shared.reads_on_replica();
    client.live().config.cluster.is_none() || (has_all_slots() && may_read_copy())
}

fn select(
    client: &mut Client,
    args: &Args<'_>,
    shards: &mut dyn Shards,
    query: &LabelQuery,
) -> Result<Selection, CommandError> {
    if !can_answer_alone(client) {
        return Err(if client.session.rules.is_nested { SHARDED } else { CommandError::ClusterDown });
    }
    let check = ReadCheck::of(client);
    client.with_context(shards, None, |cx| Selection::take(cx, query, None, &|key| check.allows(args, key)))
}

/// Tells whether a client's user may see the keys that a request has found.
pub struct ReadCheck {
    /// `None` if everything is allowed.
    user: Option<Arc<AclUser>>,
    database: usize,
    databases: usize,
}

impl ReadCheck {
    /// With the rights that the client has now.
    pub fn of(client: &Client) -> Self {
        let user = client.session.identity.user.clone().filter(|user| !user.is_unrestricted());
        Self { user, database: client.session.database, databases: client.node.store.layout().databases }
    }

    /// `args` is an admitted request, which has its command's original name.
    pub fn allows(&self, args: &Args<'_>, key: &[u8]) -> bool {
        let Some(user) = &self.user else { return true };
        let request = |command| AclRequest { command, args: *args, database: self.database, databases: self.databases };
        lookup(args.at(0), None).command().is_some_and(|command| user.allows_found_key(&request(command), key))
    }
}

fn answer(query: &LabelQuery, selection: Selection, reply: &mut Reply) -> Result<(), CommandError> {
    query.merge(vec![selection.compute(query, Part::default().reducing())?], reply);
    Ok(())
}
