//! The part of an index that exists for one query.

use super::write::slot_entry;
use super::{Index, Term};
use crate::budget::{Budget, Stop};
use crate::collections::{Doc, DocSet, DocSetBuilder, END, Finger};
use crate::schema::TextMask;
use simurgh_protocol::SlotSet;
use std::collections::BTreeMap;

const HIDING_STEPS: usize = 4;

/// When and for which keys a query is answered.
#[derive(Clone, Copy, Debug)]
pub struct Scope<'a> {
    /// Keys and fields that have expired by this time do not exist.
    pub now_ms: i64,
    /// Nor do the documents of other slots. They cost a query about 50 ns each. `None` stands for all slots.
    pub slots: Option<&'a SlotSet>,
    /// What becomes of the part.
    pub merge: Merge,
}

impl Scope<'_> {
    /// For one node that has all documents.
    #[must_use]
    pub fn whole(now_ms: i64) -> Self {
        Self { now_ms, slots: None, merge: Merge::Alone }
    }
}

/// How a [`Part`](crate::Part) meets the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Merge {
    /// It is the only one, and is not encoded. So it loads only the requested page, and an aggregation runs as its rows come.
    Alone,
    /// No other part has its keys.
    Disjoint,
    /// It lists every hit. Of all such parts, the last that has a key counts for it.
    ByKey,
}

pub(crate) struct View<'a> {
    pub index: &'a Index,
    pub hidden: DocSet,
    /// The count and the summed lengths of the documents that exist.
    pub documents: usize,
    pub length: u64,
    /// The expired fields of documents that exist.
    lapsed: BTreeMap<Doc, Vec<usize>>,
}

impl<'a> View<'a> {
    pub fn new(index: &'a Index, scope: &Scope<'_>, budget: &mut Budget<'_>) -> Result<Self, Stop> {
        let (mut hidden, mut lapsed) = (DocSetBuilder::new(), BTreeMap::new());
        for (_, doc) in index.by_expiry.keys().take_while(|(time, _)| *time <= scope.now_ms) {
            budget.spend(HIDING_STEPS)?;
            let document = index.documents.get(doc).expect("a listed document exists");
            if document.gone_at <= scope.now_ms {
                hidden.add(*doc);
            } else {
                let expired = document.field_expiries().filter(|(_, time)| *time <= scope.now_ms);
                lapsed.insert(*doc, expired.map(|(field, _)| field).collect());
            }
        }
        if let Some(slots) = scope.slots {
            hide_other_slots(index, slots, &mut hidden, budget)?;
        }
        let mut view = Self { index, hidden: hidden.finish(), documents: index.len(), length: index.length, lapsed };
        view.discount_hidden(budget).map(|()| view)
    }

    fn discount_hidden(&mut self, budget: &mut Budget<'_>) -> Result<(), Stop> {
        let mut documents = Finger::new(&self.index.documents);
        for doc in self.hidden.iter() {
            budget.spend(1)?;
            self.documents -= 1;
            self.length -= documents.first_from(doc).map_or(0, |(_, document)| u64::from(document.length));
        }
        Ok(())
    }

    pub fn hides_any(&self) -> bool {
        self.documents < self.index.len()
    }

    #[inline]
    pub fn shows(&self, doc: Doc) -> bool {
        !self.hides_any() || !self.hidden.contains(doc)
    }

    #[inline]
    pub fn has_lapsed(&self, doc: Doc, field: usize) -> bool {
        self.has_any_lapsed() && self.lapsed.get(&doc).is_some_and(|fields| fields.contains(&field))
    }

    #[inline]
    pub fn has_any_lapsed(&self) -> bool {
        !self.lapsed.is_empty()
    }

    pub fn lapsed_documents(&self, field: usize) -> impl Iterator<Item = Doc> {
        self.lapsed.iter().filter(move |(_, fields)| fields.contains(&field)).map(|(doc, _)| *doc)
    }

    /// Those of some text fields that have not expired in a document.
    #[inline]
    pub fn live_text(&self, doc: Doc, fields: TextMask) -> TextMask {
        let Some(lapsed) = self.lapsed.get(&doc) else { return fields };
        let texts = lapsed.iter().filter_map(|field| self.index.definition.fields[*field].text());
        texts.fold(fields, |fields, text| fields & !text.mask())
    }

    /// The number of documents that exist and have a term. The work grows with the fewer of its postings and the hidden documents.
    pub fn count(&self, term: &Term, budget: &mut Budget<'_>) -> Result<usize, Stop> {
        let (mut count, mut cursor) = (term.postings.len(), term.postings.cursor());
        let mut hidden = self.hidden.first_from(0);
        while hidden != END {
            budget.spend(HIDING_STEPS)?;
            let doc = cursor.seek(hidden);
            count -= usize::from(doc == hidden);
            hidden = self.hidden.first_from(doc.max(hidden + 1));
        }
        Ok(count)
    }
}

fn hide_other_slots(
    index: &Index,
    slots: &SlotSet,
    hidden: &mut DocSetBuilder,
    budget: &mut Budget<'_>,
) -> Result<(), Stop> {
    let entry = |slot: usize| slot_entry(slot as u16, 0);
    let owned = slots.ranges().map(|(first, last)| (entry(first.index()), entry(last.index() + 1)));
    let mut gap_start = 0;
    for (start, end) in owned.chain([(u64::MAX, u64::MAX)]) {
        for (listed, ()) in index.by_slot.iter_from(&gap_start).take_while(|(listed, ())| **listed < start) {
            budget.spend(1)?;
            hidden.add(*listed as Doc);
        }
        budget.spend(HIDING_STEPS)?;
        gap_start = end;
    }
    Ok(())
}
