//! A large array of bytes whose copies share their pages until one of them changes.

use crate::size_class;
use crate::stored::{LoadError, ValueInput};
use std::borrow::Cow;
use std::fmt;
// It has no weak count, so checking that a page is not shared is a plain load and not an atomic exchange.
use triomphe::Arc;

/// The reference count before a page's bytes.
const HEADER: usize = size_of::<usize>();

/// With its header, a page fills the largest size class that the allocator packs without padding.
const PAGE: usize = 14 * 1024 - HEADER;

const _: () = assert!(PAGE.is_multiple_of(8), "an aligned number must lie in one page");

type Page = Arc<[u8]>;

/// Bytes of a fixed length. A clone copies one pointer for each page, and a later change copies the page that it touches.
#[derive(Clone)]
pub struct Pages(Table);

enum Table {
    /// A short array is one allocation.
    One(Page),
    /// All pages but the last are full.
    Many(Box<[Page]>, Option<Box<Reserve>>),
}

impl Clone for Table {
    fn clone(&self) -> Self {
        match self {
            Self::One(page) => Self::One(page.clone()),
            Self::Many(pages, _) => Self::Many(pages.clone(), None),
        }
    }
}

/// Memory that stands in for the pages that are still the shared page of zeros.
///
/// `maxmemory` goes by what the allocator has given out, and an array must count in full from its start: it has that size once it
/// is saved and loaded. The blocks are never written, so they take no time and no resident memory.
struct Reserve {
    zeros: Page,
    pages: usize,
    blocks: Vec<Vec<u8>>,
}

impl Reserve {
    /// The pages that one block stands for. Its size is then a size class too.
    const BLOCK_PAGES: usize = 16;

    fn new(zeros: Page, pages: usize) -> Self {
        let block = |_| Vec::with_capacity(Self::BLOCK_PAGES * (HEADER + PAGE));
        Self { zeros, pages, blocks: (0..pages / Self::BLOCK_PAGES).map(block).collect() }
    }

    fn release_page(&mut self) {
        self.pages -= 1;
        self.blocks.truncate(self.pages / Self::BLOCK_PAGES);
    }
}

impl Pages {
    /// Makes `length` zero bytes. The full pages are one shared page until they change, so this is quick for any length.
    #[must_use]
    pub fn zeroed(length: usize) -> Self {
        static ZEROS: [u8; PAGE] = [0; PAGE];
        if length <= PAGE {
            return Self(Table::One(Page::from(&ZEROS[..length])));
        }
        let zeros = Page::from(&ZEROS[..]);
        let full = std::iter::repeat_n(zeros.clone(), length / PAGE);
        let rest = ZEROS[..length % PAGE].chunks(PAGE).map(Page::from);
        Self(Table::Many(full.chain(rest).collect(), Some(Box::new(Reserve::new(zeros, length / PAGE)))))
    }

    /// Makes a copy that shares nothing, and so counts towards `maxmemory` by itself.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let mut copy = Self::zeroed(self.len());
        for at in (0..self.len()).step_by(PAGE) {
            if !self.is_untouched(at) {
                copy.write(at, self.run(at));
            }
        }
        copy
    }

    /// Whether the page with the byte `at` is known to be all zeros.
    fn is_untouched(&self, at: usize) -> bool {
        matches!(&self.0, Table::Many(pages, Some(reserve)) if Arc::ptr_eq(&pages[at / PAGE], &reserve.zeros))
    }

    /// The number of bytes.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        match &self.0 {
            Table::One(page) => page.len(),
            Table::Many(pages, _) => (pages.len() - 1) * PAGE + pages[pages.len() - 1].len(),
        }
    }

    /// Whether there are no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The memory that it takes once no page is shared.
    #[must_use]
    #[inline]
    pub fn bytes(&self) -> usize {
        match &self.0 {
            Table::One(page) => size_class(HEADER + page.len()),
            Table::Many(pages, _) => {
                let last = size_class(HEADER + pages[pages.len() - 1].len());
                size_class(size_of_val(&**pages)) + (pages.len() - 1) * (HEADER + PAGE) + last
            }
        }
    }

    /// The number of pages.
    #[must_use]
    pub fn page_count(&self) -> usize {
        self.len().div_ceil(PAGE)
    }

    /// The bytes from `at` to the end of their page. An aligned number of up to eight bytes is never cut.
    ///
    /// # Panics
    /// May panic unless `at` is below the length.
    #[must_use]
    #[inline]
    pub fn run(&self, at: usize) -> &[u8] {
        match &self.0 {
            Table::One(page) => &page[at..],
            Table::Many(pages, _) => &pages[at / PAGE][at % PAGE..],
        }
    }

    /// [`Pages::run`], to be changed. A shared page is copied first.
    #[inline]
    pub fn run_mut(&mut self, at: usize) -> &mut [u8] {
        let (page, offset, reserve) = match &mut self.0 {
            Table::One(page) => (page, at, None),
            Table::Many(pages, reserve) => (&mut pages[at / PAGE], at % PAGE, Some(reserve)),
        };
        if !page.is_unique() {
            unshare(page, reserve);
        }
        &mut Arc::get_mut(page).expect("nobody else has this page")[offset..]
    }

    /// Copies `length` bytes from `at` on, or fewer if the array ends before.
    #[must_use]
    pub fn read(&self, at: usize, length: usize) -> Vec<u8> {
        let length = length.min(self.len().saturating_sub(at));
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let run = self.run(at + bytes.len());
            bytes.extend_from_slice(&run[..run.len().min(length - bytes.len())]);
        }
        bytes
    }

    /// Overwrites the bytes from `at` on.
    ///
    /// # Panics
    /// If they do not fit.
    pub fn write(&mut self, mut at: usize, mut bytes: &[u8]) {
        assert!(at + bytes.len() <= self.len(), "the bytes must fit");
        while !bytes.is_empty() {
            let run = self.run_mut(at);
            let (now, later) = bytes.split_at(run.len().min(bytes.len()));
            run[..now.len()].copy_from_slice(now);
            at += now.len();
            bytes = later;
        }
    }
}

#[cold]
fn unshare(page: &mut Page, reserve: Option<&mut Option<Box<Reserve>>>) {
    if let Some(slot) = reserve
        && let Some(reserve) = slot
        && Arc::ptr_eq(page, &reserve.zeros)
    {
        reserve.release_page();
        slot.take_if(|reserve| reserve.pages == 0);
    }
    *page = Page::from(&page[..]);
}

impl Pages {
    /// Reads an RDB string. The source's memory is given up as the pages take its place.
    pub(crate) fn load(input: &mut dyn ValueInput) -> Result<Self, LoadError> {
        let pages: Vec<Page> = match input.begin_plain_string()? {
            Some(length) => {
                let page = |at: usize| input.raw(PAGE.min(length - at)).map(Page::from);
                (0..length).step_by(PAGE).map(page).collect::<Result<_, _>>()?
            }
            None => match input.string()? {
                Cow::Borrowed(bytes) => return Ok(Self::from(bytes)),
                Cow::Owned(bytes) => split_up(bytes, PAGE, |piece| Page::from(piece)),
            },
        };
        Ok(match &pages[..] {
            [] => Self::from(&[][..]),
            [page] => Self(Table::One(page.clone())),
            _ => Self(Table::Many(pages.into(), None)),
        })
    }
}

/// Copies a buffer into pieces of `length` bytes. It begins at the end, so that the buffer can shrink meanwhile.
pub fn split_up<T>(mut bytes: Vec<u8>, length: usize, copy: impl Fn(&[u8]) -> T) -> Vec<T> {
    const SPARE_BYTES_MAX: usize = 4 << 20;
    let mut pieces = Vec::with_capacity(bytes.len().div_ceil(length));
    for start in (0..bytes.len()).step_by(length).rev() {
        pieces.push(copy(&bytes[start..]));
        bytes.truncate(start);
        if bytes.capacity() - start > SPARE_BYTES_MAX {
            bytes.shrink_to_fit();
        }
    }
    pieces.reverse();
    pieces
}

impl From<&[u8]> for Pages {
    fn from(bytes: &[u8]) -> Self {
        if bytes.len() <= PAGE {
            return Self(Table::One(Page::from(bytes)));
        }
        Self(Table::Many(bytes.chunks(PAGE).map(Page::from).collect(), None))
    }
}

impl fmt::Debug for Pages {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Pages({} bytes)", self.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_behave_as_one_array() {
        for length in [0, 1, PAGE - 1, PAGE, PAGE + 1, 3 * PAGE, 3 * PAGE + 5] {
            let mut expected = vec![0; length];
            let mut pages = Pages::zeroed(length);
            let patch: Vec<u8> = (0..length / 2).map(|at| (at % 251) as u8).collect();
            expected[length / 3..][..patch.len()].copy_from_slice(&patch);
            pages.write(length / 3, &patch);
            assert_eq!(pages.len(), length);
            assert_eq!(pages.duplicate().read(0, usize::MAX), expected);
            assert_eq!(pages.read(0, usize::MAX), expected);
            assert_eq!(Pages::from(&expected[..]).read(length / 2, length), expected[length / 2..]);
            assert_eq!(Pages::from(&expected[..]).bytes(), pages.bytes());
        }
    }

    #[test]
    fn a_change_copies_one_page_and_leaves_the_clone_alone() {
        let mut pages = Pages::from(&vec![7; 3 * PAGE][..]);
        let clone = pages.clone();
        pages.run_mut(PAGE)[0] = 8;
        assert_eq!((pages.run(PAGE)[0], clone.run(PAGE)[0]), (8, 7));
        let is_shared = |page: usize| std::ptr::eq(pages.run(page * PAGE), clone.run(page * PAGE));
        assert_eq!([0, 1, 2].map(is_shared), [true, false, true]);
    }

    #[test]
    fn the_reserve_shrinks_as_pages_are_touched() {
        let blocks = |pages: &Pages| match &pages.0 {
            Table::Many(_, Some(reserve)) => Some(reserve.blocks.len()),
            Table::Many(_, None) | Table::One(_) => None,
        };
        let mut pages = Pages::zeroed(40 * PAGE + 1);
        assert_eq!((blocks(&pages), blocks(&pages.duplicate()), blocks(&pages.clone())), (Some(2), Some(2), None));
        pages.write(0, &vec![1; 20 * PAGE]);
        let _shared = pages.clone();
        pages.write(0, &vec![2; 20 * PAGE]);
        assert_eq!(blocks(&pages), Some(1));
        pages.write(20 * PAGE, &vec![1; 20 * PAGE]);
        assert_eq!(blocks(&pages), None);
    }

    #[test]
    fn a_full_page_wastes_nothing() {
        assert_eq!(size_class(HEADER + PAGE), HEADER + PAGE);
    }
}
