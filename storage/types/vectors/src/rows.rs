//! A growing table of rows of one width, whose copies share their pages until one of them changes.

use simurgh_extension::size_class;
use triomphe::Arc;

/// The reference count before a page's items.
const HEADER: usize = size_of::<usize>();
/// The largest size class that the allocator packs without padding.
const PAGE_BYTES: usize = 14 * 1024;
/// With fewer rows, much of a page would stay empty.
const PAGE_ROWS_MIN: usize = 8;
/// A change of a clone touches the reference counts of all groups, and of the pages in one of them.
const GROUP_PAGES: usize = 128;

type Page<T> = Arc<[T]>;

/// The memory of a shared slice.
pub fn shared_bytes<T>(items: &[T]) -> usize {
    size_class(HEADER + size_of_val(items))
}

/// Copies a slice first if it is shared.
fn unshared<T: Clone>(items: &mut Arc<[T]>) -> &mut [T] {
    if !items.is_unique() {
        *items = items.iter().cloned().collect();
    }
    Arc::get_mut(items).expect("nobody else has this slice")
}

/// A clone copies one pointer for each group of pages.
#[derive(Clone, Debug)]
pub struct Rows<T> {
    /// A first page that is the only one may be short. All others have room for `page_rows` rows.
    groups: Vec<Arc<[Page<T>]>>,
    width: usize,
    page_rows: u32,
    len: u32,
}

impl<T: Clone + Default> Rows<T> {
    /// Makes an empty table whose rows have `width` items, at least one.
    pub fn new(width: usize) -> Self {
        let row_bytes = width * size_of::<T>();
        let page_bytes = size_class(HEADER + PAGE_ROWS_MIN * row_bytes).max(PAGE_BYTES);
        Self { groups: Vec::new(), width, page_rows: ((page_bytes - HEADER) / row_bytes) as u32, len: 0 }
    }

    pub fn len(&self) -> u32 {
        self.len
    }

    pub fn bytes(&self) -> usize {
        let (Some(first), Some(last)) = (self.groups.first(), self.groups.last()) else { return 0 };
        let groups = (self.groups.len() - 1) * shared_bytes(first) + shared_bytes(last);
        size_class(size_of_val(&*self.groups)) + groups + self.page_count() * shared_bytes(&first[0])
    }

    #[inline]
    pub fn row(&self, index: u32) -> &[T] {
        debug_assert!(index < self.len);
        let (page, start) = self.locate(index);
        &self.groups[page / GROUP_PAGES][page % GROUP_PAGES][start..start + self.width]
    }

    /// A shared page is copied first.
    pub fn row_mut(&mut self, index: u32) -> &mut [T] {
        let (page, start) = self.locate(index);
        let group = unshared(&mut self.groups[page / GROUP_PAGES]);
        &mut unshared(&mut group[page % GROUP_PAGES])[start..start + self.width]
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
        let page = |page: &Page<T>| page.iter().map(&copy).collect();
        Self { groups: self.groups.iter().map(|group| group.iter().map(page).collect()).collect(), ..*self }
    }

    /// The page of a row, and its first item there.
    #[inline]
    fn locate(&self, index: u32) -> (usize, usize) {
        ((index / self.page_rows) as usize, (index % self.page_rows) as usize * self.width)
    }

    fn page_count(&self) -> usize {
        self.len.div_ceil(self.page_rows) as usize
    }

    /// The room depends only on the length, so a table has the same size after a save and a load.
    fn set_len(&mut self, len: u32) {
        let old_page_count = self.page_count();
        self.len = len;
        let items = len.next_power_of_two().min(self.page_rows) as usize * self.width;
        let page_of = |old: &[T]| (0..items).map(|at| old.get(at).cloned().unwrap_or_default()).collect();
        if self.page_count() > old_page_count {
            self.push_page(page_of(&[]));
        } else if self.page_count() < old_page_count {
            self.pop_page();
        }
        if let Some(group) = self.groups.first_mut().filter(|group| group[0].len() != items) {
            unshared(group)[0] = page_of(&group[0]);
        }
    }

    fn push_page(&mut self, page: Page<T>) {
        let open = self.groups.pop_if(|last| last.len() < GROUP_PAGES);
        self.groups.push(open.as_deref().unwrap_or_default().iter().cloned().chain([page]).collect());
    }

    fn pop_page(&mut self) {
        if let Some(last) = self.groups.pop().filter(|last| last.len() > 1) {
            self.groups.push(last[..last.len() - 1].iter().cloned().collect());
        }
        if self.groups.capacity() > 4 * self.groups.len() {
            self.groups.shrink_to_fit();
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

    #[test]
    fn a_change_beside_a_clone_copies_one_page_and_its_group() {
        let (mut rows, count) = (Rows::<u32>::new(1), 2 * GROUP_PAGES as u32 + 10);
        rows.page_rows = 1;
        (0..count).for_each(|number| rows.push(&[number]));
        let clone = rows.clone();
        *rows.item_mut(GROUP_PAGES as u32) = 0;
        assert_eq!(rows.groups.iter().map(Arc::is_unique).collect::<Vec<_>>(), [false, true, false]);
        assert_eq!(rows.groups[1].iter().filter(|page| page.is_unique()).count(), 1);
        (0..count).for_each(|_| rows.swap_remove(0));
        assert!(rows.bytes() == 0 && (0..count).all(|index| *clone.item(index) == index));
    }
}
