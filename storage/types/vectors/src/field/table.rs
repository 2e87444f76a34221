//! A growing table of rows of bytes. Unlike [`crate::rows::Rows`] it keeps its pages in a tree, so a clone copies one pointer.
//!
//! Rows share pages because the usual vector exactly fills a size class: with a reference count of its own it would waste a fifth.

use crate::radix::Radix;
use crate::rows::shared_bytes;
use simurgh_extension::size_class;
use triomphe::Arc;

/// The reference count before a page's rows.
const HEADER: usize = size_of::<usize>();
/// With fewer rows, much of a page would stay empty.
pub const PAGE_ROWS_MIN: usize = 8;
/// A small index pays for a whole page, and a change copies a shared one.
const PAGE_BYTES_MIN: usize = 4 * 1024;
const PAGE_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Debug)]
pub struct Table {
    pages: Radix<Option<Arc<[u8]>>>,
    width: usize,
    page_rows: u32,
    len: u32,
}

impl Table {
    pub fn new(width: usize, page_rows_min: usize) -> Self {
        let page_bytes = size_class(HEADER + page_rows_min * width).clamp(PAGE_BYTES_MIN, PAGE_BYTES_MAX);
        Self { pages: Radix::default(), width, page_rows: ((page_bytes - HEADER) / width).max(1) as u32, len: 0 }
    }

    /// The allocated memory. O(1).
    pub fn bytes(&self) -> usize {
        self.pages.bytes() + self.pages.len() as usize * self.page_bytes()
    }

    pub fn recount(&self) -> usize {
        self.pages.recount(&|page| page.as_deref().map_or(0, shared_bytes))
    }

    /// The share of a page that one row has.
    pub fn row_bytes(&self) -> usize {
        self.page_bytes() / self.page_rows as usize
    }

    /// The memory of the last page's unused rows.
    pub fn spare_bytes(&self) -> usize {
        (self.len.next_multiple_of(self.page_rows) - self.len) as usize * self.row_bytes()
    }

    #[inline]
    pub fn row(&self, index: u32) -> &[u8] {
        let page = self.pages.item(index / self.page_rows).as_deref().unwrap_or_default();
        &page[(index % self.page_rows) as usize * self.width..][..self.width]
    }

    pub fn push(&mut self, row: &[u8]) {
        if self.len.is_multiple_of(self.page_rows) {
            self.pages.push(Some(vec![0; self.page_rows as usize * self.width].into()));
        }
        self.len += 1;
        self.set(self.len - 1, row);
    }

    pub fn pop(&mut self) {
        self.len -= 1;
        if self.len.is_multiple_of(self.page_rows) {
            self.pages.remove(self.len / self.page_rows);
        }
    }

    /// A shared page is copied first.
    pub fn set(&mut self, index: u32, row: &[u8]) {
        let page = self.pages.entry(index / self.page_rows).as_mut().expect("the row exists");
        if !page.is_unique() {
            *page = Arc::from(&**page);
        }
        let page = Arc::get_mut(page).expect("nobody else has this page");
        page[(index % self.page_rows) as usize * self.width..][..self.width].copy_from_slice(row);
    }

    fn page_bytes(&self) -> usize {
        size_class(HEADER + self.page_rows as usize * self.width)
    }
}
