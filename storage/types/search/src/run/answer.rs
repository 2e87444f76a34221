//! Answers, and their replies in RESP2 and RESP3.

use super::cursor::Cursor;
use super::info;
use super::lexicon::Correction;
use super::part::{List, Row, Warnings};
use crate::catalog::{Synonyms, Terms};
use crate::collections::Bytes;
use crate::index::Figures;
use crate::request::{Plan, Portion, Request, Search};
use crate::tape::{Tape, write_count};
use simurgh_aggregation::{Format, Rows, Value};
use simurgh_protocol::Reply;
use simurgh_protocol::number::format_f64_17;
use simurgh_protocol::resp::Protocol;
use std::ops::Range;

/// The result of [`Request::finish`].
pub struct Answer {
    pub(super) request: Request,
    pub(super) contents: Contents,
    pub(super) warnings: Warnings,
    pub(super) profiles: Vec<Tape>,
    pub(super) elapsed_ms: f64,
}

pub(super) enum Contents {
    List(List),
    /// With the round that corrects their total.
    Reduced(Rows, Option<Portion>),
    Paged(Box<Cursor>),
    Fused {
        total: usize,
        rows: Rows,
    },
    TwoCursors(Box<[Rows; 2]>),
    Tags(Vec<Bytes>),
    Corrections(Vec<Correction>),
    Figures(Box<Figures>),
    InRequest,
}

fn is_resp3(reply: &Reply) -> bool {
    reply.protocol() == Protocol::Resp3
}

impl Answer {
    /// Writes the reply, and returns the cursors that it leaves open, each with an id from `new_id`. That must not give 0.
    ///
    /// Only a request [with cursors](Request::cursors) calls it.
    pub fn write(self, reply: &mut Reply, new_id: &mut dyn FnMut() -> u64) -> Vec<(u64, Cursor)> {
        let Self { request, contents, warnings, profiles, elapsed_ms } = self;
        if request.format == Format::Expand && !is_resp3(reply) {
            reply.error("EXPAND format is only supported with RESP3");
            return Vec::new();
        }
        let warnings = warnings.texts(matches!(*request.plan, Plan::Hybrid(_)));
        if let Some(options) = request.cursor {
            return open_cursors(
                contents,
                &|rows| Cursor::new(rows, options, request.format, warnings.clone()),
                reply,
                new_id,
            );
        }
        if request.is_profiled {
            begin_profile(reply);
        }
        write_contents(&request, &contents, &warnings, elapsed_ms, reply);
        if request.is_profiled {
            end_profile(&profiles, elapsed_ms, reply);
        }
        Vec::new()
    }
}

fn open_cursors(
    contents: Contents,
    open: &dyn Fn(Rows) -> Cursor,
    reply: &mut Reply,
    new_id: &mut dyn FnMut() -> u64,
) -> Vec<(u64, Cursor)> {
    let mut cursors = Vec::new();
    if let Contents::TwoCursors(both) = contents {
        reply.map(2);
        for (name, rows) in ["SEARCH", "VSIM"].into_iter().zip(*both) {
            let id = new_id();
            reply.simple(name);
            write_count(id, reply);
            cursors.push((id, open(rows)));
        }
    } else if let Contents::Reduced(rows, _) = contents {
        cursors.extend(write_batch(open(rows), new_id(), reply));
    } else if let Contents::Paged(cursor) = contents {
        cursors.extend(write_batch(*cursor, new_id(), reply));
    }
    cursors
}

fn write_batch(mut cursor: Cursor, id: u64, reply: &mut Reply) -> Option<(u64, Cursor)> {
    cursor.write_next(id, None, reply).then_some((id, cursor))
}

fn write_contents(request: &Request, contents: &Contents, warnings: &[&str], elapsed_ms: f64, reply: &mut Reply) {
    match (contents, &*request.plan) {
        (Contents::List(list), Plan::Search(search)) => write_search(search, list, warnings, reply),
        (Contents::List(list), Plan::Get(keys, _, is_many)) => write_documents(keys, list, *is_many, reply),
        (Contents::Reduced(rows, _), _) => write_rows(rows, true, 0..rows.len(), request.format, warnings, reply),
        (Contents::Fused { total, rows }, _) => write_fused(request.format, *total, rows, warnings, elapsed_ms, reply),
        (Contents::Tags(tags), _) => {
            reply.set(tags.len());
            tags.iter().for_each(|tag| reply.bulk(tag));
        }
        (Contents::Corrections(corrections), _) => write_corrections(corrections, reply),
        (Contents::Figures(figures), _) if let Some(definition) = request.definition() => {
            info::write(definition, figures, reply)
        }
        (_, Plan::Explanation { text, is_split: false }) => reply.bulk(text.as_bytes()),
        (_, Plan::Explanation { text, is_split: true }) => {
            reply.array(text.split('\n').count());
            text.split('\n').for_each(|line| reply.simple(line));
        }
        (_, Plan::Names(names)) => {
            reply.set(names.len());
            names.iter().for_each(|name| reply.simple_bytes(name));
        }
        (_, Plan::Terms(terms)) => write_terms(terms, Reply::set, reply),
        (_, Plan::Synonyms(synonyms)) => write_synonyms(synonyms, reply),
        _ => unreachable!("contents are made for their plan"),
    }
}

/// Writes all up to the results, of which RESP2 has `items` in one flat array.
fn begin_results(total: u64, count: usize, items: usize, format: Format, reply: &mut Reply) {
    if !is_resp3(reply) {
        reply.array(1 + items);
        return write_count(total, reply);
    }
    reply.map(5);
    reply.simple("attributes");
    reply.array(0);
    reply.simple("total_results");
    write_count(total, reply);
    reply.simple("format");
    reply.simple(if format == Format::Expand { "EXPAND" } else { "STRING" });
    reply.simple("results");
    reply.array(count);
}

fn end_results(warnings: &[&str], reply: &mut Reply) {
    if is_resp3(reply) {
        write_warnings("warning", warnings, reply);
    }
}

fn write_warnings(name: &str, warnings: &[&str], reply: &mut Reply) {
    reply.simple(name);
    reply.array(warnings.len());
    warnings.iter().for_each(|warning| reply.simple(warning));
}

pub(super) fn write_rows(
    rows: &Rows,
    is_first: bool,
    batch: Range<usize>,
    format: Format,
    warnings: &[&str],
    reply: &mut Reply,
) {
    let total = rows.total_of_batch(batch.len(), is_first, reply.protocol());
    begin_results(total as u64, batch.len(), batch.len(), format, reply);
    rows.write_rows(batch, reply, format);
    end_results(warnings, reply);
}

fn write_search(search: &Search, list: &List, warnings: &[&str], reply: &mut Reply) {
    let items = 1 + [search.has_scores, search.has_payloads, search.has_sort_keys, search.has_content]
        .map(usize::from)
        .iter()
        .sum::<usize>();
    begin_results(list.total, list.rows.len(), list.rows.len() * items, search.format, reply);
    for row in &list.rows {
        if is_resp3(reply) {
            reply.map(items + 1);
        }
        write_hit(search, row, reply);
        if is_resp3(reply) {
            reply.simple("values");
            reply.array(0);
        }
    }
    end_results(warnings, reply);
}

fn write_hit(search: &Search, Row { hit, values }: &Row, reply: &mut Reply) {
    // Returns whether the item is wanted.
    let begin = |is_wanted: bool, name: &str, reply: &mut Reply| {
        if is_wanted && is_resp3(reply) {
            reply.simple(name);
        }
        is_wanted
    };
    begin(true, "id", reply);
    reply.bulk(&hit.key);
    if begin(search.has_scores, "score", reply) {
        write_score(
            hit.score,
            hit.notes.as_ref().filter(|_| search.selection.explains).map(|notes| &notes.explanation),
            reply,
        );
    }
    if begin(search.has_payloads, "payload", reply) {
        hit.notes.as_ref().map_or(&Value::Missing, |notes| &notes.payload).write(reply, Format::String);
    }
    if begin(search.has_sort_keys, "sortkey", reply) {
        write_sort_key(hit.sort_key.plain(), reply);
    }
    if begin(search.has_content, "extra_attributes", reply) {
        write_fields(search, values, reply);
    }
}

fn write_score(score: f64, explanation: Option<&Tape>, reply: &mut Reply) {
    let Some(explanation) = explanation else { return reply.double(score) };
    reply.array(2);
    reply.double(score);
    explanation.write(reply);
}

fn write_sort_key(key: &Value, reply: &mut Reply) {
    if let Value::Number(number) = key {
        reply.bulk(format!("#{}", format_f64_17(*number)).as_bytes());
    } else if let Value::Text(text) = key {
        reply.bulk(&[b"$", &text[..]].concat());
    } else {
        reply.null();
    }
}

/// A named column hides the member of that name in the map of all fields.
fn write_fields(search: &Search, values: &[Value], reply: &mut Reply) {
    let columns = || search.names.iter().zip(values);
    let named = || {
        columns().filter(|(_, value)| !value.is_missing()).filter_map(|(name, value)| Some((name.as_deref()?, value)))
    };
    let members = if let Some((None, Value::Map(members))) = columns().next_back() { &members[..] } else { &[] };
    let others = || {
        members
            .iter()
            .map(|(name, value)| (&name[..], value))
            .filter(|(name, _)| named().all(|(taken, _)| taken != *name))
    };
    reply.map(named().count() + others().count());
    for (name, value) in named().chain(others()) {
        reply.bulk(name);
        value.write(reply, search.format);
    }
}

fn write_documents(keys: &[Vec<u8>], list: &List, is_many: bool, reply: &mut Reply) {
    let by_key = list.documents_by_key();
    if is_many {
        reply.array(keys.len());
    }
    for key in keys {
        let Some(Value::Map(members)) = by_key.get(&key[..]) else {
            reply.null();
            continue;
        };
        reply.array(2 * members.len());
        for (name, value) in members.iter() {
            reply.bulk(name);
            value.write(reply, Format::String);
        }
    }
}

fn write_fused(format: Format, total: usize, rows: &Rows, warnings: &[&str], elapsed_ms: f64, reply: &mut Reply) {
    reply.map(4);
    reply.simple("total_results");
    reply.count(total);
    reply.simple("results");
    reply.array(rows.len());
    (0..rows.len()).for_each(|row| rows.write_fields(row, reply, format));
    write_warnings("warnings", warnings, reply);
    reply.simple("execution_time");
    reply.double(elapsed_ms);
}

fn write_corrections(corrections: &[Correction], reply: &mut Reply) {
    if is_resp3(reply) {
        reply.map(1);
        reply.simple("results");
        reply.map(corrections.len());
    } else {
        reply.array(corrections.len());
    }
    for Correction { word, suggestions } in corrections {
        if !is_resp3(reply) {
            reply.array(3);
            reply.simple("TERM");
        }
        reply.bulk(word);
        reply.array(suggestions.len());
        suggestions.iter().for_each(|(term, share)| write_suggestion(term, *share, reply));
    }
}

fn write_suggestion(term: &[u8], share: f64, reply: &mut Reply) {
    if is_resp3(reply) {
        reply.map(1);
        reply.bulk(term);
        reply.double(share);
    } else {
        reply.array(2);
        reply.double(share);
        reply.bulk(term);
    }
}

fn write_terms(terms: &Terms, begin: fn(&mut Reply, usize), reply: &mut Reply) {
    begin(reply, terms.len());
    terms.keys().for_each(|term| reply.bulk(term));
}

fn write_synonyms(synonyms: &Synonyms, reply: &mut Reply) {
    reply.map(synonyms.terms().count());
    for (term, groups) in synonyms.terms() {
        reply.bulk(term);
        write_terms(groups, Reply::array, reply);
    }
}

fn begin_profile(reply: &mut Reply) {
    if is_resp3(reply) {
        reply.map(2);
        reply.simple("Results");
    } else {
        reply.array(2);
    }
}

fn end_profile(profiles: &[Tape], elapsed_ms: f64, reply: &mut Reply) {
    if is_resp3(reply) {
        reply.simple("Profile");
    }
    reply.map(2);
    reply.simple("Shards");
    reply.array(profiles.len());
    profiles.iter().for_each(|profile| profile.write(reply));
    reply.simple("Coordinator");
    reply.map(1);
    reply.simple("Total Coordinator time");
    reply.double(elapsed_ms);
}
