//! An iterator over the members of a set in any representation.

use super::SetShape;
use crate::leaves::{HashedIter, Member};
use crate::packed::intset::Intset;
use crate::packed::listpack;
use crate::paged::{PageRecords, hashed};

/// The members of a [`super::Set`], as they lie.
pub struct Members<'a>(MemberIter<'a>);

enum MemberIter<'a> {
    Ints { set: &'a Intset, index: usize },
    Packed(listpack::ListpackIter<'a>),
    Table(HashedIter<'a>),
    Paged(Box<PageRecords<'a>>),
}

impl<'a> Members<'a> {
    pub(super) fn new(shape: SetShape<'a>) -> Self {
        Self(match shape {
            SetShape::Ints(set) => MemberIter::Ints { set, index: 0 },
            SetShape::Packed(list) => MemberIter::Packed(list.iter()),
            SetShape::Table(table) => MemberIter::Table(table.iter()),
            SetShape::Paged(tree) => MemberIter::Paged(Box::new(tree.records(0..tree.len()))),
        })
    }
}

impl<'a> Iterator for Members<'a> {
    type Item = Member<'a>;

    #[inline]
    fn next(&mut self) -> Option<Member<'a>> {
        match &mut self.0 {
            MemberIter::Ints { set, index } => {
                *index += 1;
                set.get(*index - 1).map(Member::Int)
            }
            MemberIter::Packed(items) => items.next().map(Member::from),
            MemberIter::Table(members) => members.next(),
            MemberIter::Paged(records) => records.next().map(|record| Member::Bytes(hashed::name_in(&record))),
        }
    }
}
