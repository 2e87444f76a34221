//! A tree whose leaves are the chunks of an extension, such as those of a time series. A rank counts the elements in the chunks.

use super::child::{Child, Page};
use super::leaf::Leaf;
use super::tree::{KEPT_SHARE, PageTree, Place};
use simurgh_extension::{ChunkPlace, ChunkSpan, ChunkTree, NewChunk};
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;

type Found<'a> = dyn FnMut(&Child, ChunkSpan) + 'a;

impl PageTree {
    /// Calls `with` for the page of a child, unless a plan misses that or it cannot be read.
    fn with_page(&self, child: &Child, height: u8, with: &mut dyn FnMut(&Page)) {
        child.is_used.store(true, Relaxed);
        if child.page.get().is_some() || self.is_planning() {
            self.pager.open(child, height).into_iter().for_each(with);
        } else if let Some(loaded) = self.pager.read(&self.pager.wanted(child, height)) {
            with(&loaded.page);
        } else {
            self.pager.has_failed.store(true, Relaxed);
        }
    }

    fn descend(&self, (children, height): (&[Child], u8), place: Place<'_>, first_rank: usize, found: &mut Found<'_>) {
        if children.is_empty() {
            return;
        }
        let (index, before) = place.among(children);
        let (child, first_rank) = (&children[index], first_rank + before);
        if height == 0 {
            let key = (*child.key).try_into().map_or(0, u64::from_be_bytes);
            return found(child, ChunkSpan { key, ranks: first_rank..first_rank + child.summary.count });
        }
        self.with_page(child, height, &mut |page| {
            if let Page::Branch(below) = page {
                self.descend((below, height - 1), place.below(before), first_rank, found);
            }
        });
    }

    fn find_chunk(&self, place: ChunkPlace, found: &mut Found<'_>) {
        let root = (&self.root[..], self.height);
        match place {
            ChunkPlace::Rank(rank) => self.descend(root, Place::Rank(rank), 0, found),
            ChunkPlace::Key(key) => self.descend(root, Place::Key(&key.to_be_bytes()), 0, &mut |child, span| {
                // A branch keeps its key when it loses its first chunks.
                match span.ranks.start.checked_sub(1).filter(|_| span.key > key) {
                    Some(rank) => self.descend(root, Place::Rank(rank), 0, found),
                    None => found(child, span),
                }
            }),
        }
    }
}

impl ChunkTree for PageTree {
    fn elements(&self) -> usize {
        self.len()
    }

    fn chunks(&self) -> usize {
        self.leaf_count() as usize
    }

    fn memory(&self) -> usize {
        self.bytes()
    }

    fn is_planning(&self) -> bool {
        self.pager.is_planning()
    }

    fn locate(&self, place: ChunkPlace) -> Option<ChunkSpan> {
        let mut located = None;
        self.find_chunk(place, &mut |_, span| located = Some(span));
        located
    }

    fn read(&self, place: ChunkPlace, with: &mut dyn FnMut(ChunkSpan, &[u8])) {
        self.find_chunk(place, &mut |child, span| {
            self.with_page(child, 0, &mut |page| {
                if let Page::Leaf(leaf) = page {
                    with(span.clone(), leaf.chunk().1);
                }
            });
        });
    }

    fn ranks_near(&self, first: u64, last: u64) -> Range<usize> {
        let mut spans = [None, None];
        self.plan(Vec::new(), || spans = [first, last].map(|key| self.locate(ChunkPlace::Key(key))));
        let [first, last] = spans;
        first.map_or(0, |span| span.ranks.start)..last.map_or(self.len(), |span| span.ranks.end)
    }

    fn touch(&self, ranks: Range<usize>) {
        Self::touch(self, ranks);
    }

    fn are_too_many(&self, elements: usize) -> bool {
        let bytes = u128::from(self.stored_bytes()) * elements as u128 / self.len().max(1) as u128;
        self.source().is_too_large_to_keep((bytes * u128::from(KEPT_SHARE)).try_into().unwrap_or(u64::MAX))
    }

    fn result_bytes_max(&self) -> u64 {
        if self.is_too_large_to_keep() { self.source().loaded_bytes_max() } else { u64::MAX }
    }

    fn replace(&mut self, ranks: Range<usize>, chunks: Vec<NewChunk>) -> bool {
        // Only the branches above the first and the last old chunk change, and those above their neighbours.
        let edges = [ranks.start.saturating_sub(1), ranks.start, ranks.end.saturating_sub(1), ranks.end];
        let is_loaded = self.load(|| edges.into_iter().for_each(|rank| _ = self.ranks_at(Place::Rank(rank))));
        self.settle();
        if is_loaded {
            self.remove_ranks(ranks);
            for NewChunk { key, count, bytes } in chunks {
                self.source().note_changed(bytes.len() as u64);
                self.add_leaf(&key.to_be_bytes(), Leaf::of_chunk(count, &bytes));
            }
        }
        is_loaded
    }

    fn share(&self, ranks: Range<usize>) -> Box<dyn ChunkTree> {
        let mut copy = self.freeze_with(&ranks);
        copy.read_with(self.pager.reader.clone().unwrap_or_else(|| self.pager.source.clone().present_reader()));
        Box::new(copy)
    }
}
