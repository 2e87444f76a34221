//! From the names of properties to the numbers of columns.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::clauses::{Arrangement, Clause, Loaded, PipelineBuilder};
use super::reduce::Reduce;
use super::words::COLUMNS_MAX;
use crate::error::{Result, invalid, quote};
use crate::expression::{Expression, MATCHED_TERMS, Parameters};
use crate::pipeline::{Input, Pipeline};
use crate::rows::Layout;
use crate::steps::{Formula, Grouping, Reducer, SortKey, Sorter, Step, Window};
use crate::value::Text;

/// What SORTBY keeps without MAX or LIMIT.
const DEFAULT_WINDOW: Window = Window { offset: 0, count: 10 };

/// The most bytes of all expressions of a pipeline together.
const EXPRESSION_BYTES_MAX: usize = 1 << 20;

/// How steps may use a property that no LOAD names. Once it is used, it is part of the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Property {
    /// Every step may use it.
    Sortable,
    /// GROUPBY, REDUCE and SORTBY may use it. Expressions may after `LOAD *`.
    Stored,
}

/// What the names in a pipeline can mean.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// Finds a field of the schema by its name. `__key` is none: as in Redis, it needs a LOAD.
    pub schema: &'a dyn Fn(&[u8]) -> Option<Property>,
    /// The properties that all rows begin with, such as a KNN's distance, or `__score` with ADDSCORES.
    pub given: &'a [&'a [u8]],
    /// The request's PARAMS.
    pub parameters: Parameters<'a>,
}

impl PipelineBuilder {
    /// Parses the expressions, and resolves all names.
    pub fn build(mut self, context: &Context<'_>) -> Result<Pipeline> {
        self.close_arrangement();
        // All expressions share one copy of each parameter.
        let values = RefCell::new(BTreeMap::<Text, Option<Text>>::new());
        let parameters =
            |name: &[u8]| values.borrow_mut().entry(name.into()).or_insert_with(|| (context.parameters)(name)).clone();
        let mut resolver = Resolver::new(Context { parameters: &parameters, ..*context });
        for &name in context.given {
            resolver.load(Loaded { source: name.into(), alias: name.into() })?;
        }
        self.clauses.into_iter().try_for_each(|clause| resolver.clause(clause))?;
        Ok(resolver.pipeline)
    }
}

struct Resolver<'a> {
    context: Context<'a>,
    /// Its layout is that of the rows after the steps so far.
    pipeline: Pipeline,
    is_grouped: bool,
    terms_column: Option<usize>,
    expression_bytes: usize,
}

impl<'a> Resolver<'a> {
    fn new(context: Context<'a>) -> Self {
        Self { context, pipeline: Pipeline::empty(), is_grouped: false, terms_column: None, expression_bytes: 0 }
    }

    fn clause(&mut self, clause: Clause) -> Result<()> {
        let step = match clause {
            Clause::LoadAll => return self.load_all(),
            Clause::Load(list) => return list.into_iter().try_for_each(|loaded| self.load(loaded)),
            Clause::Apply { expression, alias } => {
                let formula = self.formula(&expression)?;
                Step::Apply(formula, self.column(&alias).map_or_else(|| self.add_column(Some(alias)), Ok)?)
            }
            Clause::Filter(expression) => Step::Filter(self.formula(&expression)?),
            Clause::Arrange(arrangement) => self.arrange(&arrangement)?,
            Clause::Group { properties, reducers } => Step::Group(self.group(properties, reducers)?),
        };
        self.pipeline.steps.push(step);
        Ok(())
    }

    fn column(&self, name: &[u8]) -> Option<usize> {
        self.pipeline.layout.column(name)
    }

    fn add_column(&mut self, name: Option<Text>) -> Result<usize> {
        let column = self.pipeline.layout.add(name);
        if column == COLUMNS_MAX {
            return Err(invalid!("The pipeline has more than {COLUMNS_MAX} properties"));
        }
        self.pipeline.width = self.pipeline.width.max(column + 1);
        Ok(column)
    }

    fn add_input(&mut self, input: Input, name: Option<Text>) -> Result<usize> {
        let column = self.add_column(name)?;
        self.pipeline.inputs.push(input);
        self.pipeline.input_columns.push(column);
        Ok(column)
    }

    /// A name that is taken keeps its meaning.
    fn load(&mut self, loaded: Loaded) -> Result<()> {
        if self.column(&loaded.alias).is_none() {
            self.add_input(Input::Property(loaded.source), Some(loaded.alias))?;
        }
        Ok(())
    }

    fn load_all(&mut self) -> Result<()> {
        if self.pipeline.layout.all_fields.is_none() {
            self.pipeline.layout.all_fields = Some(self.add_input(Input::AllFields, None)?);
        }
        Ok(())
    }

    /// The column of `name`. Before the first GROUPBY, it loads a field of the schema if `may_load` agrees.
    fn find(&mut self, name: &Text, may_load: impl Fn(Property) -> bool) -> Result<Option<usize>> {
        let column = self.column(name);
        if column.is_some() || self.is_grouped || !(self.context.schema)(name).is_some_and(may_load) {
            return Ok(column);
        }
        self.add_input(Input::Property(name.clone()), Some(name.clone())).map(Some)
    }

    fn formula(&mut self, text: &[u8]) -> Result<Formula> {
        let expression = Expression::parse(text, self.context.parameters)?;
        self.expression_bytes += text.len();
        if self.expression_bytes > EXPRESSION_BYTES_MAX {
            return Err(invalid!("The pipeline's expressions are longer than {EXPRESSION_BYTES_MAX} bytes"));
        }
        let columns = expression.properties().iter().map(|name| self.operand(name)).collect::<Result<_>>()?;
        Ok(Formula { expression, columns })
    }

    fn operand(&mut self, name: &Text) -> Result<Option<usize>> {
        if **name == *MATCHED_TERMS {
            return self.matched_terms();
        }
        let has_all = self.pipeline.layout.all_fields.is_some();
        let column = self.find(name, |property| has_all || property == Property::Sortable)?;
        column.map(Some).ok_or_else(|| invalid!("Property `{}` not loaded nor in pipeline", quote(name)))
    }

    fn matched_terms(&mut self) -> Result<Option<usize>> {
        if self.terms_column.is_none() && !self.is_grouped {
            self.terms_column = Some(self.add_input(Input::MatchedTerms, None)?);
        }
        Ok(self.terms_column)
    }

    fn arrange(&mut self, arrangement: &Arrangement) -> Result<Step> {
        let mut keys = Vec::new();
        for order in &arrangement.orders {
            let error = || invalid!("Property `{}` not loaded nor in schema", quote(&order.property));
            let column = self.find(&order.property, |_| true)?.ok_or_else(error)?;
            keys.push(SortKey { column, descending: order.descending });
        }
        let window = arrangement.window.unwrap_or(DEFAULT_WINDOW);
        Ok(if keys.is_empty() { Step::Limit(window) } else { Step::Sort(Sorter::new(keys, window)) })
    }

    fn group(&mut self, properties: Vec<Text>, reduces: Vec<Reduce>) -> Result<Grouping> {
        let mut columns = Vec::new();
        for name in &properties {
            columns.push(self.find(name, |_| true)?.ok_or_else(|| invalid!("No such property `{}`", quote(name)))?);
        }
        let reducers = reduces.iter().map(|reduce| self.reducer(reduce)).collect::<Result<_>>()?;
        self.pipeline.layout = Layout::default();
        self.is_grouped = true;
        self.terms_column = None;
        for name in properties.into_iter().chain(reduces.into_iter().map(|reduce| reduce.alias)) {
            if self.column(&name).is_some() {
                return Err(invalid!("Property `{}` specified more than once", quote(&name)));
            }
            self.add_column(Some(name))?;
        }
        Ok(Grouping::new(columns, reducers))
    }

    fn reducer(&mut self, reduce: &Reduce) -> Result<Reducer> {
        let column = reduce.property.as_ref().map(|name| self.reduced(name)).transpose()?;
        let by = match &reduce.by {
            Some(order) => Some(SortKey { column: self.reduced(&order.property)?, descending: order.descending }),
            None => None,
        };
        Ok(Reducer { reduction: reduce.reduction, column, by })
    }

    fn reduced(&mut self, name: &Text) -> Result<usize> {
        let column = self.find(name, |_| true)?;
        column.ok_or_else(|| invalid!("Property `{}` not present in document or pipeline", quote(name)))
    }
}
