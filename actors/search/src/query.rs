//! FT.SEARCH, FT.AGGREGATE and the other commands that read the catalog or an index.
//!
//! | where | how |
//! | --- | --- |
//! | a client's request | in slices, with no shard held (`attempt`) |
//! | the same in a cluster | this node asks all groups (`cluster::coordinator`) |
//! | a transaction or script | in one piece, with all shards held, so it sees its own changes |
//!
//! A cursor's batch may take several pages. The request then runs once for each.

use crate::access::{Access, Failure};
use crate::attempt::{Attempt, BATCH_BYTES, BATCH_KEYS, Opened, next_batch, persevere};
use crate::cluster::choice::Choice;
use crate::slices::{self, Pace};
use crate::words::OwnedWords;
use crate::{cluster, cursor, in_hold, settings};
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::deferred::{Conclusion, DeferredRead};
use simurgh_node::execution::commit::catch_up_indexes;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::{Args, CommandError};
use simurgh_search::{Answer, Budget, Catalog, Content, Cursor, Part, Request, Scope, Settings};
use simurgh_storage::Shards;
use simurgh_store::indexes::IndexSet;
use simurgh_store::shard::documents::read_hit;
use std::sync::Arc;

/// A request with all that it needs once its handler has returned.
pub(crate) struct Query {
    pub node: Arc<Node>,
    pub client: Arc<ClientShared>,
    /// `None` for a part, whose coordinator has checked the user.
    pub access: Option<Access>,
    pub words: OwnedWords,
    pub settings: Settings,
    pub seed: u64,
    /// The cursor that it reads the next page for.
    pub cursor: Option<Cursor>,
}

/// What a query has found.
pub(crate) type Found = Result<(Request, Answer), Failure>;

/// Replies with that. The reply waits for the position.
pub(crate) type Replier = Box<dyn FnOnce(&mut Client, &Query, Found, u64) -> Result<(), CommandError> + Send>;

impl Query {
    pub fn new(client: &mut Client, access: Option<Access>, words: OwnedWords, settings: Settings) -> Self {
        let (node, seed) = (client.node.clone(), client.random.next_u64());
        Self { node, client: client.shared.clone(), access, words, settings, seed, cursor: None }
    }

    /// Its words with the index's own name, because an alias may soon name another.
    pub fn lasting_words<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = &'a [u8]> {
        let name = request.definition().map(|definition| definition.name());
        self.words.args().from(0).enumerate().map(move |(at, word)| name.filter(|_| at == 1).unwrap_or(word))
    }

    /// The query for one more page, if `found` has no whole batch. When the time is up, a short batch will do: no row is lost.
    fn next_page(&self, found: &Found, began_ns: u64) -> Option<Arc<Self>> {
        let (request, answer) = found.as_ref().ok()?;
        let cursor = answer.unfilled_cursor()?;
        let has_time = request.timeout_ms().is_none_or(|ms| (time::monotonic_ns() - began_ns) / 1_000_000 < ms);
        has_time.then(|| {
            Arc::new(Self {
                node: self.node.clone(),
                client: self.client.clone(),
                access: self.access.clone(),
                words: OwnedWords::new(self.lasting_words(request)),
                settings: self.settings.clone(),
                seed: self.seed,
                cursor: Some(cursor.clone()),
            })
        })
    }

    /// Reads the request by this catalog, and checks the user.
    pub fn parse(&self, catalog: &Catalog, query_bytes_max: usize) -> Result<Request, Failure> {
        let words = self.words.to_vec();
        let parsed = Request::parse(&words, catalog, &Settings { query_bytes_max, ..self.settings.clone() });
        // An error may name the fields of the index, so it needs the same right as an answer.
        let named = || words.get(1).and_then(|name| catalog.resolve(name));
        let definition = parsed.as_ref().map_or_else(|_| named(), Request::definition);
        if let Some((access, definition)) = self.access.as_ref().zip(definition) {
            access.check(definition, false)?;
        }
        Ok(parsed?.with_seed(self.seed))
    }

    /// Equal on two nodes that read the request alike. Other indexes may differ, for example while a primary is paused.
    pub fn fingerprint(&self, index_set: &IndexSet) -> u64 {
        let words = self.words.to_vec();
        let reads_dictionaries = words[0].eq_ignore_ascii_case(b"ft.spellcheck");
        match words.get(1).and_then(|name| index_set.resolve(name)) {
            Some(place) if !reads_dictionaries => index_set.fingerprint_at(place),
            Some(_) | None => index_set.fingerprint(),
        }
    }

    /// The same within a query's fiber, whose limit of time the request sets.
    pub fn begin(&self, catalog: &Catalog, pace: &Pace, bytes_max: usize) -> Result<Request, Failure> {
        self.parse(catalog, bytes_max).inspect(|request| pace.set_limit_ms(request.timeout_ms().unwrap_or(0)))
    }

    /// Answers from this node's keys. Returns the position that the reply waits for.
    fn run(&self, pace: &Pace) -> (Found, u64) {
        pace.set_limit_ms(self.settings.timeout_ms);
        let run = |attempt: &mut Attempt<'_>, ()| {
            let request = self.begin(&attempt.version().index_set.catalog, pace, attempt.bytes_max)?;
            let request = request.in_portions(1, self.cursor.as_ref());
            let answer = pace.with_budget(&request, |budget| {
                let scope = Scope::whole(attempt.now_ms);
                let part = request.reads_index().then(|| {
                    attempt
                        .with_index(&request, |attempt, opened| attempt.part(&request, opened, (&scope, None), budget))
                });
                request
                    .finish_after(self.cursor.as_ref(), part.transpose()?.into_iter().collect(), budget)
                    .map_err(Into::into)
            });
            answer.map(|answer| (request, answer))
        };
        persevere(&self.node, pace, self.settings.query_bytes_max, || (), run)
    }

    /// Answers with all shards held.
    fn run_in_hold(&self, client: &mut Client, shards: &mut dyn Shards) -> Found {
        catch_up_indexes(client, shards);
        let (store, pace) = (self.node.store(), Pace::unsliced(self.client.clone()));
        let index_set = store.indexes().index_set();
        let request = self.begin(&index_set.catalog, &pace, self.settings.query_bytes_max)?;
        let request = request.in_portions(1, self.cursor.as_ref());
        let place = request.definition().filter(|_| request.reads_index()).and_then(|it| index_set.resolve(it.name()));
        let answer = pace.with_budget(&request, |budget| {
            let Some(member) = place.map(|place| index_set.members[place].clone()) else {
                return Ok::<_, Failure>(request.finish(Vec::new(), budget)?);
            };
            let slots = cluster::claim::slots_in_hold(client, &member.definition)?;
            member.life.note_use();
            let state = in_hold::state_of(store, &member, shards, &|state| state.answers(&request))?;
            let opened = Opened { member, state };
            let scope = Scope { slots: slots.as_ref(), ..Scope::whole(client.batch.now_ms) };
            let part = self.part_in_hold(&request, (&opened, &scope), shards, budget)?;
            Ok(request.finish_after(self.cursor.as_ref(), vec![part], budget)?)
        })?;
        Ok((request, answer))
    }

    fn part_in_hold(
        &self,
        request: &Request,
        (opened, scope): (&Opened, &Scope<'_>),
        shards: &mut dyn Shards,
        budget: &mut Budget<'_>,
    ) -> Result<Part, Failure> {
        let (store, mut hits) = (self.node.store(), request.find(&opened.state.index, scope, None, budget)?);
        while let Some((names, fields)) = next_batch(&hits, BATCH_KEYS) {
            let (mut contents, mut bytes) = (Vec::new(), 0);
            for key in names.iter().map(|name| store.layout().hasher.key(name)) {
                let content = read_hit(shards.shard(store.layout().shard_of(&key)), &key, &fields)?;
                bytes += content.as_ref().map_or(0, Content::bytes);
                contents.push(content);
                if bytes > BATCH_BYTES {
                    break;
                }
            }
            hits.supply(&contents, budget)?;
        }
        let mut part = hits.into_part(budget)?;
        opened.describe_activity(&mut part, store);
        Ok(part)
    }
}

/// Any command that reads the catalog or an index.
pub fn query(client: &mut Client, args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    if let Some(outcome) = DeferredRead::conclude(client) {
        return outcome;
    }
    let access = Access::of(client, args);
    let (words, settings) = (OwnedWords::new(access.words(args)), settings::in_force(client.live()));
    let query = Query::new(client, Some(access), words, settings);
    start(client, query, shards, Box::new(reply))
}

/// Answers `query` now if it is in a transaction or script. Otherwise the handler runs again for its reply.
pub(crate) fn start(
    client: &mut Client,
    query: Query,
    shards: &mut dyn Shards,
    reply: Replier,
) -> Result<(), CommandError> {
    let (mut query, began_ns) = (Arc::new(query), time::monotonic_ns());
    while client.session.rules.is_nested {
        let found = query.run_in_hold(client, shards);
        // The reply waits as that of any hold. A cursor's rows may show all that the log has by the commit.
        let Some(next) = query.next_page(&found, began_ns) else {
            return reply(client, &query, found, client.node.store().log().stream().end);
        };
        query = next;
    }
    let (epoch, reads_replica) = (client.node.store().replication().epoch(), cluster::claim::reads_replica(client));
    let (is_cluster, choice) = (client.live().config.cluster.is_some(), Choice::of(client));
    DeferredRead::start(client, async move {
        let mut position = 0;
        let found = loop {
            let page = query.clone();
            let (found, seen) = if is_cluster {
                Box::pin(cluster::coordinator::run(page, reads_replica, choice)).await
            } else {
                slices::run(&query.node, query.client.clone(), move |pace| page.run(pace)).await
            };
            position = position.max(seen);
            let Some(next) = query.next_page(&found, began_ns) else { break found };
            query = next;
            core::yield_now().await;
        };
        Box::new(move |client: &mut Client| {
            DeferredRead::hold_reply_of_epoch(client, epoch, position)?;
            reply(client, &query, found, position)
        }) as Conclusion
    });
    Ok(())
}

fn reply(client: &mut Client, query: &Query, found: Found, position: u64) -> Result<(), CommandError> {
    let (request, answer) = found.map_err(|failure| failure.report(client))?;
    if request.cursors() > 0 {
        return cursor::open(client, query, (request, answer), position);
    }
    answer.write(&mut client.reply, &mut || unreachable!("only a request with cursors draws their ids"));
    Ok(())
}
