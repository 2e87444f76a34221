//! Reads the replies to queries, in RESP2. Each function returns `None` for a reply of another form.

use simurgh_protocol::resp::decode::Value;

use super::layout::{ShelfKeys, TAGS};
use super::queries::Question;
use crate::client::{number, text};
use crate::judge::search::{Answer, Content, Group, Hit, Shape};

/// The answer to a question without a cursor, or with all its batches joined.
pub fn read(question: &Question, reply: &Value) -> Option<Answer> {
    let Value::Array(items) = reply else { return None };
    let (total, rest) = items.split_first()?;
    if matches!(question.query.shape, Shape::Groups(_)) {
        return rest.iter().map(group_of).collect::<Option<_>>().map(Answer::Groups);
    }
    if question.has_cursor {
        let hit_in = |row: &Value| hit_of(&[Value::Bulk(field(row, "__key")?.into_bytes()), row.clone()], true);
        return Some(Answer::Hits(rest.len(), rest.iter().map(hit_in).collect::<Option<_>>()?));
    }
    let hits = rest.chunks(1 + usize::from(question.has_content)).map(|hit| hit_of(hit, question.has_content));
    Some(Answer::Hits(usize::try_from(number(total)?).ok()?, hits.collect::<Option<_>>()?))
}

/// The items of a cursor's batch, which begin with a count, and the cursor's id.
pub fn batch_of(reply: &Value) -> Option<(&[Value], i64)> {
    match reply {
        Value::Array(parts) if let [Value::Array(items), Value::Integer(id)] = &parts[..] => Some((items, *id)),
        _ => None,
    }
}

/// The value behind a name in a flat list of both.
fn field(fields: &Value, name: &str) -> Option<String> {
    let Value::Array(fields) = fields else { return None };
    let [_, value] = fields.as_chunks().0.iter().find(|[field, _]| text(field) == name)?;
    (*value != Value::Null).then(|| text(value))
}

/// A string or a number in a JSON object whose strings have no punctuation.
fn member(document: &str, name: &str) -> Option<String> {
    let (_, rest) = document.split_once(&format!("\"{name}\":"))?;
    Some(rest.split([',', '}']).next()?.trim_matches('"').to_owned())
}

fn hit_of(items: &[Value], has_content: bool) -> Option<Hit> {
    let key = text(&items[0]);
    let content = if has_content { Some(content_of(items.get(1)?)?) } else { None };
    Some(Hit { shelf: ShelfKeys::number_of(&key)?, key, content })
}

fn content_of(fields: &Value) -> Option<Content> {
    let document = field(fields, "$");
    let get = |name| document.as_ref().map_or_else(|| field(fields, name), |document| member(document, name));
    let (weight, note) = (get("weight")?.parse().ok()?, get("note")?.parse().ok()?);
    Some(Content { colour: get("colour"), text: get("text")?, weight, note })
}

fn group_of(row: &Value) -> Option<Group> {
    Some(Group {
        shelf: field(row, "shelf")?.strip_prefix('s')?.parse().ok().filter(|shelf| *shelf < TAGS.len())?,
        colour: field(row, "colour"),
        count: field(row, "count")?.parse().ok()?,
        sum: field(row, "sum")?.parse().ok()?,
    })
}
