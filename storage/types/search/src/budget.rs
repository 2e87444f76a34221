//! Decides when a query stops, and whether it may finish a partial answer.

use crate::error::{Result, SearchError};
use simurgh_protocol::meter::{Meter, OverLimit};

/// A step is about 20 ns.
const STEPS_BETWEEN_QUESTIONS: usize = 4096;

/// Counts the steps of a query, and asks its caller every 4,096 steps whether to go on.
pub struct Budget<'a> {
    may_go_on: &'a mut dyn FnMut() -> bool,
    clock: Option<&'a dyn Fn() -> u64>,
    must_end: Option<&'a dyn Fn() -> bool>,
    until_question: Meter,
    allows_partial: bool,
    /// Once it has cut a search short, the hits found so far are loaded and sent whatever the answers are. The questions
    /// go on, because the caller lets other work run at each.
    is_overdrawn: bool,
    /// A question was answered with no.
    is_late: bool,
}

/// Why a search stops. It is small, so that the inner loops return small results.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stop {
    Interrupted,
    OutOfMemory,
}

impl From<Stop> for SearchError {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Interrupted => Self::Interrupted,
            Stop::OutOfMemory => Self::OutOfMemory,
        }
    }
}

/// Only the meter of its memory ends a query. When its steps run out, [`Budget`] asks the caller.
impl From<OverLimit> for Stop {
    fn from(_: OverLimit) -> Self {
        Self::OutOfMemory
    }
}

impl From<OverLimit> for SearchError {
    fn from(_: OverLimit) -> Self {
        Self::OutOfMemory
    }
}

impl<'a> Budget<'a> {
    /// When `may_go_on` returns false, the phase that runs fails with [`SearchError::Interrupted`].
    pub fn new(may_go_on: &'a mut dyn FnMut() -> bool) -> Self {
        Self {
            may_go_on,
            clock: None,
            must_end: None,
            until_question: Meter::new(STEPS_BETWEEN_QUESTIONS),
            allows_partial: false,
            is_overdrawn: false,
            is_late: false,
        }
    }

    /// Gives it nanoseconds since the request began, for the times that FT.PROFILE and FT.HYBRID report. Without a clock they are 0.
    #[must_use]
    pub fn with_clock(self, clock: &'a dyn Fn() -> u64) -> Self {
        Self { clock: Some(clock), ..self }
    }

    /// With `true`, an interrupted search goes on with the hits that it has, and its answer has a warning. This is for the last
    /// attempt at a request that [allows it](crate::Request::allows_partial_answer). Use this one budget for all later phases.
    #[must_use]
    pub fn allowing_partial(self, allows_partial: bool) -> Self {
        Self { allows_partial, ..self }
    }

    /// Once `must_end` returns true, the work on a partial answer is interrupted too.
    #[must_use]
    pub fn with_last_limit(self, must_end: &'a dyn Fn() -> bool) -> Self {
        Self { must_end: Some(must_end), ..self }
    }

    #[inline]
    pub(crate) fn spend(&mut self, steps: usize) -> Result<(), Stop> {
        self.until_question.take(steps).or_else(|OverLimit| self.ask(steps))
    }

    #[cold]
    fn ask(&mut self, steps: usize) -> Result<(), Stop> {
        let questions = (steps / STEPS_BETWEEN_QUESTIONS).max(1);
        let is_excused = || self.is_overdrawn && !self.must_end.is_some_and(|must_end| must_end());
        for _ in 0..questions {
            let may_go_on = (self.may_go_on)();
            self.is_late |= !may_go_on;
            if !may_go_on && !is_excused() {
                return Err(Stop::Interrupted);
            }
        }
        self.until_question = Meter::new(STEPS_BETWEEN_QUESTIONS);
        Ok(())
    }

    /// Whether the time is up, and work goes on only to finish a partial answer.
    pub(crate) fn is_late(&self) -> bool {
        self.is_late
    }

    /// A search can be cut short even if an earlier one of its request was.
    pub(crate) fn begin_search(&mut self) {
        self.is_overdrawn = false;
    }

    /// Forgives the interruption of a search, if a partial answer will do. Returns whether the search was cut short.
    pub(crate) fn forgive(&mut self, search: Result<()>) -> Result<bool> {
        if self.allows_partial && search == Err(SearchError::Interrupted) {
            self.is_overdrawn = true;
            return Ok(true);
        }
        search.map(|()| false)
    }

    /// Runs work that cannot end half-way. It is not interrupted if a partial answer will do.
    pub(crate) fn shielded<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let was_overdrawn = self.is_overdrawn;
        self.is_overdrawn |= self.allows_partial;
        let result = work(self);
        self.is_overdrawn = was_overdrawn;
        result
    }

    pub(crate) fn elapsed_ms(&self) -> f64 {
        self.clock.map_or(0.0, |clock| clock() as f64 / 1e6)
    }
}
