//! FT.AGGREGATE, up to its pipeline.

use super::Setting;
use super::columns::{Column, Columns};
use super::options::{Options, unknown_argument};
use crate::arguments::{Arguments, is, keyword, unsigned};
use crate::error::{Result, refuse};
use crate::matching::Selection;
use crate::query::Query;
use crate::settings::Settings;
use simurgh_aggregation::{Context, Input, Pipeline, PipelineBuilder, Property};
use std::collections::BTreeSet;

pub(super) const SCORE: &[u8] = b"__score";

#[derive(Debug)]
pub(crate) struct Aggregate {
    pub selection: Selection,
    pub flow: Flow,
}

/// A pipeline, and what is loaded for it.
#[derive(Debug)]
pub(crate) struct Flow {
    pub pipeline: Pipeline,
    /// One for each input.
    pub columns: Columns,
    /// The inputs that are scores: the position of each, and that of its name among the late ones.
    pub late: Vec<(usize, usize)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct CursorOptions {
    pub count: usize,
    pub idle_max_ms: u64,
}

impl CursorOptions {
    /// Reads what follows WITHCURSOR.
    pub(super) fn parse(arguments: &mut Arguments<'_>, settings: &Settings) -> Result<Self> {
        let positive = |word: &[u8]| unsigned(word).filter(|number| *number > 0);
        let mut options = Self { count: settings.cursor_read_size.max(1), idle_max_ms: settings.cursor_idle_max_ms };
        loop {
            if arguments.accept("COUNT") {
                options.count = arguments.converted("COUNT", positive)?;
            } else if arguments.accept("MAXIDLE") {
                options.idle_max_ms = settings.cursor_idle_max_ms.min(arguments.converted("MAXIDLE", positive)? as u64);
            } else {
                return Ok(options);
            }
        }
    }
}

/// The steps of a pipeline as they are read.
#[derive(Clone, Default)]
pub(super) struct Steps<'a> {
    pub builder: PipelineBuilder,
    /// The words of LOAD. What it names has the form that the key has, not the one for sorting.
    loaded: BTreeSet<&'a [u8]>,
}

impl<'a> Steps<'a> {
    /// Returns false if the next word begins no step.
    pub fn parse(&mut self, arguments: &mut Arguments<'a>, settings: &Settings) -> Result<bool> {
        let (before, mut rest) = (arguments.rest(), arguments.rest());
        if !self.builder.parse_step(&mut rest)? {
            return Ok(false);
        }
        let step = &before[..before.len() - rest.len()];
        if is(step[0], "LOAD") {
            self.loaded.extend(step[1..].iter().map(|name| name.strip_prefix(b"@").unwrap_or(name)));
        } else if is(step[0], "LIMIT") && unsigned(step[2]) > Some(settings.aggregate_results_max) {
            refuse!("LIMIT exceeds maximum of {}", settings.aggregate_results_max);
        }
        *arguments = Arguments::new(rest);
        Ok(true)
    }

    /// `given` are in every row. `late` are the names of scores, which any step may use.
    pub fn build(
        self,
        given: &[&[u8]],
        late: &[&[u8]],
        query: &Query,
        setting: Setting<'_>,
        options: &Options<'_>,
    ) -> Result<Flow> {
        let definition = &setting.entry.definition;
        let schema = |name: &[u8]| match definition.field(name) {
            Some((_, field)) => Some(if field.is_sortable { Property::Sortable } else { Property::Stored }),
            None => late.contains(&name).then_some(Property::Sortable),
        };
        let parameters = |name: &[u8]| options.parameters.get(name).map(|value| (*value).into());
        let pipeline = self.builder.build(&Context { schema: &schema, given, parameters: &parameters })?;
        let (mut columns, mut late_columns) = (Columns::new(definition, query, options), Vec::new());
        for (position, input) in pipeline.inputs().iter().enumerate() {
            columns.push(match input {
                Input::AllFields => Column::All,
                Input::MatchedTerms => Column::Terms,
                Input::Property(name) => match late.iter().position(|other| **other == **name) {
                    Some(score) => {
                        late_columns.push((position, score));
                        Column::Late
                    }
                    None if self.loaded.contains(&b"*"[..]) => columns.beside_all(name),
                    None => columns.named(name, !self.loaded.contains(&name[..])),
                },
            })?;
        }
        Ok(Flow { pipeline, columns, late: late_columns })
    }
}

impl Aggregate {
    /// `words` begin with the query.
    pub(super) fn parse<'a>(words: &'a [&'a [u8]], setting: Setting<'_>, options: &mut Options<'a>) -> Result<Self> {
        let (mut arguments, mut steps, mut adds_scores) = (Arguments::new(&words[1..]), Steps::default(), false);
        loop {
            while steps.parse(&mut arguments, setting.settings)? {}
            let Some(word) = arguments.next() else { break };
            match keyword(word).as_str() {
                "ADDSCORES" => adds_scores = true,
                "WITHCURSOR" => options.cursor = Some(CursorOptions::parse(&mut arguments, setting.settings)?),
                option @ ("RETURN" | "SUMMARIZE" | "HIGHLIGHT") => refuse!("{option} is not supported on FT.AGGREGATE"),
                _ if options.parse(word, &mut arguments)? => {}
                _ => return Err(unknown_argument(word, words.len() - arguments.rest().len())),
            }
        }
        let selection = options.selection(words[0], setting)?;
        let late: &[&[u8]] = if adds_scores { &[SCORE] } else { &[] };
        let yielded = selection.query.yielded().into_iter().filter_map(|(query, _)| query.yielded_as.as_deref());
        let given: Vec<_> = yielded.chain(late.iter().copied()).collect();
        let flow = steps.build(&given, late, &selection.query, setting, options)?;
        let lists_terms = flow.pipeline.inputs().contains(&Input::MatchedTerms);
        let selection = Selection { scorer: adds_scores.then_some(options.scorer), lists_terms, ..selection };
        Ok(Self { selection, flow })
    }
}
