//! A growing table of rows of one width, whose copies share their pages until one of them changes.

use simurgh_extension::size_class;
use triomphe::Arc;

/// The reference count before a page's items.
const HEADER: usize = size_of::<usize>();
/// The largest size class that the allocator packs without padding.
const PAGE_BYTES: usize = 14 * 1024;
/// With fewer rows, much of a page would stay empty.
const PAGE_ROWS_MIN: usize = 8;

/// The memory of a shared slice.
pub fn shared_bytes<T>(items: &[T]) -> usize {
    size_class(HEADER + size_of_val(items))
}

/// A clone copies one pointer for each page.
#[derive(Clone, Debug)]
pub struct Rows<T> {
    /// A first page that is the only one may be short. All others have room for `page_rows` rows.
    pages: Vec<Arc<[T]>>,
    width: usize,
    page_rows: u32,
    len: u32,
}

impl<T: Clone + Default> Rows<T> {
    /// Makes an empty table whose rows have `width` items, at least one.
    pub fn new(width: usize) -> Self {
        let row_bytes = width * size_of::<T>();
        let page_bytes = size_class(HEADER + PAGE_ROWS_MIN * row_bytes).max(PAGE_BYTES);
        Self { pages: Vec::new(), width, page_rows: ((page_bytes - HEADER) / row_bytes) as u32, len: 0 }
    }

    pub fn len(&self) -> u32 {
        self.len
    }

    pub fn bytes(&self) -> usize {
        let Some(first) = self.pages.first() else { return 0 };
        size_class(size_of_val(&*self.pages)) + self.pages.len() * shared_bytes(first)
    }

    #[inline]
    pub fn row(&self, index: u32) -> &[T] {
        debug_assert!(index < self.len);
        let start = (index % self.page_rows) as usize * self.width;
        &self.pages[(index / self.page_rows) as usize][start..start + self.width]
    }

    /// A shared page is copied first.
    pub fn row_mut(&mut self, index: u32) -> &mut [T] {
        let page = &mut self.pages[(index / self.page_rows) as usize];
        if !page.is_unique() {
            *page = page.iter().cloned().collect();
        }
        let start = (index % self.page_rows) as usize * self.width;
        &mut Arc::get_mut(page).expect("nobody else has this page")[start..start + self.width]
    }

    /// The only item of a row of width 1.
    #[inline]
    pub fn item(&self, index: u32) -> &T {
        &self.row(index)[0]
    }

    pub fn item_mut(&mut self, index: u32) -> &mut T {
        &mut self.row_mut(index)[0]
    }

    pub fn push(&mut self, row: &[T]) {
        self.set_len(self.len + 1);
        self.row_mut(self.len - 1).clone_from_slice(row);
    }

    /// Removes a row, and moves the last one into its place.
    pub fn swap_remove(&mut self, index: u32) {
        let last: Vec<T> = self.row_mut(self.len - 1).iter_mut().map(std::mem::take).collect();
        if index != self.len - 1 {
            self.row_mut(index).clone_from_slice(&last);
        }
        self.set_len(self.len - 1);
    }

    /// Makes a copy that shares no page. `copy` makes each item.
    pub fn duplicate(&self, copy: impl Fn(&T) -> T) -> Self {
        Self { pages: self.pages.iter().map(|page| page.iter().map(&copy).collect()).collect(), ..*self }
    }

    /// The room depends only on the length, so a table has the same size after a save and a load.
    fn set_len(&mut self, len: u32) {
        self.len = len;
        let items = len.next_power_of_two().min(self.page_rows) as usize * self.width;
        let page_of = |old: &[T]| (0..items).map(|at| old.get(at).cloned().unwrap_or_default()).collect();
        self.pages.resize_with(len.div_ceil(self.page_rows) as usize, || page_of(&[]));
        if let Some(first) = self.pages.first_mut().filter(|first| first.len() != items) {
            *first = page_of(first);
        }
        if self.pages.capacity() > 4 * self.pages.len() {
            self.pages.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_behave_as_a_vector_and_leave_their_clones_alone() {
        let (mut rows, mut model) = (Rows::<u32>::new(100), Vec::new());
        let contents = |rows: &Rows<u32>| (0..rows.len()).map(|index| rows.row(index)[99]).collect::<Vec<_>>();
        let mut sizes = vec![rows.bytes()];
        for number in 0..200 {
            rows.push(&[number; 100]);
            model.push(number);
            sizes.push(rows.bytes());
        }
        let (clone, before) = (rows.clone(), model.clone());
        while !model.is_empty() {
            assert_eq!(Some(rows.bytes()), sizes.pop());
            let index = 7919 % model.len();
            rows.swap_remove(index as u32);
            model.swap_remove(index);
            assert_eq!(contents(&rows), model);
        }
        assert_eq!(contents(&clone), before);
    }
}
