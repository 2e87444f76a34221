//! What the tests share: running a pipeline, and a reply as one line.

mod limits;
mod parts;
mod properties;
mod recorded;

use simurgh_protocol::Reply;

use crate::{Context, Format, Input, Pipeline, PipelineBuilder, Property, Result, Rows, Value};

/// The schema is `t TEXT g TAG n NUMERIC s NUMERIC SORTABLE u TAG SORTABLE`.
fn pipeline(request: &str) -> Result<Pipeline> {
    let all: Vec<&[u8]> = request.split(' ').map(str::as_bytes).collect();
    let (given, mut words): (&[&[u8]], _) =
        if all[0] == b"ADDSCORES" { (&[b"__score"], &all[1..]) } else { (&[], &all[..]) };
    let mut builder = PipelineBuilder::default();
    while builder.parse_step(&mut words)? {}
    let schema = |name: &[u8]| match name {
        b"t" | b"g" | b"n" => Some(Property::Stored),
        b"s" | b"u" => Some(Property::Sortable),
        _ => None,
    };
    builder.build(&Context { schema: &schema, given, parameters: &|_| None })
}

/// Runs `request` on `count` documents, whose values `load` gives.
fn aggregate(request: &str, count: usize, load: impl Fn(usize, &Input) -> Value) -> Result<Rows> {
    let pipeline = pipeline(request)?;
    let mut run = pipeline.start(1, 1 << 20);
    for document in 0..pipeline.input_rows_max().map_or(count, |max| max.min(count)) {
        if run.is_satisfied() {
            break;
        }
        let mut row: Vec<Value> = pipeline.inputs().iter().map(|input| load(document, input)).collect();
        run.push(&mut row, &mut |_| true)?;
    }
    run.finish(&mut |_| true)
}

/// The replies in `reply`, with quotes around bulk strings. None of them may hold a line end.
fn show(reply: &Reply) -> String {
    fn next<'a>(lines: &mut impl Iterator<Item = &'a str>) -> String {
        let line = lines.next().unwrap();
        let mut several = |count: usize| (0..count).map(|_| next(lines)).collect::<Vec<_>>().join(" ");
        match line.split_at(1) {
            ("$", "-1") | ("_", _) => "nil".to_owned(),
            ("*", count) => format!("[{}]", several(count.parse().unwrap())),
            ("%", count) => format!("{{{}}}", several(2 * count.parse::<usize>().unwrap())),
            ("$", _) => format!("\"{}\"", lines.next().unwrap()),
            _ => line.to_owned(),
        }
    }
    next(&mut String::from_utf8_lossy(reply.bytes()).split("\r\n"))
}

/// The reply in RESP2 without quotes, or the error.
fn show_outcome(outcome: Result<Rows>) -> String {
    let mut reply = Reply::default();
    match outcome {
        Ok(rows) => rows.write_reply(0..usize::MAX, &mut reply, Format::String),
        Err(error) => reply.error(error),
    }
    show(&reply).replace('"', "")
}
