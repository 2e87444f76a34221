//! The parts that replies about the server are made of: the fields of a map, and arrays of names.

use simurgh_protocol::Reply;

/// An integer. One that is too large for the protocol becomes `i64::MAX`.
pub fn number(reply: &mut Reply, value: impl TryInto<i64>) {
    reply.integer(value.try_into().unwrap_or(i64::MAX));
}

/// A name and a bulk string.
pub fn text_field(reply: &mut Reply, name: impl AsRef<[u8]>, text: impl AsRef<[u8]>) {
    reply.bulk(name.as_ref());
    reply.bulk(text.as_ref());
}

/// A name and an integer.
pub fn number_field(reply: &mut Reply, name: impl AsRef<[u8]>, value: impl TryInto<i64>) {
    reply.bulk(name.as_ref());
    number(reply, value);
}

/// A name and a double.
pub fn double_field(reply: &mut Reply, name: &str, value: f64) {
    reply.bulk(name.as_bytes());
    reply.double(value);
}

/// An array of bulk strings.
pub fn bulk_array(reply: &mut Reply, items: impl IntoIterator<Item: AsRef<[u8]>, IntoIter: ExactSizeIterator>) {
    let items = items.into_iter();
    reply.array(items.len());
    items.for_each(|item| reply.bulk(item.as_ref()));
}
