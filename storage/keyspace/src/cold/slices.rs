//! Adds the slices of a huge collection in a file to its key, one after the other.

use super::{LoadError, Need};
use crate::database::Database;
use crate::edit::Edit;
use simurgh_formats::rdb::value::LoadOptions;
use simurgh_series::Series;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::Expiry;
use simurgh_values::hash::{Hash, HashLimits};
use simurgh_values::list::{List, ListEnd, ListLimit};
use simurgh_values::paged::PageTree;
use simurgh_values::paged_string::PagedString;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::set::{Set, SetLimits};
use simurgh_values::sorted_set::{SortedSet, SortedSetLimits};
use simurgh_values::stream::Stream;

impl Database {
    /// Adds elements to a key of their type. Returns false if it has one of them already, or they are out of order.
    pub fn append_slice(
        &mut self,
        key: &Key<'_>,
        slice: &Collection,
        loading: &LoadOptions<'_>,
    ) -> Result<bool, LoadError> {
        self.load_without_pages(key, Need::ValueAtAnySize)?;
        self.page_if_large(key);
        // The other types come this way only while all data stays in memory. Otherwise they are sorted (`runs`).
        let is_in_order = matches!(slice, Collection::List(_) | Collection::Stream(_) | Collection::Extension(_));
        let touch = if is_in_order { PageTree::touch_last } else { PageTree::touch_all };
        self.load_pages(key, true, &|value| value.pages().into_iter().for_each(touch))?;
        Ok(self.append_resident(key, slice, loading) == Some(true))
    }

    /// Adds bytes to a key that has a string.
    pub fn append_text(&mut self, key: &Key<'_>, bytes: &[u8]) -> Result<(), LoadError> {
        self.load_without_pages(key, Need::ValueAtAnySize)?;
        let end = self.get_plain(key).and_then(|entry| entry.string().ok().map(|text| text.text_length())).unwrap_or(0);
        let touch =
            |value: &Collection| PagedString::of(value).into_iter().for_each(|it| it.touch(end..end + bytes.len()));
        self.load_pages(key, true, &touch)?;
        if let Some(mut entry) = self.occupied(key) {
            entry.edit_string(end + bytes.len(), |mut string| {
                string.change(end..end + bytes.len(), |part| part.copy_from_slice(bytes))
            });
        }
        Ok(())
    }

    fn append_resident(&mut self, key: &Key<'_>, slice: &Collection, loading: &LoadOptions<'_>) -> Option<bool> {
        let (entry, LoadOptions { packing, hasher, .. }, mut are_new) = (self.occupied(key)?, loading, true);
        match slice {
            Collection::List(slice) => {
                let (mut list, limit) = (Edit::<List>::new(entry)?, ListLimit::new(packing));
                slice.for_each_from(0, ListEnd::Back, slice.len(), |item| {
                    list.make_room(item.with_text(<[u8]>::len), 1, limit);
                    list.push(ListEnd::Back, item, limit);
                });
            }
            Collection::Hash(slice) => {
                let (mut hash, limits) = (Edit::<Hash>::new(entry)?, HashLimits::new(packing, hasher));
                slice.each_row(|row| {
                    let expiry = row.expires_at.map_or(Expiry::Clear, Expiry::At);
                    are_new &= row
                        .field
                        .with_text(|field| row.value.with_text(|value| hash.set(field, value, expiry, &limits)));
                });
            }
            Collection::Set(slice) => {
                let (mut set, limits) = (Edit::<Set>::new(entry)?, SetLimits::new(packing, hasher));
                are_new = slice.iter().all(|member| member.with_item(|item| set.insert(item, &limits)));
            }
            Collection::SortedSet(slice) => {
                let (mut set, limits) = (Edit::<SortedSet>::new(entry)?, SortedSetLimits::new(packing, hasher));
                let mut members = slice.members(0..slice.len());
                are_new = members
                    .all(|(member, score)| member.with_text(|member| set.insert(member, score, &limits)).is_none());
            }
            Collection::Stream(slice) => {
                let mut stream = Edit::<Stream>::new(entry)?;
                are_new = slice
                    .entries
                    .nodes()
                    .all(|(id, node)| stream.entries.push_node(id, (*node.open()).clone()).is_ok());
                stream.entries.last_id = stream.entries.last_id.max(slice.entries.last_id);
                stream.entries.added += slice.entries.added;
            }
            Collection::Extension(_) => are_new = Edit::<Series>::new(entry)?.append_slice(Series::of(slice)?),
        }
        Some(are_new)
    }
}
