//! The records that a storage engine holds. Each database has a *space*: a number that prefixes its records and is never reused.
//!
//! | record | key | value | file |
//! | --- | --- | --- | --- |
//! | root, and its copy | fixed | the spaces, the hash's seed, and where the append-only file goes on | `root` |
//! | head | space, hash, key | type, expiry and access field, and a small value or a root of pages | `head` |
//! | value | space, hash, key | the head again, with a value of middle size | `head` |
//! | part | space, value id, number | a piece of a page or of a large value, or commands that have changed the latter since | `journal` |
//! | garbage | space, value id, page | nothing. The page and all below it are dead | `keys` |
//! | due | space, time, hash, key | a long key | `keys` |
//! | labels | space, hash, key | the key and the labels of a time series | `labels` |
//! | counts | space, group of slots | the numbers of keys | `counts` |
//! | summary | space | the bytes of data, and the histogram of sizes | `counts` |

pub mod counts;
pub mod head;
pub mod journal;
pub mod keys;
pub mod labels;
pub mod root;

use simurgh_engines::Error;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};

/// The error for a record that its engine has returned as sound.
pub fn damaged(record: &str) -> Error {
    Error::Damaged(format!("{record} is malformed"))
}

fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_length(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn read_bytes<'a>(cursor: &mut Cursor<'a>) -> Result<&'a [u8], RdbFault> {
    let length = read_number(cursor)?;
    cursor.take(length)
}

fn read_number<T: TryFrom<u64>>(cursor: &mut Cursor<'_>) -> Result<T, RdbFault> {
    T::try_from(read_length(cursor)?).map_err(|_| RdbFault::TooLong)
}
