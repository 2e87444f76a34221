//! An array that is cheap to clone and then change in a few places, as CONFIG SET does with the settings.

use std::sync::Arc;

/// `N` items that clones share, and this clone's replacements for some of them.
#[derive(Debug, Clone)]
pub(super) struct SharedArray<T, const N: usize> {
    shared: Arc<[T; N]>,
    replaced: Vec<(usize, T)>,
    /// Bit `index % 64` is set for each replaced index, so most reads need no search.
    filter: u64,
}

/// Beyond this many replacements, the array is copied.
const REPLACED_MAX: usize = 8;

impl<T: Clone, const N: usize> SharedArray<T, N> {
    pub fn from_fn(item: impl FnMut(usize) -> T) -> Self {
        Self { shared: Arc::new(std::array::from_fn(item)), replaced: Vec::new(), filter: 0 }
    }

    #[inline]
    pub fn get(&self, index: usize) -> &T {
        if self.filter & 1 << (index % 64) == 0 { &self.shared[index] } else { self.search(index) }
    }

    #[inline(never)]
    fn search(&self, index: usize) -> &T {
        self.replaced.iter().find(|(at, _)| *at == index).map_or(&self.shared[index], |(_, item)| item)
    }

    pub fn set(&mut self, index: usize, item: T) {
        self.replaced.retain(|(at, _)| *at != index);
        self.replaced.push((index, item));
        self.filter |= 1 << (index % 64);
        if self.replaced.len() > REPLACED_MAX || Arc::strong_count(&self.shared) == 1 {
            self.merge();
        }
    }

    /// Lets go of the shared items that were replaced.
    #[cold]
    #[inline(never)]
    pub fn merge(&mut self) {
        let items = Arc::make_mut(&mut self.shared);
        self.replaced.drain(..).for_each(|(at, item)| items[at] = item);
        self.filter = 0;
    }
}

impl<T: Clone + PartialEq, const N: usize> PartialEq for SharedArray<T, N> {
    fn eq(&self, other: &Self) -> bool {
        (0..N).all(|index| self.get(index) == other.get(index))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_clone_keeps_its_own_items() {
        let (mut array, mut model) = (SharedArray::<usize, 200>::from_fn(|_| 0), [0; 200]);
        let mut versions = Vec::new();
        for step in 1..100 {
            let index = step / 2 * 32 % 200;
            array.set(index, step);
            model[index] = step;
            versions.push((array.clone(), model));
        }
        for (array, model) in versions {
            assert_eq!(array, SharedArray::from_fn(|index| model[index]));
        }
    }
}
