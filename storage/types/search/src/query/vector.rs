//! Searches for vectors: `=>[KNN ...]` and `[VECTOR_RANGE ...]`.

use super::lexer::Kind;
use super::parser::Parser;
use super::{FieldName, NodeKind, Syntax};
use crate::arguments::{float, is, keyword, unsigned};
use crate::error::{Result, SearchError, refusal, refuse, shown};
use crate::schema::{Definition, FieldKind, VectorField};
use crate::text::unescape;
use simurgh_vectors::field::{Algorithm, Metric, Vector};

const INVALID_OPTION: &str = "Invalid option";
const INVALID_VALUE: &str = "Invalid value was given";

#[derive(Debug)]
pub(crate) struct VectorQuery {
    pub field: FieldName,
    schema: VectorField,
    pub vector: Vector,
    /// The name of the parameter with the vector, and the options as they were given. FT.EXPLAIN shows them.
    pub parameter: String,
    pub options: Vec<(String, String)>,
    /// The field of a hit that holds its distance.
    pub yielded_as: Option<Vec<u8>>,
    pub epsilon: Option<f64>,
}

#[derive(Debug)]
pub(crate) struct Nearest {
    pub query: VectorQuery,
    pub count: usize,
    /// How many near documents a walk through the graph keeps in view.
    pub width: Option<usize>,
    pub policy: Option<Policy>,
    /// BATCH_SIZE: a walk with a filter keeps at least so many in view.
    pub batch_size: Option<usize>,
    /// SHARD_K_RATIO: the share of the nearest that each group of a cluster sends.
    pub shard_ratio: Option<f64>,
}

/// How a filter and a graph work together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    /// The vectors of all documents that pass the filter are compared.
    BruteForce,
    /// The graph is walked until enough documents have passed the filter.
    Graph,
}

fn bad_option(reason: &str) -> SearchError {
    refusal!("Error parsing vector similarity parameters: {reason}")
}

impl VectorQuery {
    pub fn new(name: &[u8], parameter: &[u8], blob: &[u8], syntax: &Syntax<'_>) -> Result<Self> {
        let field = syntax.field(name, "VECTOR");
        let Some(FieldKind::Vector(schema)) = field.position.map(|position| syntax.definition.fields[position].kind)
        else {
            refuse!("Expected a VECTOR field `{}`", shown(name));
        };
        let vector = schema.parse_blob(blob);
        let vector = vector.map_err(|error| refusal!("Error parsing vector similarity query: query {error}"))?;
        Ok(Self {
            field,
            schema,
            vector,
            parameter: shown(parameter),
            options: Vec::new(),
            yielded_as: None,
            epsilon: None,
        })
    }

    pub fn yield_as(&mut self, name: &[u8], definition: &Definition) -> Result<()> {
        if definition.field(name).is_some() {
            refuse!("Property `{}` already exists in schema", shown(name));
        }
        if let Some(earlier) = self.yielded_as.replace(name.to_vec()) {
            refuse!("Distance field was specified twice for vector query: {} and {}", shown(&earlier), shown(name));
        }
        Ok(())
    }

    fn refuse_repeat(&self, option: &[u8]) -> Result<()> {
        let is_repeated = self.options.iter().any(|(earlier, _)| is(option, earlier));
        if is_repeated { Err(bad_option("Parameter was specified twice")) } else { Ok(()) }
    }

    pub fn set_epsilon(&mut self, value: &[u8]) -> Result<()> {
        self.refuse_repeat(b"EPSILON")?;
        if self.is_flat() {
            return Err(bad_option(INVALID_OPTION));
        }
        self.epsilon = Some(float(value).filter(|epsilon| *epsilon > 0.0).ok_or_else(|| bad_option(INVALID_VALUE))?);
        self.options.push(("epsilon".into(), shown(value)));
        Ok(())
    }

    pub fn is_flat(&self) -> bool {
        self.schema.algorithm == Algorithm::Flat
    }

    pub fn metric(&self) -> Metric {
        self.schema.format.metric()
    }

    pub fn position(&self) -> usize {
        self.field.position.expect("the field was checked")
    }
}

impl Nearest {
    pub fn new(query: VectorQuery, count: usize) -> Self {
        Self { query, count, width: None, policy: None, batch_size: None, shard_ratio: None }
    }

    pub fn set_option(&mut self, name: &[u8], value: &[u8]) -> Result<()> {
        let positive = || unsigned(value).filter(|number| *number > 0).ok_or_else(|| bad_option(INVALID_VALUE));
        let schema = self.query.schema;
        self.query.refuse_repeat(name)?;
        match keyword(name).as_str() {
            "EF_RUNTIME" if schema.algorithm != Algorithm::Flat => self.width = Some(positive()?),
            "SEARCH_WINDOW_SIZE" | "SEARCH_BUFFER_CAPACITY" if schema.is_svs() => {
                self.width = self.width.max(Some(positive()?))
            }
            "HYBRID_POLICY" if is(value, "ADHOC_BF") || is(value, "ADHOC") => self.policy = Some(Policy::BruteForce),
            "HYBRID_POLICY" if is(value, "BATCHES") => self.policy = Some(Policy::Graph),
            "HYBRID_POLICY" => return Err(bad_option("invalid hybrid policy was given")),
            "BATCH_SIZE" => self.batch_size = Some(positive()?),
            // A walk always remembers the nodes that it has met.
            "USE_SEARCH_HISTORY" if schema.is_svs() && (is(value, "ON") || is(value, "AUTO")) => {}
            "USE_SEARCH_HISTORY" if schema.is_svs() && is(value, "OFF") => {
                return Err(bad_option("USE_SEARCH_HISTORY OFF is not supported"));
            }
            "SHARD_K_RATIO" if let Some(ratio) = float(value).filter(|ratio| *ratio > 0.0 && *ratio <= 1.0) => {
                self.shard_ratio = Some(ratio);
            }
            "EPSILON" if schema.algorithm != Algorithm::Flat => {
                return Err(bad_option("range query attributes were sent for a non-range query"));
            }
            _ => return Err(bad_option(INVALID_OPTION)),
        }
        self.query.options.push((shown(name), shown(value)));
        Ok(())
    }

    /// How many near documents a walk through this graph keeps in view.
    pub fn width_in(&self, algorithm: Algorithm) -> Option<usize> {
        let Algorithm::Hnsw(hnsw) = algorithm else { return None };
        Some(self.width.unwrap_or(hnsw.ef_runtime).max(self.batch_size.unwrap_or(0)).max(self.count))
    }

    fn check(&self, is_filtered: bool) -> Result<()> {
        if !is_filtered && (self.policy.is_some() || self.batch_size.is_some()) {
            return Err(bad_option("hybrid query attributes were sent for a non-hybrid query"));
        }
        if self.policy == Some(Policy::BruteForce) && self.batch_size.is_some() {
            return Err(bad_option("'batch size' is irrelevant for 'ADHOC_BF' policy"));
        }
        Ok(())
    }
}

impl Parser<'_> {
    /// Reads `=>[KNN ...]` and its attributes.
    pub(super) fn nearest(&mut self, is_filtered: bool) -> Result<Nearest> {
        self.advance();
        self.expect(Kind::Sign(b'['))?;
        if !is(self.token.text, "KNN") {
            return Err(self.syntax_error());
        }
        self.advance();
        let count = self.neighbour_count()?;
        let name = unescape(self.expect(Kind::Field)?);
        let mut nearest = Nearest::new(self.vector_query(&name)?, count);
        for (name, value) in self.nearest_options()? {
            if is(name, "AS") || is(name, "YIELD_DISTANCE_AS") {
                nearest.query.yield_as(&value, self.syntax.definition)?;
            } else {
                nearest.set_option(name, &value)?;
            }
        }
        nearest.query.yielded_as.get_or_insert_with(|| [b"__", &name[..], b"_score"].concat());
        nearest.check(is_filtered).map(|()| nearest)
    }

    fn neighbour_count(&mut self) -> Result<usize> {
        let (token, error) = (self.token, self.syntax_error());
        let text = self.value()?;
        unsigned(&text).ok_or_else(|| match token.kind == Kind::Parameter {
            true => refusal!("Invalid numeric value ({}) for parameter `{}`", shown(&text), shown(token.text)),
            false => error,
        })
    }

    fn vector_query(&mut self, field: &[u8]) -> Result<VectorQuery> {
        let parameter = self.expect(Kind::Parameter)?;
        self.field(field, "VECTOR")?;
        VectorQuery::new(field, parameter, self.parameter(parameter)?, &self.syntax)
    }

    /// Reads what follows `@name:[`, up to the bracket.
    pub(super) fn vector_range(&mut self, name: &[u8]) -> Result<NodeKind> {
        self.advance();
        let radius = self.number()?;
        if radius < 0.0 {
            refuse!("Error parsing vector similarity query: negative radius ({radius}) given in a range query");
        }
        Ok(NodeKind::Near(Box::new(self.vector_query(name)?), radius))
    }
}

impl<'a> Parser<'a> {
    /// The options inside the brackets, and the attributes after them.
    fn nearest_options(&mut self) -> Result<Vec<(&'a [u8], Vec<u8>)>> {
        let mut options = Vec::new();
        while !self.accept(b']') {
            options.push((self.expect(Kind::Word)?, self.value()?));
        }
        if self.token.kind == Kind::Arrow {
            options.append(&mut self.attributes()?);
        }
        Ok(options)
    }
}
