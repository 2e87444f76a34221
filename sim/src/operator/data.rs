//! The operator's data: each write appends its number to one of a few strings. The number decides key and database, so a
//! write that is replayed twice, or in another database, shows.

use std::io::{self, ErrorKind};

use simurgh_protocol::resp::decode::Value;

use crate::client::SimClient;

/// The databases in use.
pub const DATABASES: [u8; 3] = [3, 0, 15];
/// The keys in each of them.
pub const KEYS: [&str; 3] = ["journal:a", "journal:b", "journal:c"];
/// Consecutive writes to one database. Within such a run the append-only file needs no SELECT.
const RUN: usize = 7;

/// The database and the key of a write.
pub fn place(number: usize) -> (u8, &'static str) {
    (DATABASES[number / RUN % DATABASES.len()], KEYS[number % KEYS.len()])
}

/// What a write appends.
pub fn text(number: usize) -> String {
    format!("{number},")
}

/// The requests of a write, with spaces between their words.
pub fn requests(number: usize) -> [String; 2] {
    let (database, key) = place(number);
    [format!("SELECT {database}"), format!("APPEND {key} {}", text(number))]
}

/// Reads the numbers that the server holds, sorted. A value out of place or order is `InvalidData`.
pub async fn read(client: &mut SimClient) -> io::Result<Vec<usize>> {
    let mut state = Vec::new();
    for database in DATABASES {
        client.call(&[b"SELECT", database.to_string().as_bytes()]).await?;
        for key in KEYS {
            let text = match client.call(&[b"GET", key.as_bytes()]).await? {
                Value::Null => continue,
                Value::Bulk(text) => String::from_utf8_lossy(&text).into_owned(),
                other => format!("{other:?}"),
            };
            let parse = |word: &str| word.parse().ok().filter(|number| place(*number) == (database, key));
            let numbers: Option<Vec<usize>> = text.split_terminator(',').map(parse).collect();
            let wrong = || io::Error::new(ErrorKind::InvalidData, format!("{key} of database {database} is {text}"));
            state.extend(numbers.filter(|numbers| numbers.is_sorted()).ok_or_else(wrong)?);
        }
    }
    state.sort_unstable();
    Ok(state)
}
