//! Admission of a run: how many of a connection's next requests may take the short path.
//!
//! No data command changes a [`SpecialCases`] flag, so the flags are read once. Where only one rule is left, a short cut
//! asks that rule for many requests together. With debug assertions, each short cut is compared with `admit`.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::session::Asking;
use crate::execution::admit::Admission;
use crate::execution::admit::cases::SpecialCases;
use crate::execution::admit::permission::plainly_permitted;
use crate::execution::admit::residence::Residence;
use crate::execution::admit::resident_reads::ResidentReads;
use crate::execution::admit::routing::Router;
use crate::execution::needs::may_be_long;
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::Command;
use simurgh_store::shard::hold::ShardHold;

/// Cases that matter to `admit` alone. With these, a request that is admitted still takes the short path.
const ADMISSION_ONLY: SpecialCases = SpecialCases::SUBSCRIBED.union(SpecialCases::RESTRICTED).union(SpecialCases::ROLE);

/// The next requests, as far as the plain ones among them are admitted.
#[inline]
pub(crate) fn admit_run<'a>(client: &mut Client, incoming: &'a Incoming, held: &mut ShardHold<'_>) -> &'a [Prepared] {
    let cases = Admission::of(client).special_cases();
    if cases.contains(SpecialCases::ENGINE) {
        admit_resident(client, incoming, held, cases - SpecialCases::ENGINE)
    } else {
        RunAdmission { client, incoming, cases }.admit(held.set())
    }
}

/// How many of the next requests are admitted, with these shards `shared`.
#[inline]
pub(crate) fn admit_shared(client: &Client, shared: ShardSet) -> usize {
    let cases = Admission::of(client).special_cases();
    RunAdmission { client, incoming: &client.incoming, cases }.admit(shared).len()
}

/// With a storage engine, a run also ends at a request with a cold key.
#[inline(never)]
fn admit_resident<'a>(
    client: &mut Client,
    incoming: &'a Incoming,
    held: &mut ShardHold<'_>,
    cases: SpecialCases,
) -> &'a [Prepared] {
    // The general path keeps fetched keys pinned on the way to a worker. Unpinned, they could go cold before every attempt.
    if client.pending.fetched.is_some() && incoming.peek().is_some_and(|next| may_be_long(incoming, next)) {
        return &[];
    }
    let admitted = RunAdmission { client, incoming, cases }.admit(held.set());
    let ready = match ResidentReads(client).begin(admitted, incoming, held) {
        [] => {
            let ready = Residence(&client.session).ready(admitted, incoming, held);
            // The check's time must not count for the first request, because a slow request ends the run.
            client.batch.ticks = time::ticks();
            ready
        }
        reads => reads,
    };
    if !ready.is_empty() {
        client.pending.fetched = None;
    }
    ready
}

/// The waiting requests of a client, and the cases that apply to them.
struct RunAdmission<'c, 'a> {
    client: &'c Client,
    incoming: &'a Incoming,
    cases: SpecialCases,
}

impl<'a> RunAdmission<'_, 'a> {
    #[inline(always)]
    fn admit(&self, held: ShardSet) -> &'a [Prepared] {
        if self.cases.is_empty() {
            self.compared(|| self.incoming.waiting())
        } else if self.cases == SpecialCases::RESTRICTED
            && let permitted @ [_, ..] = self.compared(|| plainly_permitted(&self.client.session, self.incoming, held))
        {
            permitted
        } else if ADMISSION_ONLY.contains(self.cases) {
            self.admit_by_rules(held)
        } else {
            &[]
        }
    }

    /// A function of its own, so that a node without such rules pays nothing for them.
    #[inline(never)]
    fn admit_by_rules(&self, held: ShardSet) -> &'a [Prepared] {
        // Only the general path ends ASKING.
        if self.client.session.asking != Asking::No {
            return &[];
        }
        let waiting = self.incoming.waiting();
        let router = Router::of(&self.client.session);
        let mut count = 0;
        loop {
            if let Some(router) = &router {
                count += self.compared(|| self.admit_by_slots(router, &waiting[count..], held)).len();
            }
            match waiting.get(count) {
                Some(next) if next.placement.is_within(&held) && self.is_admitted(next) => count += 1,
                Some(_) | None => return &waiting[..count],
            }
        }
    }

    /// The short cuts of cluster mode.
    #[inline]
    fn admit_by_slots(&self, router: &Router<'_>, requests: &'a [Prepared], held: ShardSet) -> &'a [Prepared] {
        match &self.client.session.import {
            Some(import) => import.plainly_covered(&Admission::of(self.client), requests, held),
            None if self.cases == SpecialCases::ROLE => router.plainly_served(requests, held),
            None => &[],
        }
    }

    /// Whether a request is plain, and passes all checks.
    #[inline(never)]
    fn is_admitted(&self, next: &Prepared) -> bool {
        let Some(command) = next.plain else { return false };
        Admission::of(self.client).admit_given(self.cases, Command::Data(command), &self.incoming.args(next)).is_ok()
    }

    /// Returns the requests that `short_cut` admits. With debug assertions, stops the node if `admit` refuses one of them.
    #[inline(always)]
    fn compared(&self, short_cut: impl Fn() -> &'a [Prepared]) -> &'a [Prepared] {
        let admitted = short_cut();
        if cfg!(debug_assertions) {
            let mut plain = admitted.iter().take_while(|next| next.plain.is_some());
            if let Some(refused) = plain.position(|next| !self.is_admitted(next)) {
                // Another thread may just have changed the routes or the disk's state. Then the short cut refuses too by now.
                assert!(short_cut().len() <= refused, "a short cut admits the refused {:?}", admitted[refused].plain);
            }
        }
        admitted
    }
}
