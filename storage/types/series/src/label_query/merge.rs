//! Makes the reply from the parts of all slots. Series and groups come in the order of their names.

use super::part::{Match, Part};
use super::reduction::{ROW_NUMBERS, Reduction};
use super::{Grouping, LabelQuery, ShownLabels, Subject};
use crate::labels::{Labels, pairs_in, reply_pairs};
use crate::range::RangeQuery;
use crate::sample::{Sample, reply_row, reply_sample};
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use std::collections::{BTreeMap, BTreeSet};

fn is_resp3(reply: &Reply) -> bool {
    reply.protocol() == Protocol::Resp3
}

/// RESP3 has a map from names to entries, and RESP2 an array of entries that begin with their names.
fn begin_entries(reply: &mut Reply, count: usize) {
    if is_resp3(reply) { reply.map(count) } else { reply.array(count) }
}

/// An entry has labels and samples. In RESP3, `details` more maps stand between them.
fn begin_entry(reply: &mut Reply, name: &[u8], details: usize) {
    if is_resp3(reply) {
        reply.bulk(name);
        reply.array(2 + details);
    } else {
        reply.array(3);
        reply.bulk(name);
    }
}

fn reply_detail(reply: &mut Reply, name: &str, words: &mut dyn ExactSizeIterator<Item = &[u8]>) {
    if is_resp3(reply) {
        reply.map(1);
        reply.bulk(name.as_bytes());
        reply.array(words.len());
        words.for_each(|word| reply.bulk(word));
    }
}

impl Match {
    pub(super) fn labels(&self) -> Labels {
        Labels::from_bytes(&self.labels).unwrap_or_default()
    }

    fn add_to(&self, group: &mut Reduction) {
        if self.values.len() == ROW_NUMBERS * self.times.len() {
            group.import(&self.times, &self.values);
        } else {
            self.samples().for_each(|sample| _ = group.add(sample));
        }
    }

    fn samples(&self) -> impl Iterator<Item = Sample> {
        self.times.iter().zip(&self.values).map(|(&time, &value)| Sample { time, value })
    }
}

impl LabelQuery {
    /// Answers with the matches of all parts. A key that is in several, because it has just moved, counts as in the last.
    pub fn merge(&self, mut parts: Vec<Part>, reply: &mut Reply) {
        let reduced = parts.first_mut().and_then(|part| part.groups.take()).unwrap_or_default();
        let mut matches = Vec::from_iter(parts.into_iter().rev().flat_map(|part| part.matches));
        matches.sort_by(|one, other| one.key.cmp(&other.key));
        matches.dedup_by(|one, other| one.key == other.key);
        matches.retain(|found| !self.omits_empty || !found.times.is_empty());
        match &self.subject {
            Subject::Key => {
                reply.set(matches.len());
                matches.iter().for_each(|found| reply.bulk(&found.key));
            }
            Subject::Labels(name) => reply_distinct(reply, &matches, name.as_deref()),
            Subject::LastSample { .. } => self.reply_last_samples(reply, &matches),
            Subject::Range(range, None) => self.reply_ranges(reply, &matches, range),
            Subject::Range(range, Some(grouping)) => self.reply_groups(reply, &matches, reduced, range, grouping),
        }
    }

    fn reply_labels(&self, reply: &mut Reply, labels: &Labels) {
        match &self.shown {
            ShownLabels::None => reply_pairs(reply, &mut std::iter::empty()),
            ShownLabels::All => reply_pairs(reply, &mut labels.iter().map(|(name, value)| (name, Some(value)))),
            ShownLabels::Selected(names) => {
                reply_pairs(reply, &mut names.iter().map(|name| (&**name, labels.get(name))))
            }
        }
    }

    fn reply_last_samples(&self, reply: &mut Reply, matches: &[Match]) {
        begin_entries(reply, matches.len());
        for found in matches {
            begin_entry(reply, &found.key, 0);
            self.reply_labels(reply, &found.labels());
            reply_sample(reply, found.samples().next());
        }
    }

    fn reply_ranges(&self, reply: &mut Reply, matches: &[Match], range: &RangeQuery) {
        begin_entries(reply, matches.len());
        for found in matches {
            begin_entry(reply, &found.key, 1);
            self.reply_labels(reply, &found.labels());
            reply_detail(reply, "aggregators", &mut range.aggregators().iter().map(|it| it.name().as_bytes()));
            let rows = found.times.iter().zip(found.values.chunks_exact(range.width()));
            reply.array(rows.len());
            rows.for_each(|(time, values)| reply_row(reply, *time, values));
        }
    }

    fn reply_groups(
        &self,
        reply: &mut Reply,
        matches: &[Match],
        mut reduced: BTreeMap<Vec<u8>, Reduction>,
        range: &RangeQuery,
        grouping: &Grouping,
    ) {
        let mut groups = BTreeMap::<Vec<u8>, Vec<&Match>>::new();
        for found in matches {
            if let Some(value) = found.labels().get(&grouping.label) {
                groups.entry(value.to_vec()).or_default().push(found);
            }
        }
        begin_entries(reply, groups.len());
        for (value, members) in &groups {
            begin_entry(reply, &[&*grouping.label, b"=", value].concat(), 2);
            let has_only_own = is_resp3(reply) && matches!(self.shown, ShownLabels::All);
            self.reply_labels(reply, &group_labels(grouping, value, members, has_only_own));
            reply_detail(reply, "reducers", &mut [grouping.reducer.name().as_bytes()].into_iter());
            reply_detail(reply, "sources", &mut members.iter().map(|member| &*member.key));
            let mut rows = reduced.remove(value).unwrap_or_else(|| Reduction::new(grouping.reducer, range));
            members.iter().for_each(|member| member.add_to(&mut rows));
            rows.reply(reply);
        }
    }
}

/// The reducer and the sources are labels too, except for WITHLABELS in RESP3.
fn group_labels(grouping: &Grouping, value: &[u8], members: &[&Match], has_only_own: bool) -> Labels {
    let sources = Vec::from_iter(members.iter().map(|member| &*member.key)).join(&b',');
    let words = [&*grouping.label, value, b"__reducer__", grouping.reducer.name().as_bytes(), b"__source__", &sources];
    Labels::of_words(&mut words.into_iter().take(if has_only_own { 2 } else { 6 }))
}

/// Answers the distinct values of the label `wanted`, or the distinct names.
fn reply_distinct(reply: &mut Reply, matches: &[Match], wanted: Option<&[u8]>) {
    let mut words = BTreeSet::new();
    for (name, value) in matches.iter().flat_map(|found| pairs_in(&found.labels)) {
        words.extend(wanted.map_or(Some(name), |wanted| (name == wanted).then_some(value)));
    }
    reply.set(words.len());
    words.iter().for_each(|word| reply.bulk(word));
}
