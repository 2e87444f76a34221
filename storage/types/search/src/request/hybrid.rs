//! FT.HYBRID: a search for text and one for vectors, whose best hits are fused and then pass a pipeline.

use super::aggregate::{SCORE, Steps};
use super::options::Options;
use super::{CursorOptions, Flow, Setting};
use crate::arguments::{Arguments, float, is, keyword, unsigned};
use crate::error::{Result, refusal, refuse, shown};
use crate::matching::Selection;
use crate::query::{Nearest, Node, NodeKind, VectorQuery};
use simurgh_vectors::field::{Metric, Vector};

const DEFAULT_NEIGHBOURS: usize = 10;
const DEFAULT_WINDOW: usize = 20;
const DEFAULT_LIMIT: usize = 10;

#[derive(Debug)]
pub(crate) struct Hybrid {
    pub text: Selection,
    pub vectors: Selection,
    /// The field's position and the query's vector.
    pub target: (usize, Vector),
    metric: Metric,
    pub fusion: Fusion,
    /// How many hits of each search are fused.
    pub window: usize,
    pub is_sorted: bool,
    /// Its late inputs are the scores of the text, of the vector, and the fused one under two names.
    pub flow: Flow,
    /// The same without its last LIMIT, if it filters or groups. Its rows are the total.
    pub counted_flow: Option<Flow>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Fusion {
    /// Each search adds 1 / (this + rank).
    Ranks(f64),
    /// The weights of the text's score and of the vector's.
    Linear(f64, f64),
}

type Pairs<'a> = &'a [[&'a [u8]; 2]];

/// The clauses as they were given.
#[derive(Default)]
struct Given<'a> {
    text: &'a [u8],
    field: &'a [u8],
    vector: &'a [u8],
    is_range: bool,
    vector_options: Vec<[&'a [u8]; 2]>,
    filter: Option<&'a [u8]>,
    is_linear: bool,
    fusion_options: Pairs<'a>,
    /// The names for the scores of the text, the vector and the fusion.
    aliases: [Option<&'a [u8]>; 3],
    is_unsorted: bool,
    steps: Steps<'a>,
}

impl Hybrid {
    pub(super) fn parse<'a>(words: &'a [&'a [u8]], setting: Setting<'_>, options: &mut Options<'a>) -> Result<Self> {
        options.dialect = options.dialect.max(2);
        let (mut arguments, mut given) = (Arguments::new(words), Given::default());
        given.parse_search(&mut arguments, options)?;
        given.parse_vectors(&mut arguments)?;
        given.parse_fusion(&mut arguments)?;
        given.parse_rest(&mut arguments, setting, options)?;
        let text =
            Selection { scorer: Some(options.scorer), scores_tags: false, ..subquery(given.text, setting, options)? };
        let query = given.vector_query(setting, options)?;
        let target = (query.position(), query.vector.clone());
        let metric = query.metric();
        let vectors = given.vector_search(query, setting, options)?;
        let (fusion, window) = given.fusion(setting.settings.search_results_max)?;
        let is_sorted = !given.is_unsorted;
        let (flow, counted_flow) = given.flows(&text, setting, options)?;
        Ok(Self { text, vectors, target, metric, fusion, window, is_sorted, flow, counted_flow })
    }

    /// A distance as a score that is 1 for equal vectors, and falls as they part.
    pub fn similarity(&self, distance: f64) -> f64 {
        if self.metric == Metric::L2 { 1.0 / (1.0 + distance) } else { (2.0 - distance) / 2.0 }
    }

    /// How many hits of the search for vectors count.
    pub fn vector_window(&self) -> usize {
        self.vectors.query.nearest.as_ref().map_or(self.window, |nearest| nearest.count.min(self.window))
    }
}

fn subquery(text: &[u8], setting: Setting<'_>, options: &Options<'_>) -> Result<Selection> {
    let selection = options.selection(text, setting)?;
    if selection.query.nearest.is_some() {
        refuse!("Vector expressions are not allowed in FT.HYBRID SEARCH or FILTER");
    }
    Ok(selection)
}

fn pairs<'a>(arguments: &mut Arguments<'a>, clause: &str) -> Result<Pairs<'a>> {
    let (pairs, []) = arguments.list(clause)?.as_chunks() else {
        refuse!("{clause} needs pairs of a name and a value")
    };
    Ok(pairs)
}

fn invalid(name: &[u8], value: &[u8]) -> crate::error::SearchError {
    refusal!("Invalid {} value `{}`", keyword(name), shown(value))
}

impl<'a> Given<'a> {
    fn parse_search(&mut self, arguments: &mut Arguments<'a>, options: &mut Options<'a>) -> Result<()> {
        if !arguments.accept("SEARCH") {
            refuse!("SEARCH argument is required");
        }
        self.text = arguments.value("SEARCH")?;
        while !arguments.accept("VSIM") {
            match arguments.next() {
                Some(word) if is(word, "YIELD_SCORE_AS") => self.aliases[0] = Some(arguments.value("YIELD_SCORE_AS")?),
                Some(word) if is(word, "SCORER") => _ = options.parse(word, arguments)?,
                Some(word) => refuse!("Unknown argument `{}` in SEARCH", shown(word)),
                None => refuse!("VSIM argument is required"),
            }
        }
        Ok(())
    }

    fn parse_vectors(&mut self, arguments: &mut Arguments<'a>) -> Result<()> {
        self.field = arguments
            .value("VSIM")?
            .strip_prefix(b"@")
            .ok_or_else(|| refusal!("Missing @ prefix for vector field name"))?;
        self.vector = arguments.value("VSIM")?;
        self.is_range = arguments.accept("RANGE");
        if self.is_range || arguments.accept("KNN") {
            self.vector_options = pairs(arguments, if self.is_range { "RANGE" } else { "KNN" })?.to_vec();
        }
        loop {
            if arguments.accept("YIELD_SCORE_AS") {
                self.aliases[1] = Some(arguments.value("YIELD_SCORE_AS")?);
            } else if self.filter.is_none() && arguments.accept("FILTER") {
                self.parse_filter(arguments)?;
            } else {
                return Ok(());
            }
        }
    }

    /// The expression and its policy may have a count before them.
    fn parse_filter(&mut self, outer: &mut Arguments<'a>) -> Result<()> {
        let is_counted = outer.peek().and_then(unsigned).is_some();
        let mut counted = Arguments::new(if is_counted { outer.list("FILTER")? } else { &[] });
        let arguments = if is_counted { &mut counted } else { outer };
        self.filter = Some(arguments.value("FILTER")?);
        for (option, name) in [("POLICY", "HYBRID_POLICY"), ("BATCH_SIZE", "BATCH_SIZE")] {
            if arguments.accept(option) {
                self.vector_options.push([name.as_bytes(), arguments.value(option)?]);
            }
        }
        counted.next().map_or(Ok(()), |word| Err(refusal!("Unknown argument `{}` in FILTER", shown(word))))
    }

    fn parse_fusion(&mut self, arguments: &mut Arguments<'a>) -> Result<()> {
        if !arguments.accept("COMBINE") {
            return Ok(());
        }
        self.is_linear = arguments.accept("LINEAR");
        if !self.is_linear && !arguments.accept("RRF") {
            refuse!("COMBINE needs RRF or LINEAR");
        }
        if arguments.peek().and_then(unsigned).is_some() {
            self.fusion_options = pairs(arguments, "COMBINE")?;
        }
        if arguments.accept("YIELD_SCORE_AS") {
            self.aliases[2] = Some(arguments.value("YIELD_SCORE_AS")?);
        }
        Ok(())
    }

    fn parse_rest(
        &mut self,
        arguments: &mut Arguments<'a>,
        setting: Setting<'_>,
        options: &mut Options<'a>,
    ) -> Result<()> {
        loop {
            while self.steps.parse(arguments, setting.settings)? {}
            let Some(word) = arguments.next() else { return Ok(()) };
            match keyword(word).as_str() {
                "NOSORT" => self.is_unsorted = true,
                "WITHCURSOR" => options.cursor = Some(CursorOptions::parse(arguments, setting.settings)?),
                "PARAMS" | "TIMEOUT" | "DIALECT" | "FORMAT" | "SOMESHARDS" | "ALLSHARDS" => {
                    _ = options.parse(word, arguments)?
                }
                _ => refuse!("Unknown argument `{}`", shown(word)),
            }
        }
    }

    fn vector_query(&self, setting: Setting<'_>, options: &Options<'_>) -> Result<VectorQuery> {
        let syntax = options.syntax(&setting.entry.definition);
        let in_place = || VectorQuery::new(self.field, b"", self.vector, &syntax);
        let Some(name) = self.vector.strip_prefix(b"$") else { return in_place() };
        match syntax.parameter(name) {
            Ok(blob) => VectorQuery::new(self.field, name, blob, &syntax),
            // The first byte of a vector may be a dollar sign too.
            Err(error) => in_place().map_err(|_| error),
        }
    }

    fn vector_search(
        &mut self,
        mut query: VectorQuery,
        setting: Setting<'_>,
        options: &Options<'_>,
    ) -> Result<Selection> {
        let mut selection = subquery(self.filter.unwrap_or(b"*"), setting, options)?;
        if matches!(selection.query.root.kind, NodeKind::Nothing) {
            // The filter has only stop words.
            selection.query.root.kind = NodeKind::Everything;
        }
        if let Some([_, alias]) = self.vector_options.extract_if(.., |[name, _]| is(name, "YIELD_SCORE_AS")).last() {
            self.aliases[1] = Some(alias);
        }
        if query.is_flat() {
            // redisvl sends these for any field. An exact search is as good as any value of theirs.
            self.vector_options.retain(|[name, _]| !is(name, "EF_RUNTIME") && !is(name, "EPSILON"));
        }
        if self.is_range {
            let radius = self.radius(&mut query)?;
            selection.query.root.restrict(Node::new(NodeKind::Near(Box::new(query), radius)));
            return Ok(selection);
        }
        let mut nearest = Nearest::new(query, DEFAULT_NEIGHBOURS);
        for [name, value] in &self.vector_options {
            match is(name, "K") {
                true => {
                    nearest.count = unsigned(value).filter(|count| *count > 0).ok_or_else(|| invalid(name, value))?
                }
                false => nearest.set_option(name, value)?,
            }
        }
        selection.query.nearest = Some(nearest);
        Ok(selection)
    }

    fn radius(&self, query: &mut VectorQuery) -> Result<f64> {
        let mut radius = None;
        for [name, value] in &self.vector_options {
            match keyword(name).as_str() {
                "RADIUS" => {
                    radius = Some(float(value).filter(|radius| *radius >= 0.0).ok_or_else(|| invalid(name, value))?)
                }
                "EPSILON" => query.set_epsilon(value)?,
                _ => refuse!("Unknown argument `{}` in RANGE", shown(name)),
            }
        }
        radius.ok_or_else(|| refusal!("Missing required argument RADIUS"))
    }

    /// Also returns the window.
    fn fusion(&mut self, window_max: usize) -> Result<(Fusion, usize)> {
        let mut fusion = if self.is_linear { Fusion::Linear(0.3, 0.7) } else { Fusion::Ranks(60.0) };
        let mut window = DEFAULT_WINDOW;
        for [name, value] in self.fusion_options {
            let number = || float(value).filter(|number| number.is_finite()).ok_or_else(|| invalid(name, value));
            match (keyword(name).as_str(), &mut fusion) {
                ("WINDOW", _) => {
                    window = unsigned(value)
                        .filter(|window| (1..=window_max).contains(window))
                        .ok_or_else(|| invalid(name, value))?
                }
                ("YIELD_SCORE_AS", _) => self.aliases[2] = Some(value),
                ("CONSTANT", Fusion::Ranks(_)) if number()? < 0.0 => return Err(invalid(name, value)),
                ("CONSTANT", Fusion::Ranks(slot))
                | ("ALPHA", Fusion::Linear(slot, _))
                | ("BETA", Fusion::Linear(_, slot)) => *slot = number()?,
                _ => refuse!("Unknown argument `{}` in COMBINE", shown(name)),
            }
        }
        Ok((fusion, window))
    }

    /// Without LOAD, a row has its key and its fused score.
    fn flows(mut self, text: &Selection, setting: Setting<'_>, options: &Options<'_>) -> Result<(Flow, Option<Flow>)> {
        let mut given: Vec<&[u8]> = Vec::new();
        if !self.steps.builder.has_load() {
            given.extend([b"__key", self.aliases[2].unwrap_or(SCORE)]);
        }
        given.extend(self.aliases.iter().flatten());
        if options.cursor.is_none() {
            self.steps.builder.limit_by_default(DEFAULT_LIMIT);
        }
        let [of_text, of_vector, fused] = self.aliases;
        let late = [
            of_text.unwrap_or(b"__text_score"),
            of_vector.unwrap_or(b"__vector_score"),
            fused.unwrap_or(b"__combined_score"),
            SCORE,
        ];
        let build = |steps: Steps<'_>| steps.build(&given, &late, &text.query, setting, options);
        let mut counted = self.steps.builder.changes_count().then(|| self.steps.clone());
        counted.iter_mut().for_each(|steps| steps.builder.lift_limit());
        Ok((build(self.steps)?, counted.map(build).transpose()?))
    }
}
