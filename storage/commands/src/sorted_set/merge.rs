//! Intersections and differences of sets and sorted sets in a [`Pass`], and the size of their union.
//!
//! The members of one source are looked up in the others. Sources in pages have their names in the same order, so each of their
//! pages is read once.

use super::combine::{CombineOperation, CombineSource, CombinedMember};
use super::query::Aggregate;
use crate::pass::Pass;
use simurgh_keyspace::cold::LoadError;
use simurgh_values::leaves::Member;
use simurgh_values::paged::{ElementType, PageReader, PageTree, TakeElement};
use std::borrow::Cow;

impl<'a> CombineSource<'a> {
    fn pages(self) -> Option<(ElementType, &'a PageTree)> {
        match self {
            Self::Absent => None,
            Self::Sorted(set) => Some((ElementType::SortedSet, set.pages()?)),
            Self::Plain(set) => Some((ElementType::Set, set.pages()?)),
        }
    }

    fn reader(self, pass: &'a Pass<'_>) -> Option<PageReader<'a, LoadError>> {
        self.pages().map(|(of, tree)| pass.reader(of, tree))
    }

    fn is_same_tree(self, other: Self) -> bool {
        self.pages().zip(other.pages()).is_some_and(|(own, other)| std::ptr::eq(own.1, other.1))
    }
}

impl CombineOperation {
    /// The members of an intersection or a difference, in no order. A source without a weight has the weight 1.
    pub(crate) fn members_in_pass(
        self,
        pass: &Pass<'_>,
        sources: &[CombineSource<'_>],
        weights: &[f64],
        aggregate: Aggregate,
    ) -> Result<Vec<CombinedMember<'static>>, LoadError> {
        let weighted = self.weighted(sources, weights);
        let mut members = Vec::new();
        pass.gather(&mut |size| {
            members.clear();
            self.merge(pass, &weighted, aggregate, &mut |member, score| {
                if size.add(size_of::<CombinedMember<'_>>() + member.len())? {
                    members.push((Cow::Owned(member.to_vec()), score));
                }
                Ok(true)
            })
        })?;
        Ok(members)
    }

    /// The number of members in the result, up to `limit`.
    pub(crate) fn count_in_pass(
        self,
        pass: &Pass<'_>,
        sources: &[CombineSource<'_>],
        limit: usize,
    ) -> Result<usize, LoadError> {
        let weighted = self.weighted(sources, &[]);
        // Each source of a union adds the members that no larger source has. So the largest one is not walked.
        let (operation, walked, mut count) = match &weighted[..] {
            [smaller @ .., (largest, _)] if self == Self::Union => (Self::Difference, smaller.len(), largest.len()),
            _ => (self, 1, 0),
        };
        for first in 0..walked {
            if count < limit {
                operation.merge(pass, &weighted[first..], Aggregate::Sum, &mut |_, _| {
                    count += 1;
                    Ok(count < limit)
                })?;
            }
        }
        Ok(count.min(limit))
    }

    /// Walks the first source of an intersection or a difference.
    fn merge(
        self,
        pass: &Pass<'_>,
        sources: &[(CombineSource<'_>, f64)],
        aggregate: Aggregate,
        with: &mut TakeElement<'_, LoadError>,
    ) -> Result<(), LoadError> {
        let ((first, first_weight), others) = sources.split_first().expect("a command has a key");
        let is_difference = self == Self::Difference;
        if is_difference && others.iter().any(|(other, _)| other.is_same_tree(*first)) {
            return Ok(());
        }
        let mut readers: Vec<_> = others.iter().map(|(other, _)| other.reader(pass)).collect();
        let mut look_up = |member: &[u8], score: f64| {
            let mut joined = if is_difference { score } else { aggregate.weigh(score, *first_weight) };
            for ((other, weight), reader) in others.iter().zip(&mut readers) {
                let found = match reader {
                    Some(_) if other.is_same_tree(*first) => Some(score),
                    Some(reader) => reader.score_of(member)?,
                    None => other.score_of(Member::Bytes(member)),
                };
                match (found, is_difference) {
                    (Some(found), false) => joined = aggregate.join(joined, aggregate.weigh_further(found, *weight)),
                    (None, true) => {}
                    (Some(_), true) | (None, false) => return Ok(true),
                }
            }
            with(member, joined)
        };
        if let Some(mut reader) = first.reader(pass) {
            return reader.each_named(first.len(), &mut look_up);
        }
        for (member, score) in first.members() {
            if !member.with_text(|member| look_up(member, score))? {
                break;
            }
        }
        Ok(())
    }
}
