//! Limits on the work and the memory of one query.

use crate::error::{Result, SearchError, refusal};

/// A step is about 20 ns.
const STEPS_BETWEEN_QUESTIONS: usize = 4096;

/// Counts the steps of a query, and asks its caller every 4,096 steps whether to go on.
pub struct Budget<'a> {
    may_go_on: &'a mut dyn FnMut() -> bool,
    clock: Option<&'a dyn Fn() -> u64>,
    steps_left: usize,
    allows_partial: bool,
    /// Once it has cut a search short, the hits found so far are loaded and sent without further questions.
    is_overdrawn: bool,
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
            Stop::OutOfMemory => refusal!("The query needs more memory than it may take"),
        }
    }
}

impl<'a> Budget<'a> {
    /// When `may_go_on` returns false, the phase that runs fails with [`SearchError::Interrupted`].
    pub fn new(may_go_on: &'a mut dyn FnMut() -> bool) -> Self {
        let steps_left = STEPS_BETWEEN_QUESTIONS;
        Self { may_go_on, clock: None, steps_left, allows_partial: false, is_overdrawn: false }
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

    #[inline]
    pub(crate) fn spend(&mut self, steps: usize) -> Result<(), Stop> {
        match self.steps_left.checked_sub(steps) {
            Some(left) => self.steps_left = left,
            None => self.ask(steps)?,
        }
        Ok(())
    }

    #[cold]
    fn ask(&mut self, steps: usize) -> Result<(), Stop> {
        let questions = (steps / STEPS_BETWEEN_QUESTIONS).max(1);
        if !self.is_overdrawn && !(0..questions).all(|_| (self.may_go_on)()) {
            return Err(Stop::Interrupted);
        }
        self.steps_left = STEPS_BETWEEN_QUESTIONS;
        Ok(())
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

/// The bytes that a query may still take.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowance(pub usize);

impl Allowance {
    pub fn take(&mut self, bytes: usize) -> Result<(), Stop> {
        self.0 = self.0.checked_sub(bytes).ok_or(Stop::OutOfMemory)?;
        Ok(())
    }

    pub fn give_back(&mut self, bytes: usize) {
        self.0 = self.0.saturating_add(bytes);
    }
}
