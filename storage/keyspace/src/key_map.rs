//! A map from a database number and a key name to a value. A lookup does not copy the name.

use std::collections::BTreeMap;

/// Values by database and key. No inner map is empty.
#[derive(Debug)]
pub(crate) struct KeyMap<T> {
    databases: BTreeMap<usize, BTreeMap<Box<[u8]>, T>>,
    len: usize,
}

impl<T> Default for KeyMap<T> {
    fn default() -> Self {
        Self { databases: BTreeMap::new(), len: 0 }
    }
}

impl<T> KeyMap<T> {
    pub fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, database: usize, key: &[u8]) -> Option<&T> {
        self.databases.get(&database)?.get(key)
    }

    pub fn get_mut(&mut self, database: usize, key: &[u8]) -> Option<&mut T> {
        self.databases.get_mut(&database)?.get_mut(key)
    }

    pub fn get_or_insert_with(&mut self, database: usize, key: &[u8], new: impl FnOnce() -> T) -> &mut T {
        self.databases.entry(database).or_default().entry(key.into()).or_insert_with(|| {
            self.len += 1;
            new()
        })
    }

    pub fn remove(&mut self, database: usize, key: &[u8]) -> Option<T> {
        let keys = self.databases.get_mut(&database)?;
        let value = keys.remove(key)?;
        if keys.is_empty() {
            self.databases.remove(&database);
        }
        self.len -= 1;
        Some(value)
    }

    /// The keys of one database with their values, ordered by name.
    pub fn in_database(&self, database: usize) -> impl Iterator<Item = (&[u8], &T)> {
        self.databases.get(&database).into_iter().flatten().map(|(key, value)| (&**key, value))
    }
}
