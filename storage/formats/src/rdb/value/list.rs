//! Lists, in the form of Redis's quicklist nodes.

use super::{LoadOptions, kind, read_listpack, read_ziplist};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::list::encode::{PACKED, PLAIN, write_node};
use simurgh_values::list::{List, ListLimit, OwnedNode};
use simurgh_values::packed::listpack::Item;

pub(super) fn read(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<List, RdbFault> {
    let limit = ListLimit::new(loading.packing);
    if kind == kind::LIST_ZIPLIST {
        return Ok(List::of_listpack(read_ziplist(cursor, loading)?, limit));
    }
    let count = read_length(cursor)?;
    let mut nodes = Vec::new();
    if kind == kind::LIST {
        let mut list = List::default();
        for _ in 0..count {
            let element = read_string(cursor, loading.string_bytes_max)?;
            list.make_room(element.len(), 1, limit);
            list.push(simurgh_values::list::ListEnd::Back, Item::from(&*element), limit);
        }
        return Ok(list);
    }
    for _ in 0..count {
        nodes.push(read_node(kind, cursor, loading)?);
    }
    Ok(List::of_nodes(nodes, limit))
}

fn read_node(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<OwnedNode, RdbFault> {
    if kind == kind::LIST_QUICKLIST {
        return read_ziplist(cursor, loading).map(OwnedNode::Packed);
    }
    match read_length(cursor)? {
        PLAIN => Ok(OwnedNode::Plain(read_string(cursor, loading.string_bytes_max)?.into_owned())),
        PACKED => read_listpack(cursor, loading).map(OwnedNode::Packed),
        _ => Err(RdbFault::Packed),
    }
}

/// Servers disagree about the heads of very long elements in a packed node; such a node is written element by element.
pub(super) fn write(out: &mut Sink<'_>, list: &List) {
    write_length(out, list.nodes_in_file() as u64);
    list.for_each_node(|node| write_node(out, node));
}
