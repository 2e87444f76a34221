//! Values in memory.
//!
//! ```text
//!  Node ─┬─ Packed   a whole value of up to 4 KiB, in one allocation
//!        ├─ Text     a longer string
//!        └─ Large    a longer array or object ── Tree ── Part ─┬─ Run     neighbours, as one packed array or object
//!                    an object also has an index of its names  └─ Single  one long item, as a Node
//! ```
//!
//! Every level is shared, so a copy takes no time, and a change copies only what lies on its way. An *item* is an element of an array
//! or a member of an object. A *location* lists the positions of the items that lead from the root to a value.

mod builder;
mod change;
mod floats;
mod large;
mod list;
mod node;
mod packed;
mod tree;
mod view;

pub(crate) use builder::{Builder, Open};
pub(crate) use change::Change;
pub(crate) use node::Node;
pub(crate) use packed::Kind;
pub use view::{Container, Items, Value};

/// The most arrays and objects around one another. The parser refuses the next level, so a deeper document could not be loaded.
pub(crate) const DEPTH_MAX: usize = 127;
