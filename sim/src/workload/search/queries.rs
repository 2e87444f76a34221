//! Draws queries, both for the judge and as commands.

use super::layout::{COLOURS, Index, PREFIX, WEIGHTS, WORDS, vector_of};
use crate::judge::search::{End, Filter, Format, Query, Shape, Summed};
use crate::random::SeededRandom;
use crate::request::{self, Request};

/// A query, and how it is sent.
#[derive(Debug)]
pub struct Question {
    pub index: Index,
    pub query: Query,
    pub request: Request,
    pub has_content: bool,
    pub has_cursor: bool,
}

impl Question {
    /// Only a client that can send further requests `may_use_cursor`.
    pub fn draw(index: Index, may_use_cursor: bool, random: &mut SeededRandom) -> Self {
        let filter = if random.chance(3) { Filter::All } else { draw_filter(2, random) };
        let shape = match random.below(8) {
            0..4 => Shape::List,
            4..6 => Shape::First(1 + random.index(4), *random.pick(&[End::Light, End::Heavy])),
            _ => Shape::Groups(*random.pick(&[Summed::Weight, Summed::Note])),
        };
        let query = Query { prefix: PREFIX, format: index.format, filter, shape };
        let has_content = !random.chance(3);
        let has_cursor = may_use_cursor && matches!(shape, Shape::Groups(_)) && random.chance(3);
        let mut request = match shape {
            Shape::List => command("FT.SEARCH", index, &text_of(&query.filter), "LIMIT 0 100"),
            Shape::First(count, end) if random.chance(3) => sorted(index, &query.filter, count, end),
            Shape::First(count, end) => nearest(index, &query.filter, (count, end), random.pick(&["flat", "graph"])),
            Shape::Groups(summed) => grouped(index, &query.filter, summed),
        };
        request.extend(request::parse(&match shape {
            Shape::Groups(_) if has_cursor => "WITHCURSOR COUNT 3".to_owned(),
            Shape::Groups(_) => String::new(),
            _ if !has_content => "NOCONTENT".to_owned(),
            _ if random.chance(2) => format!("RETURN 6 colour text weight {} AS note", path_of_note(index)),
            _ => String::new(),
        }));
        request.extend(request::parse("DIALECT 2"));
        Self { index, query, request, has_content, has_cursor }
    }

    /// The matches with their contents, by a cursor that reads them page by page.
    pub fn export(index: Index, random: &mut SeededRandom) -> Self {
        let filter = if random.chance(2) { Filter::All } else { draw_filter(2, random) };
        let steps = format!("LOAD 7 __key colour text weight {} AS note", path_of_note(index));
        let request =
            command("FT.AGGREGATE", index, &text_of(&filter), &format!("{steps} WITHCURSOR COUNT 1 DIALECT 2"));
        let query = Query { prefix: PREFIX, format: index.format, filter, shape: Shape::List };
        Self { index, query, request, has_content: true, has_cursor: true }
    }

    /// All documents of an index, with their contents.
    pub fn everything(index: Index) -> Self {
        let query = Query { prefix: PREFIX, format: index.format, filter: Filter::All, shape: Shape::List };
        let request = command("FT.SEARCH", index, "*", "LIMIT 0 100");
        Self { index, query, request, has_content: true, has_cursor: false }
    }
}

fn draw_filter(depth: u64, random: &mut SeededRandom) -> Filter {
    let inner = |random: &mut SeededRandom| draw_filter(depth - 1, random);
    match random.below(if depth == 0 { 6 } else { 10 }) {
        0..3 => Filter::Colour(random.pick::<&str>(&COLOURS)),
        3 => Filter::Word(random.pick::<&str>(&WORDS)),
        4 => Filter::Prefix(&random.pick(&WORDS)[..2]),
        5 => {
            let least = random.below(WEIGHTS / 2);
            Filter::Weight(least, least + WEIGHTS / 2)
        }
        6 => Filter::Not(Box::new(inner(random))),
        7 => Filter::And(Box::new([inner(random), inner(random)])),
        _ => Filter::Or(Box::new([inner(random), inner(random)])),
    }
}

fn text_of(filter: &Filter) -> String {
    match filter {
        Filter::All => "*".to_owned(),
        Filter::Colour(colour) => format!("(@colour:{{{colour}}})"),
        Filter::Word(word) => format!("(@text:{word})"),
        Filter::Prefix(prefix) => format!("(@text:{prefix}*)"),
        Filter::Weight(least, most) => format!("(@weight:[{least} {most}])"),
        Filter::Not(inner) => format!("(-{})", text_of(inner)),
        Filter::And(both) => format!("({} {})", text_of(&both[0]), text_of(&both[1])),
        Filter::Or(both) => format!("({} | {})", text_of(&both[0]), text_of(&both[1])),
    }
}

fn path_of_note(index: Index) -> &'static str {
    if index.format == Format::Hash { "note" } else { "$.note" }
}

fn command(name: &str, index: Index, query: &str, options: &str) -> Request {
    [vec![name.into(), index.name.into(), query.into()], request::parse(options)].concat()
}

fn sorted(index: Index, filter: &Filter, count: usize, end: End) -> Request {
    let order = if end == End::Light { "ASC" } else { "DESC" };
    command("FT.SEARCH", index, &text_of(filter), &format!("SORTBY weight {order} LIMIT 0 {count}"))
}

/// With so few vectors, a search of the graph must be exact too.
fn nearest(index: Index, filter: &Filter, (count, end): (usize, End), field: &&str) -> Request {
    let query = format!("{}=>[KNN {count} @{field} $end AS distance]", text_of(filter));
    let mut words = command("FT.SEARCH", index, &query, "SORTBY distance PARAMS 2 end");
    words.push(vector_of(if end == End::Light { 0 } else { WEIGHTS }));
    words
}

fn grouped(index: Index, filter: &Filter, summed: Summed) -> Request {
    let (load, field) = match summed {
        Summed::Weight => (String::new(), "weight"),
        Summed::Note => (format!("LOAD 3 {} AS note", path_of_note(index)), "note"),
    };
    let steps = format!("{load} GROUPBY 2 @shelf @colour REDUCE COUNT 0 AS count REDUCE SUM 1 @{field} AS sum");
    command("FT.AGGREGATE", index, &text_of(filter), &steps)
}
