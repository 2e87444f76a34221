//! Writes a collection in pages to a snapshot, leaf by leaf.

use super::Tier;
use super::string_export::StringExport;
use crate::snapshot::{SnapshotFormat, SnapshotPlan, access_of};
use simurgh_engines::{Error, View};
use simurgh_formats::engine::damaged;
use simurgh_formats::rdb::paged::{
    PagedSize, write_first_commands, write_front, write_series_command, write_series_front,
};
use simurgh_series::Series;
use simurgh_values::codec::string::Sink;
use simurgh_values::entry::EntryRef;
use simurgh_values::handover::{ElementFormat, RdbDialect};
use simurgh_values::paged::{ElementType, PageWalk, WalkedLeaf, write_elements};

/// The pages of a collection, and where to read them.
pub(super) struct PageReader<'a> {
    pub tier: &'a Tier,
    pub view: &'a dyn View,
    pub skips_damage: bool,
}

impl PageReader<'_> {
    fn next_leaf(&self, walk: &mut PageWalk) -> Result<Option<WalkedLeaf>, Error> {
        loop {
            match walk.next_leaf(|wanted| self.tier.read_page(self.view, wanted)) {
                Err(Error::Damaged(_)) if self.skips_damage => {}
                outcome => return outcome,
            }
        }
    }

    /// How much of an entry will be written, and how many elements it has. `None` unless it is in pages.
    pub fn measure(&self, entry: EntryRef<'_>) -> Result<Option<(PagedSize, u64)>, Error> {
        let collection = entry.collection();
        let tree = collection.as_deref().and_then(|collection| Some((collection, collection.pages()?)));
        let Some(((collection, tree), of)) = tree.zip(ElementType::of_paged(entry.type_name())) else {
            return Ok(None);
        };
        let elements = if of == ElementType::Series { tree.len() } else { collection.len() } as u64;
        if !self.skips_damage {
            return Ok(Some((PagedSize { elements, leaves: tree.leaf_count() }, elements)));
        }
        let (mut sound, mut walk) = (PagedSize::default(), tree.walk());
        if of == ElementType::String {
            // Zeros in the place of a lost page would be a wrong value.
            while walk.next_leaf(|wanted| self.tier.read_page(self.view, wanted))?.is_some() {}
            return Ok(Some((PagedSize { elements, leaves: tree.leaf_count() }, elements)));
        }
        while let Some((_, leaf)) = self.next_leaf(&mut walk)? {
            sound = PagedSize { elements: sound.elements + of.count_in(&leaf) as u64, leaves: sound.leaves + 1 };
        }
        Ok(Some((sound, elements)))
    }
}

pub(super) struct PagedExport {
    walk: PageWalk,
    of: ElementType,
    form: ElementFormat,
    tail: Vec<u8>,
    string: Option<StringExport>,
    restore: Option<Restore>,
}

/// The one command that makes a series. No other can add samples without running its rules.
struct Restore {
    key: Box<[u8]>,
    expires_at: Option<i64>,
    payload: Vec<u8>,
}

impl PagedExport {
    /// Writes what stands before the elements. Returns `None` unless the entry is in pages.
    pub fn begin(entry: EntryRef<'_>, size: PagedSize, plan: &SnapshotPlan, out: &mut Vec<u8>) -> Option<Self> {
        let (collection, of) = (entry.collection()?, ElementType::of_paged(entry.type_name())?);
        let walk = collection.pages()?.walk();
        let mut restore = None;
        let (key, tail) = match plan.format {
            SnapshotFormat::Rdb if of == ElementType::Series => {
                (None, write_series_front(out, entry, Some(access_of(plan, entry)), size))
            }
            SnapshotFormat::Commands if of == ElementType::Series => {
                let new = Restore { key: entry.key().into(), expires_at: entry.expires_at(), payload: Vec::new() };
                (None, write_series_front(&mut restore.insert(new).payload, entry, None, size))
            }
            SnapshotFormat::Rdb => (None, write_front(out, entry, access_of(plan, entry), plan.dialect, size)),
            SnapshotFormat::Commands => (Some(entry.key().into()), write_first_commands(out, entry)),
        };
        let (soonest, is_for_valkey) = (collection.next_field_expiry(), plan.dialect == RdbDialect::Valkey);
        let string = entry.paged_string().map(|string| StringExport::begin(string, key.clone(), out));
        Some(Self { walk, of, form: ElementFormat { key, soonest, is_for_valkey }, tail, string, restore })
    }

    /// Writes leaves until `out` has about `bytes_max`. Returns whether there are more. This may block.
    pub fn step(
        &mut self,
        reader: &PageReader<'_>,
        plan: &SnapshotPlan,
        bytes_max: usize,
        out: &mut Vec<u8>,
    ) -> Result<bool, Error> {
        while let Some(string) = &mut self.string {
            if !string.write(bytes_max, out) || out.len() >= bytes_max {
                return Ok(true);
            }
            if string.is_done() {
                break;
            }
            let leaf = self.walk.next_leaf(|wanted| reader.tier.read_page(reader.view, wanted))?;
            string.add(leaf.as_ref().map(|(_, leaf)| &**leaf));
        }
        let end = self.restore.as_ref().map_or(0, |restore| restore.payload.len()).saturating_add(bytes_max);
        let body = self.restore.as_mut().map_or(&mut *out, |restore| &mut restore.payload);
        while let Some((key, leaf)) = reader.next_leaf(&mut self.walk)? {
            let sink = &mut Sink::new(body, plan.compresses);
            if self.of == ElementType::Series {
                let (count, bytes) = leaf.chunk();
                Series::write_paged_chunk(sink, count, bytes).ok_or_else(|| damaged("a chunk of a series"))?;
            } else if !write_elements(sink, self.of, (&key, &leaf), &self.form) {
                break;
            }
            if body.len() >= end {
                return Ok(true);
            }
        }
        body.append(&mut self.tail);
        if let Some(Restore { key, expires_at, payload }) = self.restore.take() {
            write_series_command(out, &key, expires_at, payload);
        }
        Ok(false)
    }
}
