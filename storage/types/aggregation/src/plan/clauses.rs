//! The clauses of a pipeline, as the request has them.

use super::reduce::{Order, Reduce};
use super::words::{COLUMNS_MAX, MALFORMED, Words, bad_arguments, parse_count, property_name};
use crate::error::{Result, invalid, quote};
use crate::steps::Window;
use crate::value::Text;

const CLAUSES_MAX: usize = 256;
const SORT_KEYS_MAX: usize = 8;
const OFFSET_MAX: usize = 1_000_000;

/// A step whose properties are still names.
#[derive(Debug, Clone)]
pub(super) enum Clause {
    LoadAll,
    Load(Vec<Loaded>),
    Apply { expression: Text, alias: Text },
    Filter(Text),
    Arrange(Arrangement),
    Group { properties: Vec<Text>, reducers: Vec<Reduce> },
}

#[derive(Debug, Clone)]
pub(super) struct Loaded {
    pub(super) source: Text,
    pub(super) alias: Text,
}

/// SORTBY and LIMIT. As in Redis, all of them between two GROUPBYs form one step, at the place of the first.
#[derive(Debug, Clone, Default)]
pub(super) struct Arrangement {
    pub(super) orders: Vec<Order>,
    pub(super) window: Option<Window>,
}

impl Arrangement {
    /// As in Redis, nothing takes back a `LIMIT 0 0`.
    fn set_window(&mut self, window: Option<Window>) {
        if self.window.is_none_or(|old| old.end() > 0) {
            self.window = window;
        }
    }
}

/// Gathers the steps of a request. Names are resolved by [`PipelineBuilder::build`], since PARAMS may come last.
#[derive(Debug, Clone, Default)]
pub struct PipelineBuilder {
    pub(super) clauses: Vec<Clause>,
    /// The arrangement since the last GROUPBY, and the number of clauses before it.
    pub(super) arrangement: Option<(Arrangement, usize)>,
}

impl PipelineBuilder {
    /// If `words` begin with LOAD, APPLY, FILTER, GROUPBY, SORTBY or LIMIT, takes that step off them and returns true.
    pub fn parse_step(&mut self, words: &mut &[&[u8]]) -> Result<bool> {
        let mut rest = Words(words);
        let Some(keyword) = rest.take().filter(|word| word.len() <= "GROUPBY".len()) else { return Ok(false) };
        match keyword.to_ascii_uppercase().as_slice() {
            b"LOAD" => self.load(&mut rest)?,
            b"APPLY" => self.apply(&mut rest)?,
            b"FILTER" => self.clauses.push(Clause::Filter(rest.argument("APPLY/FILTER")?.into())),
            b"GROUPBY" => self.group(&mut rest)?,
            b"SORTBY" => self.sort(&mut rest)?,
            b"LIMIT" => self.limit(&mut rest)?,
            _ => return Ok(false),
        }
        if self.clauses.len() > CLAUSES_MAX {
            return Err(invalid!("The pipeline has more than {CLAUSES_MAX} steps"));
        }
        *words = &words[words.len() - rest.0.len()..];
        Ok(true)
    }

    /// Whether there is a LOAD so far.
    #[must_use]
    pub fn has_load(&self) -> bool {
        self.clauses.iter().any(|clause| matches!(clause, Clause::Load(_) | Clause::LoadAll))
    }

    /// Gives the last rows a LIMIT of `count`, unless they have a LIMIT or a MAX. FT.HYBRID has such a default.
    pub fn limit_by_default(&mut self, count: usize) {
        self.arrangement().window.get_or_insert(Window { offset: 0, count });
    }

    /// Whether a step may change the number of rows, apart from LIMIT.
    #[must_use]
    pub fn changes_count(&self) -> bool {
        self.clauses.iter().any(|clause| matches!(clause, Clause::Filter(_) | Clause::Group { .. }))
    }

    /// Takes the LIMIT or MAX from the last rows.
    pub fn lift_limit(&mut self) {
        self.arrangement().window = Some(Window { offset: 0, count: u32::MAX as usize });
    }

    fn arrangement(&mut self) -> &mut Arrangement {
        &mut self.arrangement.get_or_insert((Arrangement::default(), self.clauses.len())).0
    }

    pub(super) fn close_arrangement(&mut self) {
        if let Some((arrangement, position)) = self.arrangement.take() {
            self.clauses.insert(position, Clause::Arrange(arrangement));
        }
    }

    fn load(&mut self, words: &mut Words<'_>) -> Result<()> {
        let clause = if words.skip("*") { Clause::LoadAll } else { Clause::Load(parse_loaded(words.list("LOAD")?)?) };
        if self.clauses.iter().any(|clause| matches!(clause, Clause::Group { .. })) {
            return Err(invalid!("LOAD cannot be applied after projectors or reducers"));
        }
        self.clauses.push(clause);
        Ok(())
    }

    fn apply(&mut self, words: &mut Words<'_>) -> Result<()> {
        let expression = words.argument("APPLY/FILTER")?;
        let alias = if words.skip("AS") { words.take() } else { Some(expression) };
        let alias = alias.ok_or_else(|| invalid!("AS needs argument"))?;
        self.clauses.push(Clause::Apply { expression: expression.into(), alias: alias.into() });
        Ok(())
    }

    fn group(&mut self, words: &mut Words<'_>) -> Result<()> {
        let properties = words.list("GROUPBY")?.0.iter().map(|word| group_property(word)).collect::<Result<_>>()?;
        let mut reducers = Vec::new();
        while words.skip("REDUCE") {
            if reducers.len() == COLUMNS_MAX {
                return Err(invalid!("GROUPBY has more than {COLUMNS_MAX} reducers"));
            }
            reducers.push(Reduce::parse(words)?);
        }
        self.close_arrangement();
        self.clauses.push(Clause::Group { properties, reducers });
        Ok(())
    }

    fn sort(&mut self, words: &mut Words<'_>) -> Result<()> {
        let arrangement = self.arrangement();
        if !arrangement.orders.is_empty() {
            return Err(invalid!("Multiple SORTBY steps are not allowed. Sort multiple fields in a single step"));
        }
        arrangement.orders = parse_orders(words.list("SORTBY")?)?;
        if words.skip("MAX") {
            let count = words.take().and_then(parse_count).ok_or_else(|| bad_arguments("MAX", MALFORMED))?;
            let offset = arrangement.window.map_or(0, |window| window.offset);
            // `MAX 0` takes back the count of an earlier LIMIT.
            arrangement.set_window((offset > 0 || count > 0).then_some(Window { offset, count }));
        }
        Ok(())
    }

    fn limit(&mut self, words: &mut Words<'_>) -> Result<()> {
        let (Some(offset), Some(count)) = (words.take(), words.take()) else {
            return Err(invalid!("LIMIT requires two arguments"));
        };
        let (Some(offset), Some(count)) = (parse_count(offset), parse_count(count)) else {
            return Err(invalid!("LIMIT needs two numeric arguments"));
        };
        if offset > OFFSET_MAX {
            return Err(invalid!("OFFSET exceeds maximum of {OFFSET_MAX}"));
        }
        if count == 0 && offset > 0 {
            return Err(invalid!("The `offset` of the LIMIT must be 0 when `num` is 0"));
        }
        self.arrangement().set_window(Some(Window { offset, count }));
        Ok(())
    }
}

fn parse_loaded(mut list: Words<'_>) -> Result<Vec<Loaded>> {
    let mut loaded = Vec::new();
    while let Some(source) = list.take().map(property_name) {
        let alias = if list.skip("AS") { list.take().map(Text::from) } else { Some(source.clone()) };
        let alias = alias.ok_or_else(|| invalid!("LOAD path AS name - must be accompanied with NAME"))?;
        loaded.push(Loaded { source, alias });
    }
    Ok(loaded)
}

fn group_property(word: &[u8]) -> Result<Text> {
    let error = || invalid!("Bad arguments for GROUPBY: Unknown property `{0}`. Did you mean `@{0}`?", quote(word));
    word.strip_prefix(b"@").map(Text::from).ok_or_else(error)
}

fn parse_orders(list: Words<'_>) -> Result<Vec<Order>> {
    let mut orders = Vec::new();
    for word in list.0 {
        let descending = word.eq_ignore_ascii_case(b"DESC");
        if let Some(name) = word.strip_prefix(b"@") {
            orders.push(Order { property: name.into(), descending: false });
        } else if !descending && !word.eq_ignore_ascii_case(b"ASC") {
            return Err(invalid!("MISSING ASC or DESC after sort field ({})", quote(word)));
        } else if let Some(last) = orders.last_mut() {
            last.descending = descending;
        }
    }
    if orders.len() > SORT_KEYS_MAX {
        return Err(invalid!("Cannot sort by more than {SORT_KEYS_MAX} fields"));
    }
    Ok(orders)
}
