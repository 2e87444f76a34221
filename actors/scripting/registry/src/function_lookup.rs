//! Finds the function of an FCALL. Only a thread's first call after a change of the libraries takes their lock.

use crate::Scripting;
use crate::shortcuts::{Handle, Handles, OwnerId, Shortcuts};
use simurgh_scripting::{Function, Library};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Acquire;

thread_local! {
    /// The functions that this thread has found, by their registered names.
    static FOUND: RefCell<Shortcuts<FoundFunction>> = const { RefCell::new(Shortcuts::new()) };
}

/// A function, as one thread has found it.
#[derive(Debug)]
pub struct FoundFunction {
    pub library: Arc<Library>,
    index: usize,
}

impl FoundFunction {
    pub fn function(&self) -> &Function {
        &self.library.functions[self.index]
    }
}

/// The handles that threads have been given since the libraries last changed.
#[derive(Debug, Default)]
pub(crate) struct FunctionHandles {
    pub id: OwnerId,
    /// By the library's id and the function's index.
    given: BTreeMap<(u64, usize), Handles<FoundFunction>>,
}

impl Scripting {
    /// The function that an FCALL names.
    pub fn function(&self, name: &[u8]) -> Option<Arc<Handle<FoundFunction>>> {
        if let Some(found) = self.known_function(name) {
            return Some(found);
        }
        let mut libraries = self.libraries();
        let (library, index) = libraries.function(name)?;
        // Only the registered spelling gets a shortcut, because a client could send any number of others.
        let name = library.functions.get(index)?.name.as_bytes();
        self.known_function(name).or_else(|| {
            let handles = libraries.handles();
            let given = handles.given.entry((library.id, index)).or_default();
            let found = FoundFunction { library: library.clone(), index };
            Some(FOUND.with_borrow_mut(|shortcuts| shortcuts.add(handles.id, name, found, given)))
        })
    }

    fn known_function(&self, name: &[u8]) -> Option<Arc<Handle<FoundFunction>>> {
        let owner = OwnerId(self.published.functions_id.load(Acquire));
        let candidate = FOUND.with_borrow(|shortcuts| shortcuts.candidate(owner, name));
        candidate.filter(|found| found.function().name.as_bytes() == name)
    }
}
