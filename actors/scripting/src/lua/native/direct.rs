//! Library functions that read their arguments from Lua's stack and push their results there, such as those of `bit` and `struct`.
//!
//! These do so little that `mlua`'s closure and references would cost several times their work.

use super::super::{EngineShared, bit, structure};
use super::frame::{Code, Ending, Entry, Frame};
use mlua::{Lua, Table};
use std::rc::Rc;

/// A function of such a library.
pub(in super::super) type Direct = fn(&mut Frame<'_>);

/// Lua's errors jump over these functions. So they must own nothing that needs dropping while they call their [`Frame`].
const LIBRARIES: [(&str, &[(&str, Direct)]); 2] = [("bit", bit::FUNCTIONS), ("struct", structure::FUNCTIONS)];

/// The C function for each function of the libraries, in their order.
const ENTRIES: [Entry; bit::FUNCTIONS.len() + structure::FUNCTIONS.len()] = [
    Entry::of::<Listed<0, 0>>(),
    Entry::of::<Listed<0, 1>>(),
    Entry::of::<Listed<0, 2>>(),
    Entry::of::<Listed<0, 3>>(),
    Entry::of::<Listed<0, 4>>(),
    Entry::of::<Listed<0, 5>>(),
    Entry::of::<Listed<0, 6>>(),
    Entry::of::<Listed<0, 7>>(),
    Entry::of::<Listed<0, 8>>(),
    Entry::of::<Listed<0, 9>>(),
    Entry::of::<Listed<0, 10>>(),
    Entry::of::<Listed<0, 11>>(),
    Entry::of::<Listed<1, 0>>(),
    Entry::of::<Listed<1, 1>>(),
    Entry::of::<Listed<1, 2>>(),
];

/// Puts the libraries into `known`.
pub(in super::super) fn add_libraries(lua: &Lua, shared: &Rc<EngineShared>, known: &Table) -> mlua::Result<()> {
    let mut entries = ENTRIES.into_iter();
    for (library, functions) in LIBRARIES {
        let table = lua.create_table()?;
        for ((name, _), entry) in functions.iter().zip(&mut entries) {
            table.raw_set(*name, entry.function(lua, shared, None, None)?)?;
        }
        known.raw_set(library, table)?;
    }
    Ok(())
}

/// A function of [`LIBRARIES`], by its place there.
struct Listed<const LIBRARY: usize, const FUNCTION: usize>;

impl<const LIBRARY: usize, const FUNCTION: usize> Code for Listed<LIBRARY, FUNCTION> {
    #[inline(always)]
    fn run(frame: &mut Frame<'_>) -> Ending {
        let code = const { LIBRARIES[LIBRARY].1[FUNCTION].1 };
        code(frame);
        Ending::Results
    }
}
