//! Estimates the work of a request on a document.

use crate::document::Json;
use crate::path::{Path, Work};
use crate::value::{Node, Value};
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;

/// Writing text takes about a step for so much weight.
const WEIGHT_PER_STEP: usize = 8;
/// A path that searches has about one match in so much weight.
const WEIGHT_PER_MATCH: usize = 16;

/// These look at a match without reading what it holds. A merge's work follows its patch.
const SHALLOW: [DataCommand; 9] = [
    DataCommand::JsonArrappend,
    DataCommand::JsonArrinsert,
    DataCommand::JsonArrlen,
    DataCommand::JsonArrpop,
    DataCommand::JsonMerge,
    DataCommand::JsonObjlen,
    DataCommand::JsonStrappend,
    DataCommand::JsonStrlen,
    DataCommand::JsonType,
];

/// Each path of a request with several keys counts for each of its documents.
#[expect(clippy::wildcard_enum_match_arm, reason = "all other commands have one path, after the key")]
pub(crate) fn steps(document: &Json, command: DataCommand, args: &Args<'_>) -> usize {
    let (first, stride) = match command {
        DataCommand::JsonGet => (2, 1),
        DataCommand::JsonMget => (args.len() - 1, 1),
        DataCommand::JsonMset => (2, 3),
        DataCommand::JsonDebug => (3, args.len()),
        _ => (2, args.len()),
    };
    if first >= args.len() {
        return steps_of_path(document, command, b".", 0);
    }
    let steps_at = |at: usize| {
        let value_bytes = args.from(at + 1).take(stride - 1).map(<[u8]>::len).sum();
        steps_of_path(document, command, args.at(at), value_bytes)
    };
    (first..args.len()).step_by(stride).map(steps_at).fold(0, usize::saturating_add)
}

/// `value_bytes` may be copied to each match.
fn steps_of_path(document: &Json, command: DataCommand, text: &[u8], value_bytes: usize) -> usize {
    let (root, parsing) = (document.root(), 1 + text.len() / WEIGHT_PER_STEP);
    let pass = root.weight() / WEIGHT_PER_STEP;
    if !text.iter().any(|byte| b"*?,:(~ ".contains(byte)) && descents(text) == 0 {
        // A packed document is not worth parsing the path twice.
        let is_packed = matches!(document.root, Node::Packed(_));
        return parsing + if is_packed { pass } else { steps_of_one_match(document, command, text).unwrap_or(pass) };
    }
    let copies = (root.weight() / WEIGHT_PER_MATCH).saturating_mul(value_bytes / WEIGHT_PER_STEP);
    (parsing + steps_of_search(root, text)).saturating_add(copies)
}

fn descents(text: &[u8]) -> usize {
    text.windows(2).filter(|pair| pair == b"..").count()
}

fn steps_of_one_match(document: &Json, command: DataCommand, text: &[u8]) -> Option<usize> {
    let path = Path::parse(text).ok()?;
    let reach = |value: &Value<'_>| match value.array() {
        Some(array) if command == DataCommand::JsonArrpop => value.weight() / array.len().max(1),
        _ if SHALLOW.contains(&command) => 0,
        _ => value.weight(),
    };
    Some(document.select(&path).ok()?.iter().map(reach).sum::<usize>() / WEIGHT_PER_STEP)
}

/// Each descent, each further query from the root and each counted repetition in a pattern may repeat a pass over the document for
/// every value. Each further selector in brackets may double the work, and each further condition adds a pass.
fn steps_of_search(root: Value<'_>, text: &[u8]) -> usize {
    let count = |signs: &[u8]| text.iter().skip(1).filter(|byte| signs.contains(byte)).count();
    let passes = (descents(text).max(1) + count(b"${")).min(64) as u32;
    let pass = (root.weight() / WEIGHT_PER_STEP).max(2);
    let steps = pass.saturating_pow(passes).saturating_mul(1 << count(b",").min(32));
    let steps = steps.saturating_mul(1 + count(b"|&") / 2);
    steps.min(Work::for_document(root).steps_left())
}
