//! Keyspace events and their classes (`notify-keyspace-events`).
//!
//! An event is built only if its class is enabled. Storage collects events, and the caller publishes them.

use std::ops::BitOr;

/// A class of events, or several; the letters are those of `notify-keyspace-events`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Class(u32);

impl Class {
    /// None.
    pub const NONE: Self = Self(0);
    /// `g`: commands of no type (DEL, EXPIRE, RENAME).
    pub const GENERIC: Self = Self(1 << 0);
    /// `$`: strings.
    pub const STRING: Self = Self(1 << 1);
    /// `l`: lists.
    pub const LIST: Self = Self(1 << 2);
    /// `s`: sets.
    pub const SET: Self = Self(1 << 3);
    /// `h`: hashes.
    pub const HASH: Self = Self(1 << 4);
    /// `z`: sorted sets.
    pub const SORTED_SET: Self = Self(1 << 5);
    /// `x`: a key's time came.
    pub const EXPIRED: Self = Self(1 << 6);
    /// `e`: a key had to make room.
    pub const EVICTED: Self = Self(1 << 7);
    /// `t`: streams.
    pub const STREAM: Self = Self(1 << 8);
    /// `m`: a read found no key.
    pub const KEY_MISS: Self = Self(1 << 9);
    /// `d`: module types. None of ours.
    pub const MODULE: Self = Self(1 << 10);
    /// `n`: a key came to be.
    pub const NEW: Self = Self(1 << 11);
    /// `o`: a value was overwritten.
    pub const OVERWRITTEN: Self = Self(1 << 12);
    /// `c`: a key's type changed.
    pub const TYPE_CHANGED: Self = Self(1 << 13);
    /// `K`: told on the key's channel.
    pub const KEYSPACE: Self = Self(1 << 14);
    /// `E`: told on the event's channel.
    pub const KEYEVENT: Self = Self(1 << 15);
    /// `a`: arrays.
    pub const ARRAY: Self = Self(1 << 16);
    /// `S`: an event about fields is told on the key's channel, with the fields.
    pub const SUBKEYSPACE: Self = Self(1 << 17);
    /// `T`: on the event's channel, with the key and the fields.
    pub const SUBKEYEVENT: Self = Self(1 << 18);
    /// `I`: on a channel for each field.
    pub const SUBKEYSPACE_ITEM: Self = Self(1 << 19);
    /// `V`: on the channel of event and key, with the fields.
    pub const SUBKEYSPACE_EVENT: Self = Self(1 << 20);
    /// Any of the channels for fields.
    pub const SUBKEYS: Self = Self(0b1111 << 17);

    /// The classes of `notify-keyspace-events`; `A` is all but `m`, `n`, `o` and `c`. None unless they say where to tell.
    #[must_use]
    pub fn of_letters(letters: &[u8]) -> Self {
        const LETTERS: &[(u8, Class)] = &[
            (b'g', Class::GENERIC),
            (b'$', Class::STRING),
            (b'l', Class::LIST),
            (b's', Class::SET),
            (b'h', Class::HASH),
            (b'z', Class::SORTED_SET),
            (b'x', Class::EXPIRED),
            (b'e', Class::EVICTED),
            (b't', Class::STREAM),
            (b'd', Class::MODULE),
            (b'a', Class::ARRAY),
            (b'A', Class(0x1ff | Class::MODULE.0 | Class::ARRAY.0)),
            (b'm', Class::KEY_MISS),
            (b'n', Class::NEW),
            (b'o', Class::OVERWRITTEN),
            (b'c', Class::TYPE_CHANGED),
            (b'K', Class::KEYSPACE),
            (b'E', Class::KEYEVENT),
            (b'S', Class::SUBKEYSPACE),
            (b'T', Class::SUBKEYEVENT),
            (b'I', Class::SUBKEYSPACE_ITEM),
            (b'V', Class::SUBKEYSPACE_EVENT),
        ];
        let has = |letter: &u8| letters.contains(letter);
        let all = LETTERS.iter().filter(|(letter, _)| has(letter)).fold(Self::NONE, |all, (_, class)| all | *class);
        if all.meets(Self::KEYSPACE | Self::KEYEVENT | Self::SUBKEYS) { all } else { Self::NONE }
    }

    /// Whether it has anything in common with `other`.
    #[must_use]
    #[inline]
    pub const fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for Class {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// Something that happened to a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyspaceEvent {
    /// Its class: one.
    pub class: Class,
    /// Its name, as subscribers get it.
    pub name: &'static str,
    /// The key's database.
    pub database: usize,
    /// The key.
    pub key: Box<[u8]>,
    /// The hash fields that it is about, if a channel for fields is enabled.
    pub fields: Vec<Box<[u8]>>,
}

impl KeyspaceEvent {
    /// An event about a key as a whole.
    pub fn new(class: Class, name: &'static str, database: usize, key: &[u8]) -> Self {
        Self { class, name, database, key: key.into(), fields: Vec::new() }
    }

    /// An event about fields of a hash. It keeps them only if `wanted` has a channel for them.
    #[cold]
    pub fn of_fields(
        name: &'static str,
        database: usize,
        key: &[u8],
        fields: &mut dyn Iterator<Item = &[u8]>,
        wanted: Class,
    ) -> Self {
        let fields = if wanted.meets(Class::SUBKEYS) { fields.map(Box::from).collect() } else { Vec::new() };
        Self { fields, ..Self::new(Class::HASH, name, database, key) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_stand_for_classes() {
        let all = Class::of_letters(b"AK");
        for class in [Class::GENERIC, Class::STRING, Class::STREAM, Class::EXPIRED, Class::EVICTED, Class::MODULE] {
            assert!(all.meets(class), "{class:?}");
        }
        for class in [Class::KEY_MISS, Class::NEW, Class::OVERWRITTEN, Class::TYPE_CHANGED, Class::KEYEVENT] {
            assert!(!all.meets(class), "{class:?}");
        }
        assert_eq!(Class::of_letters(b"Amnoc"), Class::NONE, "told nowhere");
        assert_eq!(Class::of_letters(b"zE"), Class::SORTED_SET | Class::KEYEVENT);
    }
}
