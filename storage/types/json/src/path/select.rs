//! Applies segments to a document, within a limit of work.

use super::pattern::Patterns;
use super::syntax::{Expression, Filter, Segment, Selector, Slice};
use super::terms::Term;
use crate::error::JsonError;
use crate::value::{Container, Value};
use simurgh_extension::Author;
use simurgh_protocol::meter::Meter;

/// The steps that any request may take. A step is about 20 ns.
const STEPS_BASE: usize = 1 << 20;
/// The further steps for each byte of the document. They cover a few passes over all its values.
const STEPS_PER_WEIGHT: usize = 32;
/// What each of several documents in a request adds. It is enough to compile a usual pattern.
const STEPS_PER_DOCUMENT: usize = 4096;
/// A long filter, such as a list of ids, earns steps for each item that it tests: so many for each byte of its text.
const STEPS_PER_FILTER_BYTE: usize = 2;
/// The usual steps cover a filter up to this length.
const SHORT_FILTER_BYTES: usize = 32;
/// The most that the filters of a request can earn.
const FILTER_STEPS_MAX: usize = 1 << 26;
/// The most values in a list of matches. Each takes about 50 bytes while the request runs, and may stand for one byte of the document.
const MATCHES_MAX: usize = 1 << 22;
/// What a match costs, since it is kept in memory.
pub(super) const MATCH_STEPS: usize = 8;
/// Filters that begin again at the root could otherwise add up many documents' depths on the stack.
const RECURSION_MAX: usize = 384;

/// The work that a request may still do. Without a limit, a short path such as `$..*..*..*` could run for days.
pub(crate) struct Work {
    steps: Meter,
    matches_max: usize,
    /// What long filters can still earn.
    filter_steps: usize,
}

impl Work {
    /// For a request that adds its documents as it reaches them. Naming a key again must not earn it the whole base again.
    pub fn for_request() -> Self {
        Self { steps: Meter::new(STEPS_BASE), matches_max: MATCHES_MAX, filter_steps: FILTER_STEPS_MAX }
    }

    pub fn for_document(root: Value<'_>) -> Self {
        let mut work = Self::for_request();
        work.allow_for(root);
        work
    }

    pub fn unlimited() -> Self {
        Self { steps: Meter::UNLIMITED, matches_max: usize::MAX, filter_steps: 0 }
    }

    pub fn steps_left(&self) -> usize {
        self.steps.left()
    }

    pub fn check_matches(&self, count: usize) -> Result<(), JsonError> {
        if count > self.matches_max { Err(JsonError::TooManyMatches) } else { Ok(()) }
    }

    pub fn allow_for(&mut self, value: Value<'_>) {
        self.steps.raise(STEPS_PER_DOCUMENT + STEPS_PER_WEIGHT * value.weight());
    }

    fn allow_for_filter(&mut self, filter: &Filter, items: usize) {
        let steps_per_item = STEPS_PER_FILTER_BYTE * filter.text_bytes.saturating_sub(SHORT_FILTER_BYTES);
        let earned = items.saturating_mul(steps_per_item).min(self.filter_steps);
        self.filter_steps -= earned;
        self.steps.raise(earned);
    }

    #[inline]
    pub fn spend(&mut self, steps: usize) -> Result<(), JsonError> {
        self.steps.take(steps).map_err(|_| JsonError::TooMuchWork)
    }
}

/// Hears of a match and its location. Returns how many it has kept.
type Found<'f, 'a> = &'f mut dyn FnMut(Value<'a>, &[usize]) -> usize;

/// Adds a match to a list, for [`Found`].
pub(super) fn keep<T>(list: &mut Vec<T>, found: T) -> usize {
    list.push(found);
    list.len()
}

/// One application of a path.
pub(super) struct Selection<'a, 'w> {
    pub root: Value<'a>,
    pub work: &'w mut Work,
    pub patterns: Patterns,
    pub author: Author,
    /// The matches that only some releases of the author have.
    pub doubtful_matches: usize,
    /// The positions on the way to the present value. A filter's query continues it.
    trail: Vec<usize>,
}

impl<'a, 'w> Selection<'a, 'w> {
    pub fn new(root: Value<'a>, work: &'w mut Work) -> Self {
        Self {
            root,
            work,
            patterns: Patterns::default(),
            author: Author::Simurgh,
            doubtful_matches: 0,
            trail: Vec::new(),
        }
    }

    pub fn collect(&mut self, segments: &'a [Segment], start: Value<'a>) -> Result<Vec<Term<'a>>, JsonError> {
        let mut terms = Vec::new();
        self.visit(segments, start, &mut |value, _| keep(&mut terms, Term::Found(value)))?;
        Ok(terms)
    }

    /// The match of a singular query, without an allocation.
    pub fn follow(&mut self, segments: &[Segment], mut value: Value<'a>) -> Result<Option<Value<'a>>, JsonError> {
        for segment in segments {
            let Some((_, child)) = self.child(&segment.selectors[0], value)? else { return Ok(None) };
            value = child;
        }
        Ok(Some(value))
    }

    pub fn visit(&mut self, segments: &'a [Segment], value: Value<'a>, found: Found<'_, 'a>) -> Result<(), JsonError> {
        let Some((segment, rest)) = segments.split_first() else {
            self.work.spend(MATCH_STEPS + self.trail.len() / 4)?;
            return self.work.check_matches(found(value, &self.trail));
        };
        let Some(container) = value.container() else { return self.visit_scalar(segments, value, found) };
        for selector in &segment.selectors {
            self.select(selector, value, container, rest, found)?;
        }
        if segment.descends {
            self.work.spend(container.len())?;
            for (position, child) in container.values().enumerate().filter(|(_, child)| child.container().is_some()) {
                self.enter(position, child, segments, found)?;
            }
        }
        Ok(())
    }

    /// In Redis a filter on a scalar tests the scalar itself, so that `$.n[?(@ == 1)]` can guard a change.
    fn visit_scalar(
        &mut self,
        mut segments: &'a [Segment],
        value: Value<'a>,
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        while let [Segment { descends: false, selectors }, rest @ ..] = segments
            && let [Selector::Filter(filter)] = &selectors[..]
            && self.test(&filter.condition, value)?
        {
            segments = rest;
        }
        if !segments.is_empty() {
            return Ok(());
        }
        // Redis 8.10 no longer does so.
        self.doubtful_matches += usize::from(self.author.may_be_redis_8());
        self.visit(segments, value, found)
    }

    fn enter(
        &mut self,
        position: usize,
        child: Value<'a>,
        rest: &'a [Segment],
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        self.work.spend(1)?;
        self.push(position)?;
        self.visit(rest, child, found)?;
        self.trail.pop();
        Ok(())
    }

    fn push(&mut self, position: usize) -> Result<(), JsonError> {
        self.trail.push(position);
        if self.trail.len() > RECURSION_MAX { Err(JsonError::PathTooDeep) } else { Ok(()) }
    }

    fn select(
        &mut self,
        selector: &'a Selector,
        value: Value<'a>,
        container: Container<'a>,
        rest: &'a [Segment],
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        self.work.spend(1)?;
        match selector {
            Selector::Name(_) | Selector::Index(_) => match self.child(selector, value)? {
                Some((position, child)) => self.enter(position, child, rest, found),
                None => Ok(()),
            },
            Selector::Wildcard => self.select_where(None, container, rest, found),
            Selector::Filter(filter) => self.filter(filter, value, container, rest, found),
            Selector::Slice(slice) if value.array().is_some() => self.select_slice(*slice, container, rest, found),
            Selector::Slice(_) => Ok(()),
        }
    }

    fn filter(
        &mut self,
        filter: &'a Filter,
        value: Value<'a>,
        container: Container<'a>,
        rest: &'a [Segment],
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        self.work.allow_for_filter(filter, container.len());
        match (self.author, value) {
            // Valkey tests an object itself, and not its members.
            (Author::Valkey, Value::Object(_)) => self.visit_if(&filter.condition, value, rest, found),
            // In some releases up to 8.2.0, a write takes the positions of the members that a filter selects for their names.
            (Author::RedisStack | Author::EarlyRedis8 | Author::SomeRedis, Value::Object(_)) => {
                let is_position = |name| {
                    std::str::from_utf8(name).is_ok_and(|it| it.parse().is_ok_and(|at: usize| at < container.len()))
                };
                let may_hit_others = container.items().any(|(name, _)| is_position(name));
                let before = self.doubtful_matches;
                let mut doubtful = before;
                self.select_where(Some(&filter.condition), container, rest, &mut |value, location| {
                    doubtful += 1;
                    found(value, location)
                })?;
                if may_hit_others && doubtful > before {
                    return Err(JsonError::UncertainResult);
                }
                self.doubtful_matches = doubtful;
                Ok(())
            }
            _ => self.select_where(Some(&filter.condition), container, rest, found),
        }
    }

    fn visit_if(
        &mut self,
        condition: &'a Expression,
        value: Value<'a>,
        rest: &'a [Segment],
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        // This step adds nothing to the trail, which bounds the stack for all others.
        if rest.len() > RECURSION_MAX / 16 {
            return Err(JsonError::PathTooDeep);
        }
        if self.test(condition, value)? { self.visit(rest, value, found) } else { Ok(()) }
    }

    fn child(&mut self, selector: &Selector, value: Value<'a>) -> Result<Option<(usize, Value<'a>)>, JsonError> {
        self.work.spend(1 + value.container().map_or(0, search_steps))?;
        Ok(match (selector, value) {
            (Selector::Name(name), Value::Object(object)) => {
                self.work.spend(name.len() / 64)?;
                object.find(name)
            }
            (Selector::Index(index), Value::Array(array)) => {
                let lowest = if self.author.is_redis() { 0 } else { i64::MIN };
                usize::try_from(from_start(*index, array.len()).max(lowest))
                    .ok()
                    .and_then(|at| Some((at, array.get(at)?)))
            }
            _ => None,
        })
    }

    fn select_where(
        &mut self,
        condition: Option<&'a Expression>,
        container: Container<'a>,
        rest: &'a [Segment],
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        for (position, child) in container.values().enumerate() {
            if condition.map_or(Ok(true), |condition| self.test(condition, child))? {
                self.enter(position, child, rest, found)?;
            }
        }
        Ok(())
    }

    fn select_slice(
        &mut self,
        slice: Slice,
        array: Container<'a>,
        rest: &'a [Segment],
        found: Found<'_, 'a>,
    ) -> Result<(), JsonError> {
        let (low, high) = slice.bounds(array.len());
        let stride = slice.step.unsigned_abs() as usize;
        self.work.spend(search_steps(array) + high - low)?;
        let mut elements = (low..high).zip(array.items_from(low)).map(|(position, (_, child))| (position, child));
        if slice.step >= 0 {
            return elements
                .step_by(stride.max(1))
                .try_for_each(|(position, child)| self.enter(position, child, rest, found));
        }
        let chosen: Vec<_> = elements.by_ref().filter(|(position, _)| (high - 1 - position) % stride == 0).collect();
        chosen.into_iter().rev().try_for_each(|(position, child)| self.enter(position, child, rest, found))
    }
}

/// Finding one item scans a packed container, or one run of a large one.
pub(super) fn search_steps(container: Container<'_>) -> usize {
    container.len().min(1024) / 8
}

/// An index as a position, which may lie outside the array.
pub(crate) fn from_start(index: i64, length: usize) -> i64 {
    if index < 0 { index.saturating_add(length as i64) } else { index }
}

impl Slice {
    /// The lowest position that it may select, and the one after the highest.
    fn bounds(self, length: usize) -> (usize, usize) {
        let (low, high, shift) = if self.step < 0 { (self.end, self.start, 1) } else { (self.start, self.end, 0) };
        let clamp = |index| from_start(index, length).saturating_add(shift).clamp(0, length as i64) as usize;
        let low = low.map_or(0, clamp);
        (low, if self.step == 0 { low } else { high.map_or(length, clamp).max(low) })
    }
}
