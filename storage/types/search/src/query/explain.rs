//! A query as the text of FT.EXPLAIN.

use super::{Node, NodeKind, NumberRange, Origin, Query, VectorQuery};
use crate::error::shown;
use crate::schema::{ALL_TEXT, Definition};
use crate::text::{Pattern, PatternKind, shown_term};

/// Deep nesting and long names of fields could make a text of gigabytes.
const TEXT_MAX: usize = 16 << 20;

impl Query {
    pub fn explain(&self, definition: &Definition) -> String {
        let mut writer = Writer { definition, text: String::new() };
        let Some(nearest) = &self.nearest else {
            writer.node(&self.root, 0);
            return writer.text;
        };
        writer.text.push_str("VECTOR ");
        if !matches!(self.root.kind, NodeKind::Everything) {
            writer.block("", std::slice::from_ref(&self.root), 0);
            writer.text.push_str(" => ");
        }
        format!("{}{{K={} nearest vectors to {}}}\n", writer.text, nearest.count, vector(&nearest.query))
    }
}

struct Writer<'a> {
    definition: &'a Definition,
    text: String,
}

impl Writer<'_> {
    fn node(&mut self, node: &Node, depth: usize) {
        if self.text.len() > TEXT_MAX {
            return;
        }
        self.text.push_str(&"  ".repeat(depth));
        self.fields(node);
        let title = node.title();
        let children = if let NodeKind::Tags(_, tags) = &node.kind { tags } else { node.children() };
        if children.is_empty() {
            self.text.push_str(&title);
        } else {
            self.block(&title, children, depth);
        }
        self.text.push_str(&attributes(node));
        self.text.push('\n');
    }

    fn block(&mut self, title: &str, children: &[Node], depth: usize) {
        self.text.push_str(&format!("{title}{{\n"));
        children.iter().for_each(|child| self.node(child, depth + 1));
        self.text.push_str(&format!("{}}}", "  ".repeat(depth)));
    }

    fn fields(&mut self, node: &Node) {
        if node.fields != ALL_TEXT {
            let fields = self.definition.text_fields().filter(|(_, text)| text.mask() & node.fields != 0);
            let names: Vec<_> = fields.map(|(field, _)| shown(&field.name)).collect();
            self.text.push_str(&format!("@{}:", if names.is_empty() { "NULL".into() } else { names.join("|") }));
        }
    }
}

impl Node {
    /// Its line in FT.EXPLAIN, without its children.
    fn title(&self) -> String {
        match &self.kind {
            NodeKind::Nothing => "<empty>".into(),
            NodeKind::Everything => "<WILDCARD>".into(),
            NodeKind::Term(term, _) if term.is_empty() => "\"\"".into(),
            NodeKind::Term(term, Origin::Expansion) => format!("{}(expanded)", shown_term(term)),
            NodeKind::Term(term, _) => shown_term(term),
            NodeKind::Pattern(pattern) => pattern_title(pattern),
            NodeKind::Synonyms(group, _) => format!("~{}(expanded)", shown(group)),
            NodeKind::Phrase(_) => "EXACT ".into(),
            NodeKind::And(_) => "INTERSECT ".into(),
            NodeKind::Or(_) => "UNION ".into(),
            NodeKind::Not(_) => "NOT".into(),
            NodeKind::Optional(_) => "OPTIONAL".into(),
            NodeKind::Tags(field, _) => format!("TAG:@{} ", shown(&field.text)),
            NodeKind::Numbers(field, range) => range_title(&field.text, range),
            NodeKind::Circle(field, circle) => format!("GEO {}:{{{}}}", shown(&field.text), circle.shown),
            NodeKind::Shape(_, query) => format!("GEOSHAPE{{{}}}", query.shown),
            NodeKind::Near(query, radius) => {
                format!("VECTOR {{Vectors that are within {radius} distance radius from {}}}", vector(query))
            }
            NodeKind::Missing(field) => format!("ISMISSING{{{}}}", shown(&field.text)),
            NodeKind::Keys(keys) => {
                format!("IDS {{{}}}", keys.iter().map(|key| shown(key)).collect::<Vec<_>>().join(","))
            }
        }
    }
}

fn pattern_title(pattern: &Pattern) -> String {
    let text = String::from_utf8_lossy(&pattern.text);
    match pattern.kind {
        PatternKind::Prefix => format!("PREFIX{{{text}*}}"),
        PatternKind::Suffix => format!("SUFFIX{{*{text}}}"),
        PatternKind::Infix => format!("INFIX{{*{text}*}}"),
        PatternKind::Wildcard => format!("WILDCARD{{{text}}}"),
        PatternKind::Fuzzy(_) => format!("FUZZY{{{text}}}"),
    }
}

fn range_title(field: &[u8], NumberRange { low, high }: &NumberRange) -> String {
    let sign = |is_exclusive| if is_exclusive { "<" } else { "<=" };
    let (above, below) = (sign(low.is_exclusive), sign(high.is_exclusive));
    format!("NUMERIC {{{:.6} {above} @{} {below} {:.6}}}", low.value, shown(field), high.value)
}

fn vector(query: &VectorQuery) -> String {
    let mut text =
        format!("`${}` in vector index associated with field @{}", query.parameter, shown(&query.field.text));
    text.extend(query.options.iter().map(|(name, value)| format!(", {name} = {value}")));
    text.extend(query.yielded_as.iter().map(|name| format!(", yields distance as `{}`", shown(name))));
    text
}

fn attributes(node: &Node) -> String {
    let mut parts = Vec::new();
    if node.weight != 1.0 {
        parts.push(format!("$weight: {};", node.weight));
    }
    parts.extend(node.slop.map(|slop| format!("$slop: {slop};")));
    if node.slop.is_some() || node.in_order == Some(true) {
        parts.push(format!("$inorder: {};", node.in_order == Some(true)));
    }
    let margin = if matches!(node.kind, NodeKind::Term(..)) { "" } else { " " };
    if parts.is_empty() { String::new() } else { format!(" => {{{margin}{}{margin}}}", parts.join(" ")) }
}
