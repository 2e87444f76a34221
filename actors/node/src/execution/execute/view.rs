//! Runs a read on a view of its value, so that one key's searches use all cores and keep no shard.
//!
//! ```text
//! shard held:  admit ─> take a turn, if it is long ─> take the view ─> track the key ─> commit, which holds back the replies from here on
//! no shard:    search, on the client's core or on a worker ─> reply ─> count ─> end the request ─> pushes
//! ```
//!
//! The read takes effect when it takes the view. Its client does nothing else until the reply, and its pushes wait.

use crate::client::Client;
use crate::client::deferred::{Conclusion, DeferredRead};
use crate::client::incoming::{Incoming, LentIncoming, Prepared};
use crate::client::wait::Attendant;
use crate::execution::admit::user_limits::{meter, narrow_reply};
use crate::execution::handler::{HandlerCall, Outcome};
use crate::readers::{ReadTurn, ReadWork};
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::{blocking, sim_hooks, time};
use simurgh_protocol::Reply;
use simurgh_protocol::command::{Command, DataCommand, Lookup};
use simurgh_storage::{Shards, ViewRead, effort};

/// Whether a request may leave its shard for a view. With one shard there is no other core, and a monitor's own line would
/// stand before its reply.
#[inline]
pub(super) fn may_take_view(client: &Client, command: DataCommand) -> bool {
    effort::offers_view(command)
        && client.node.store.layout().shards > 1
        && DeferredRead::is_possible(client)
        && !client.session.is_monitor
}

/// Runs an admitted request as far as it needs its shard. Returns whether it is answered.
#[inline(never)]
pub(crate) fn begin(client: &mut Client, call: &HandlerCall<'_>, shards: &mut dyn Shards) -> bool {
    let (command, args, reply_start) = (Command::Data(call.command), call.args, client.reply.len());
    let steps = client.with_context(shards, call.first_hash, |cx| effort::steps(call.command, cx, args));
    if steps < effort::view_steps() {
        client.execute(command, args, call.raw, call.first_hash, shards);
        return true;
    }
    let needs_worker = steps >= effort::long_steps();
    let turn = if needs_worker { take_turn(client, steps) } else { None };
    if needs_worker && turn.is_none() {
        return false;
    }
    client.batch.commands += 1;
    client.effects.wants_view = true;
    let succeeded =
        client.with_context(shards, call.first_hash, |cx| simurgh_storage::execute(call.command, cx, args, call.raw));
    client.effects.wants_view = false;
    if let Some(read) = client.effects.view.take() {
        wait_for_search(client, PendingView { read, steps, turn });
        if client.session.caching.tracks_reads {
            client.session.remember_keys(&mut client.reply.pushes, command, args);
        }
        return false;
    }
    let succeeded = meter(&client.session, &mut client.reply, command, args, reply_start, succeeded);
    client.conclude(command, args, call.raw, Outcome { reply_start, succeeded }, shards);
    true
}

/// Without a turn, the client waits for one and its request runs again. So a waiting search keeps no old version of its set.
fn take_turn(client: &mut Client, steps: usize) -> Option<ReadTurn> {
    if DeferredRead::conclude(client).is_some() {
        return client.pending.turn.take();
    }
    client.node.stats.long_commands.add(1);
    let turn = client.node.readers.try_turn(ReadWork::Steps(steps));
    if turn.is_none() {
        let waiting = client.node.readers.turn(ReadWork::Steps(steps));
        DeferredRead::start(client, async move {
            let turn = waiting.await;
            Box::new(move |client: &mut Client| {
                client.pending.turn = Some(turn);
                Ok(())
            }) as Conclusion
        });
    }
    turn
}

/// The view that the next request has taken.
struct PendingView {
    read: Box<dyn ViewRead>,
    /// The estimate of its work.
    steps: usize,
    /// Only a search that needs a worker has one.
    turn: Option<ReadTurn>,
}

fn wait_for_search(client: &mut Client, view: PendingView) {
    client.pending.has_view = true;
    client.pending.wait(|connection| Box::pin(search_view(connection, view)));
    // The commit tells the hold's last reply by the length of the buffer, which lacks this one.
    (client.hold.keyless, client.hold.chosen_until) = (None, None);
}

async fn search_view(connection: &mut dyn Attendant, view: PendingView) -> Option<()> {
    let client = connection.client();
    client.pending.has_view = false;
    let (command, reply_start) = (next_request(&client.incoming).0, client.reply.len());
    let outer_end =
        client.session.identity.is_metered.then(|| narrow_reply(&client.session, &mut client.reply, command));
    let (incoming, reply) = (std::mem::take(&mut client.incoming), std::mem::take(&mut *client.reply));
    let mut search = Search { read: view.read, incoming, reply, succeeded: false, nanos: 0 };
    if let Some(_turn) = view.turn {
        // The view keeps the old versions of the pages that are written meanwhile.
        let _transient = client.node.store.memory().transient.add_copy();
        search = blocking::compute(move || search.run()).await;
    } else {
        sim_hooks::take_time(|| view.steps);
        search = search.run();
    }
    outer_end.into_iter().for_each(|end| search.reply.give_up_at(end));
    search.end(client, reply_start);
    Some(())
}

fn next_request(incoming: &Incoming) -> (Command, &Prepared) {
    match incoming.peek().map(|next| (next.found, next)) {
        Some((Lookup::Found(command), next)) => (command, next),
        _ => unreachable!("the request of a view stays until its reply"),
    }
}

/// A view with its client's buffers, which go with it to a worker.
struct Search {
    read: Box<dyn ViewRead>,
    incoming: LentIncoming,
    reply: Reply,
    succeeded: bool,
    nanos: u64,
}

impl Search {
    fn run(mut self) -> Self {
        let _guard = AbortOnUnwind::new();
        let (began, reply_start) = (time::ticks(), self.reply.len());
        let outcome = self.read.answer(&self.incoming.args(next_request(&self.incoming).1), &mut self.reply);
        if let Err(error) = &outcome {
            self.reply.truncate(reply_start);
            error.reply(&mut self.reply);
        }
        Self { succeeded: outcome.is_ok(), nanos: time::ticks_to_ns(began, time::ticks()), ..self }
    }

    /// Gives the buffers back, and ends the request.
    fn end(mut self, client: &mut Client, reply_start: usize) {
        *client.reply = self.reply;
        let (command, next) = next_request(&self.incoming);
        let request = (command, &self.incoming.args(next), self.incoming.raw(next));
        client.count_long_read(request, Outcome { reply_start, succeeded: self.succeeded }, self.nanos);
        client.end_request(Lookup::Found(command), None);
        self.incoming.advance();
        client.incoming = self.incoming;
        client.take_pushes();
        client.end_batch();
        if let Some(garbage) = self.read.release() {
            client.node.store.reaper().free(garbage);
        }
    }
}
