//! A list's nodes in RDB form. Whole values and stepwise snapshots are both written with these.

use super::NodeRef;
use crate::codec::length::write_length;
use crate::codec::string::Sink;

/// How a node of a quicklist lies: one large element, or elements packed.
pub const PLAIN: u64 = 1;

pub const PACKED: u64 = 2;

/// How many nodes of a file a node is.
pub(crate) fn count_in_file(node: NodeRef<'_>) -> usize {
    match node {
        NodeRef::Packed(list) if !list.is_portable() => list.len(),
        NodeRef::Packed(_) | NodeRef::Plain(_) => 1,
    }
}

pub fn write_node(out: &mut Sink<'_>, node: NodeRef<'_>) {
    match node {
        NodeRef::Packed(list) if !list.is_portable() => {
            list.iter().for_each(|item| item.with_text(|text| write_body(out, PLAIN, text)));
        }
        NodeRef::Packed(list) => write_body(out, PACKED, list.as_bytes()),
        NodeRef::Plain(text) => write_body(out, PLAIN, text),
    }
}

fn write_body(out: &mut Sink<'_>, container: u64, bytes: &[u8]) {
    write_length(out, container);
    out.string(bytes);
}
