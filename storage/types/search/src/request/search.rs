//! The options of FT.SEARCH, and what they ask for.

use super::Setting;
use super::columns::{COLUMNS_MAX, Column, Columns};
use super::highlight::{Highlight, Highlighter, Summary};
use super::options::{Options, unknown_argument};
use crate::arguments::{Arguments, float, keyword, unsigned};
use crate::error::{Result, refusal, refuse, shown};
use crate::geo::Circle;
use crate::matching::Selection;
use crate::query::{FieldName, Misfit, Node, NodeKind, NumberRange, Query, Syntax, parse_bound};
use crate::schema::{Definition, FIELDS_MAX, KeyKind};
use simurgh_aggregation::Format;
use std::sync::Arc;

/// The hits of a search without LIMIT.
const PAGE: usize = 10;

#[derive(Debug)]
pub(crate) struct Search {
    pub selection: Selection,
    pub sort_by: Option<SortBy>,
    pub offset: usize,
    pub count: usize,
    pub columns: Columns,
    /// The name of each column. The map of all fields has none.
    pub names: Vec<Option<Vec<u8>>>,
    pub has_content: bool,
    pub has_scores: bool,
    pub has_payloads: bool,
    pub has_sort_keys: bool,
    pub format: Format,
}

#[derive(Debug)]
pub(crate) struct SortBy {
    /// It has one column.
    pub key: Columns,
    pub is_descending: bool,
}

/// The options as they were given.
#[derive(Default)]
struct Given<'a> {
    no_content: bool,
    has_scores: bool,
    has_payloads: bool,
    has_sort_keys: bool,
    explains: bool,
    limit: Option<(usize, usize)>,
    sort_by: Option<(&'a [u8], bool)>,
    /// Each source with its name in the reply.
    returned: Option<Vec<(&'a [u8], &'a [u8])>>,
    number_filters: Vec<&'a [&'a [u8]]>,
    geo_filters: Vec<&'a [&'a [u8]]>,
    highlight: Option<Highlight>,
    summary: Option<Summary>,
}

impl Search {
    /// `words` begin with the query.
    pub(super) fn parse<'a>(words: &'a [&'a [u8]], setting: Setting<'_>, options: &mut Options<'a>) -> Result<Self> {
        let (mut arguments, mut given) = (Arguments::new(&words[1..]), Given::default());
        while let Some(word) = arguments.next() {
            if !given.parse(word, &mut arguments, setting)? && !options.parse(word, &mut arguments)? {
                return Err(unknown_argument(word, words.len() - arguments.rest().len()));
            }
        }
        if given.explains && !given.has_scores {
            refuse!("EXPLAINSCORE must be accompanied with WITHSCORES");
        }
        given.limit.get_or_insert((0, PAGE.min(setting.settings.search_results_max)));
        let mut selection = options.selection(words[0], setting)?;
        given.add_filters(&mut selection.query.root, &options.syntax(&setting.entry.definition))?;
        Self::new(selection, given, &setting.entry.definition, options)
    }

    fn new(
        selection: Selection,
        given: Given<'_>,
        definition: &Arc<Definition>,
        options: &Options<'_>,
    ) -> Result<Self> {
        let (offset, count) = given.limit.unwrap_or_default();
        let is_scored = count > 0 && (given.has_scores || given.sort_by.is_none());
        let mut search = Self {
            sort_by: given
                .sort_by
                .map(|(name, is_descending)| SortBy::new(name, is_descending, &selection.query, definition))
                .transpose()?,
            columns: Columns::new(definition, &selection.query, options),
            selection: Selection { scorer: is_scored.then_some(options.scorer), explains: given.explains, ..selection },
            offset,
            count,
            names: Vec::new(),
            has_content: !given.no_content && given.returned.as_ref().is_none_or(|returned| !returned.is_empty()),
            has_scores: given.has_scores,
            has_payloads: given.has_payloads,
            has_sort_keys: given.has_sort_keys,
            format: options.format,
        };
        if search.has_content {
            search.add_columns(&given, definition)?;
        }
        if given.highlight.is_some() || given.summary.is_some() {
            if definition.options.no_highlights {
                refuse!("Cannot use highlight/summarize because NOOFSETS was specified at index level");
            }
            let (root, stop_words) = (&search.selection.query.root, definition.stop_words.clone());
            let highlighter = Highlighter::new(given.highlight, given.summary, root, stop_words);
            search.selection.lists_terms = search.has_content && Highlighter::needs_matched_terms(root);
            highlighter.check_fields(definition, &search.names)?;
            search.columns.highlighter = Some(highlighter);
        }
        Ok(search)
    }

    /// As in Redis, the distances and the field of SORTBY come first.
    fn add_columns(&mut self, given: &Given<'_>, definition: &Definition) -> Result<()> {
        let yielded = self.selection.query.yielded().into_iter().filter_map(|(query, _)| query.yielded_as.clone());
        let first: Vec<Vec<u8>> = yielded.chain(given.sort_by.map(|(name, _)| name.to_vec())).collect();
        let Some(returned) = &given.returned else {
            for name in &first {
                let column = match definition.kind() {
                    KeyKind::Hash => self.columns.beside_all(name),
                    KeyKind::Json => self.columns.named(name, true),
                };
                self.add_column(name, column)?;
            }
            self.names.push(None);
            return self.columns.push(Column::All);
        };
        for name in first.iter().filter(|name| returned.contains(&(name, name))) {
            self.add_column(name, self.columns.named(name, false))?;
        }
        returned.iter().try_for_each(|(source, name)| self.add_column(name, self.columns.named(source, false)))
    }

    fn add_column(&mut self, name: &[u8], column: Column) -> Result<()> {
        if self.names.iter().any(|taken| taken.as_deref() == Some(name)) {
            return Ok(());
        }
        self.names.push(Some(name.to_vec()));
        self.columns.push(column)
    }

    /// How many of the first hits can be in the reply.
    pub fn page_end(&self) -> usize {
        if self.count == 0 { 0 } else { self.offset.saturating_add(self.count) }
    }
}

impl SortBy {
    fn new(name: &[u8], is_descending: bool, query: &Query, definition: &Arc<Definition>) -> Result<Self> {
        let mut key = Columns::of_query(definition, query);
        let column = key.named(name, true);
        if matches!(column, Column::Other(_) | Column::Key) {
            refuse!("Property `{}` not loaded nor in schema", shown(name));
        }
        key.push(column).map(|()| Self { key, is_descending })
    }
}

impl<'a> Given<'a> {
    fn parse(&mut self, word: &[u8], arguments: &mut Arguments<'a>, setting: Setting<'_>) -> Result<bool> {
        let option = keyword(word);
        match option.as_str() {
            "NOCONTENT" => self.no_content = true,
            "WITHSCORES" => self.has_scores = true,
            "WITHPAYLOADS" => self.has_payloads = true,
            "WITHSORTKEYS" => self.has_sort_keys = true,
            "EXPLAINSCORE" => self.explains = true,
            "LIMIT" => self.limit = Some(parse_limit(arguments, setting.settings.search_results_max)?),
            "SORTBY" if self.sort_by.is_some() => refuse!("Multiple SORTBY steps are not allowed"),
            "SORTBY" => {
                let name = arguments.next().ok_or_else(|| refusal!("Bad SORTBY arguments"))?;
                self.sort_by = Some((
                    name.strip_prefix(b"@").unwrap_or(name),
                    !arguments.accept("ASC") && arguments.accept("DESC"),
                ));
            }
            "MAX" if self.sort_by.is_some() => refuse!("SORTBY MAX is not supported by FT.SEARCH"),
            "ADDSCORES" => refuse!("ADDSCORES is not supported on FT.SEARCH"),
            "FILTER" if arguments.rest().len() < 3 => refuse!("FILTER requires 3 arguments"),
            "GEOFILTER" if arguments.rest().len() < 5 => refuse!("GEOFILTER requires 5 arguments"),
            "RETURN" => parse_returned(arguments.list(&option)?, self.returned.get_or_insert_default())?,
            "FILTER" => self.number_filters.push(arguments.take(3, &option)?),
            "GEOFILTER" => self.geo_filters.push(arguments.take(5, &option)?),
            "HIGHLIGHT" => self.highlight = Some(Highlight::parse(arguments)?),
            "SUMMARIZE" => self.summary = Some(Summary::parse(arguments)?),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn add_filters(&self, root: &mut Node, syntax: &Syntax<'_>) -> Result<()> {
        if self.number_filters.len() + self.geo_filters.len() > FIELDS_MAX {
            refuse!("The request has too many filters");
        }
        for words in &self.number_filters {
            let bound = |word, end| parse_bound(word).ok_or_else(|| refusal!("Bad {end} range: {}", shown(word)));
            let range = NumberRange { low: bound(words[1], "lower")?, high: bound(words[2], "upper")? };
            root.restrict(Node::new(NodeKind::Numbers(filtered_field(words[0], "NUMERIC", syntax)?, range)));
        }
        for words in &self.geo_filters {
            let number = |word, name| {
                float(word)
                    .ok_or_else(|| refusal!("Bad arguments for <{name}>: Could not convert argument to expected type"))
            };
            if !Circle::is_unit(words[4]) {
                refuse!("Unknown distance unit {}", shown(words[4]));
            }
            let circle =
                Circle::new(number(words[1], "lon")?, number(words[2], "lat")?, number(words[3], "radius")?, words[4])?;
            root.restrict(Node::new(NodeKind::Circle(filtered_field(words[0], "GEO", syntax)?, circle)));
        }
        Ok(())
    }
}

fn filtered_field(name: &[u8], kind: &str, syntax: &Syntax<'_>) -> Result<FieldName> {
    match syntax.misfit(name, kind) {
        Some(Misfit::Unknown) => refuse!("Unknown Field '{}'", shown(name)),
        Some(Misfit::OtherType) => refuse!("Field is not a {} field, field: {}", kind.to_lowercase(), shown(name)),
        None => Ok(syntax.field(name, kind)),
    }
}

fn parse_limit(arguments: &mut Arguments<'_>, results_max: usize) -> Result<(usize, usize)> {
    let (Some(offset), Some(count)) = (arguments.next(), arguments.next()) else {
        refuse!("LIMIT requires two arguments")
    };
    let (Some(offset), Some(count)) = (unsigned(offset), unsigned(count)) else {
        refuse!("LIMIT needs two numeric arguments")
    };
    if count > results_max {
        refuse!("LIMIT exceeds maximum of {results_max}");
    }
    if offset > results_max {
        refuse!("OFFSET exceeds maximum of {results_max}");
    }
    Ok((offset, count))
}

fn parse_returned<'a>(words: &'a [&'a [u8]], returned: &mut Vec<(&'a [u8], &'a [u8])>) -> Result<()> {
    let mut arguments = Arguments::new(words);
    while let Some(source) = arguments.next() {
        let name = if arguments.accept("AS") { arguments.next() } else { Some(source) };
        returned.push((source, name.ok_or_else(|| refusal!("RETURN path AS name - must be accompanied with NAME"))?));
        if returned.len() > COLUMNS_MAX {
            refuse!("RETURN is limited to {COLUMNS_MAX} fields");
        }
    }
    Ok(())
}
