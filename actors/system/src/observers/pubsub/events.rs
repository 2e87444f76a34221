//! Keyspace events become messages (<https://redis.io/docs/latest/develop/pubsub/keyspace-notifications/>).
//!
//! ```text
//! __keyspace@<database>__:<key>     says the event      with K in notify-keyspace-events
//! __keyevent@<database>__:<event>   says the key        with E
//! ```
//!
//! Storage collects the events of the enabled classes. They are published right after their command, with its shards
//! still held, so a key's events keep the order of its changes. Like a reply, an event is sent once its change is safe
//! (`embargo.rs`).

use super::Publisher;
use crate::configuration::Live;
use crate::observers::Observers;
use simurgh_storage::{Class, Effects};

impl Observers {
    /// Publishes the events in `effects`. Returns whether `sender` receives any.
    #[cold]
    pub(crate) fn tell_events(&self, live: &Live, effects: &mut Effects, sender: &Publisher) -> bool {
        let (wanted, mut to_sender) = (live.storage.events, false);
        for event in effects.events.drain(..) {
            if self.pubsub.is_silent() {
                continue;
            }
            let mut tell = |kind: &str, about: &[u8], message: &[u8]| {
                let channel = [format!("__{kind}@{}__:", event.database).as_bytes(), about].concat();
                to_sender |= self.publish(&live.config, &channel, message, sender).to_sender;
            };
            if wanted.meets(Class::KEYSPACE) {
                tell("keyspace", &event.key, event.name.as_bytes());
            }
            if wanted.meets(Class::KEYEVENT) {
                tell("keyevent", event.name.as_bytes(), &event.key);
            }
        }
        to_sender
    }
}
