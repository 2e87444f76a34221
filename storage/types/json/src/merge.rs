//! JSON Merge Patch (RFC 7396). The work follows the size of the patch, and not that of the document.

use crate::editor::Editor;
use crate::error::JsonError;
use crate::value::{Builder, Change, Container, Kind, Node, Value};
use simurgh_extension::Author;

const FUTILE_SEARCH_STEPS: usize = 8;

/// Merges `patch` into the value at `location`.
pub(crate) fn merge_at(
    editor: &mut Editor<'_>,
    location: &mut Vec<usize>,
    patch: Value<'_>,
    author: Author,
) -> Result<(), JsonError> {
    let (Some(members), Some(_)) = (patch.object(), editor.root().at(location).object()) else {
        return editor.apply(location, &Change::Replace(without_nulls(patch)));
    };
    members.items().try_for_each(|(name, patch)| merge_member(editor, location, name, patch, author))
}

fn merge_member(
    editor: &mut Editor<'_>,
    object: &mut Vec<usize>,
    name: &[u8],
    patch: Value<'_>,
    author: Author,
) -> Result<(), JsonError> {
    let member = editor.root().at(object).object().and_then(|members| members.find(name));
    match (member.map(|(position, _)| position), patch) {
        // The sizes of the document before and after bound all other cases.
        (None, Value::Null) => editor.spend(FUTILE_SEARCH_STEPS),
        (None, _) => editor.apply(object, &Change::Add { name, value: without_nulls(patch) }),
        (Some(position), Value::Null) => editor.remove(object, position, author),
        (Some(position), _) => {
            object.push(position);
            merge_at(editor, object, patch, author)?;
            object.pop();
            Ok(())
        }
    }
}

/// What a patch makes of a value that is no object. Nulls inside arrays stay.
fn without_nulls(patch: Value<'_>) -> Node {
    let mut builder = Builder::with_capacity(64);
    write_without_nulls(&mut builder, patch);
    builder.finish()
}

fn write_without_nulls(builder: &mut Builder, patch: Value<'_>) {
    let Some(members) = patch.object().map(Container::items) else { return builder.value(patch) };
    let open = builder.open(Kind::Object);
    let mut count = 0;
    for (name, value) in members.filter(|(_, value)| !matches!(value, Value::Null)) {
        builder.name(open, name);
        write_without_nulls(builder, value);
        count += 1;
    }
    builder.close(open, count);
}
