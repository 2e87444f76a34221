//! Runs the handlers that a family in `storage/types` has in its own crate.

use crate::context::Context;
use simurgh_extension::{Author, ClientLimits, Editor, Extension, FamilyContext, Reader};
use simurgh_keyspace::notify::Class;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::collection::Collection;
use simurgh_values::extension::ExtensionValue;
use simurgh_values::primitives::key_hash::Key;

/// A handler in a family's crate.
pub type FamilyHandler = fn(&mut dyn FamilyContext, &Args<'_>) -> Result<(), CommandError>;

/// Gives a family's handlers the signature that rows need: `family_handlers!(simurgh_vectors::commands: vadd, vsim);`.
#[macro_export]
macro_rules! family_handlers {
    ($module:path: $($name:ident),+ $(,)?) => {
        use $module as handlers;
        $(
            #[doc = concat!("Runs the family's `", stringify!($name), "`.")]
            pub fn $name(
                cx: &mut $crate::context::Context<'_>,
                args: &simurgh_protocol::Args<'_>,
            ) -> Result<(), simurgh_protocol::CommandError> {
                $crate::family::run(cx, args, handlers::$name)
            }
        )+
    };
}

/// Runs a family's handler on the keyspace.
pub fn run(cx: &mut Context<'_>, args: &Args<'_>, handler: FamilyHandler) -> Result<(), CommandError> {
    handler(&mut Adapter::new(cx, args), args)
}

pub(crate) struct Adapter<'r, 'c> {
    pub cx: &'r mut Context<'c>,
    /// Argument 1, whose hash may be known already.
    first: Option<&'r [u8]>,
    author: Author,
}

impl<'r, 'c> Adapter<'r, 'c> {
    pub fn new(cx: &'r mut Context<'c>, args: &Args<'r>) -> Self {
        Self { cx, first: args.get(1), author: Author::of_record(args.at(0)) }
    }

    /// For a read whose first argument is no key.
    pub fn without_key(cx: &'r mut Context<'c>) -> Self {
        Self { cx, first: None, author: Author::Simurgh }
    }

    pub fn first_key(&self) -> Option<Key<'r>> {
        self.first.map(|bytes| self.key(bytes))
    }

    pub fn key<'k>(&self, bytes: &'k [u8]) -> Key<'k> {
        match self.first.zip(self.cx.first_hash) {
            Some((first, hash)) if std::ptr::eq(first, bytes) => Key { bytes, hash },
            Some(_) | None => self.cx.key(bytes),
        }
    }
}

impl FamilyContext for Adapter<'_, '_> {
    fn reply(&mut self) -> &mut Reply {
        self.cx.reply
    }

    fn look_untyped(&mut self, key: &[u8], read: Reader<'_>) -> Result<(), CommandError> {
        let (value, reply) = self.cx.look::<ExtensionValue>(&self.key(key))?;
        read(value.as_deref().map(ExtensionValue::get), reply)
    }

    fn edit_untyped(&mut self, key: &[u8], change: Editor<'_>) -> Result<(), CommandError> {
        let (mut value, reply) = self.cx.edit_with_reply::<ExtensionValue>(&self.key(key))?;
        change(value.as_deref_mut().map(ExtensionValue::get_mut), reply)
    }

    fn store(&mut self, key: &[u8], value: Box<dyn Extension>) {
        let key = self.key(key);
        if self.cx.replace(&key, Collection::Extension(ExtensionValue::new(value))) {
            self.cx.changed(&key);
        }
    }

    fn remove(&mut self, key: &[u8]) -> bool {
        self.cx.remove(&self.key(key))
    }

    fn discard(&mut self, value: Box<dyn Extension>) {
        self.cx.discard(Collection::Extension(ExtensionValue::new(value)));
    }

    fn changed(&mut self, key: &[u8]) {
        self.cx.changed(&self.key(key));
    }

    fn log_instead(&mut self, words: &[&[u8]]) {
        self.cx.log_instead(words);
    }

    fn notify(&mut self, event: &'static str, key: &[u8]) {
        self.cx.notify(Class::MODULE, event, &self.key(key));
    }

    fn notify_if_gone(&mut self, key: &[u8]) {
        self.cx.notify_if_gone(&self.key(key));
    }

    fn random_seed(&mut self) -> u64 {
        self.cx.random.next_u64()
    }

    fn now_ms(&self) -> i64 {
        self.cx.now_ms
    }

    fn author(&self) -> Author {
        self.author
    }

    fn client_limits(&self) -> Option<ClientLimits> {
        let settings = self.cx.settings;
        (!self.cx.is_repeating())
            .then_some(ClientLimits { bulk_max: settings.bulk_max, memory_max: settings.memory_max })
    }
}
