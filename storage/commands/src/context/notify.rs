//! How handlers emit keyspace events.

use super::Context;
use simurgh_keyspace::notify::{Class, KeyspaceEvent};
use simurgh_values::primitives::key_hash::Key;

impl Context<'_> {
    /// Emits an event if its class is enabled.
    #[inline(always)]
    pub fn notify(&mut self, class: Class, name: &'static str, key: &Key<'_>) {
        if self.settings.events.meets(class) {
            self.note_event(class, name, key);
        }
    }

    #[cold]
    fn note_event(&mut self, class: Class, name: &'static str, key: &Key<'_>) {
        if !self.is_replaying() {
            let event = KeyspaceEvent::new(class, name, self.database, key.bytes);
            self.effects.events.push(event);
        }
    }

    /// Emits an event about fields of a hash if that class is enabled.
    #[inline(always)]
    pub(crate) fn notify_fields<'f>(
        &mut self,
        name: &'static str,
        key: &Key<'_>,
        fields: impl IntoIterator<Item = &'f [u8]>,
    ) {
        let wanted = self.settings.events;
        if wanted.meets(Class::HASH) && !self.is_replaying() {
            let event = KeyspaceEvent::of_fields(name, self.database, key.bytes, &mut fields.into_iter(), wanted);
            self.effects.events.push(event);
        }
    }

    /// Tells that a key is gone, if it is: after a change that may have emptied a collection.
    #[inline]
    pub fn notify_if_gone(&mut self, key: &Key<'_>) {
        if self.settings.events.meets(Class::GENERIC) && self.database_of(key).get(key).is_none() {
            self.notify(Class::GENERIC, "del", key);
        }
    }

    /// Emits `overwritten` and `type_changed`. They precede the command's own event.
    #[inline(always)]
    pub(crate) fn notify_overwritten(&mut self, key: &Key<'_>, old_type: Option<&'static str>, new_type: &str) {
        if self.settings.events.meets(Class::OVERWRITTEN | Class::TYPE_CHANGED)
            && let Some(old_type) = old_type
        {
            self.notify(Class::OVERWRITTEN, "overwritten", key);
            if old_type != new_type {
                self.notify(Class::TYPE_CHANGED, "type_changed", key);
            }
        }
    }

    /// Like `notify_overwritten`, or emits `new` if there was no value.
    pub(crate) fn notify_stored(&mut self, key: &Key<'_>, old_type: Option<&'static str>, new_type: &str) {
        match old_type {
            Some(_) => self.notify_overwritten(key, old_type, new_type),
            None => self.notify(Class::NEW, "new", key),
        }
    }
}
