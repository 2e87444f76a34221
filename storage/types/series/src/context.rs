//! What the handlers of time series need of the keyspace, beyond what every family gets.

use crate::links::Links;
use crate::redis_rules::{Change, RedisRelease};
use crate::series::Series;
use crate::settings::Defaults;
use simurgh_extension::{Author, FamilyContext};
use simurgh_protocol::{CommandError, Reply};

/// A [`FamilyContext`] that also reaches a series' *partners*: the keys that its rules link it with.
pub trait SeriesContext: FamilyContext {
    /// What the directives `ts-*` give a new series.
    fn defaults(&self) -> Defaults;

    /// The Redis that has run the command first, if any has.
    fn first_run_by(&self) -> Option<RedisRelease> {
        match self.author() {
            Author::Simurgh => None,
            Author::RedisStack => Some(RedisRelease::Stack),
            Author::EarlyRedis8 | Author::Redis8 | Author::SomeRedis | Author::Valkey => Some(RedisRelease::Unknown),
        }
    }

    /// Lets the handler use keys that its command does not name.
    ///
    /// Call it before the first change, and return its error: the command may then run again with more shards.
    fn reach(&mut self, partners: &[Box<[u8]>]) -> Result<(), CommandError>;

    /// Whether a rule may link these keys. In a cluster they must share a slot, so that they move together.
    fn may_link(&self, one: &[u8], other: &[u8]) -> bool;

    /// Calls `read` if the key has a series. That counts as no use of the key.
    fn peek_untyped(&mut self, key: &[u8], read: &mut dyn FnMut(&Series));

    /// Whether the key exists, with any type.
    fn exists(&mut self, key: &[u8]) -> bool;

    /// Whether a series may be in the pages of a storage engine.
    fn has_pages(&self) -> bool;

    /// Before a write: lets a series that has grown go over to pages, and brings those into memory that `look` uses in a plan.
    fn load_pages(&mut self, key: &[u8], look: &dyn Fn(&Series)) -> Result<(), CommandError>;

    /// Notes that an edit has changed the labels of the key's series.
    fn relabeled(&mut self, key: &[u8]);
}

const NO_KEY: CommandError = CommandError::Text("ERR TSDB: the key does not exist");

/// Redis gives most of these commands' WRONGTYPE a second code.
pub(crate) fn with_code(error: CommandError) -> CommandError {
    if matches!(error, CommandError::WrongType) { CommandError::Owned(format!("ERR {error}")) } else { error }
}

impl dyn SeriesContext + '_ {
    pub(crate) fn family(&mut self) -> &mut dyn FamilyContext {
        self
    }

    /// The error of a change that Redis has made first, if its result for a destination is in doubt.
    pub(crate) fn doubt(&mut self, key: &[u8], change: Change) -> Result<Option<CommandError>, CommandError> {
        if self.peek(key, |series| change.doubt(series, None)).flatten().is_none() {
            return Ok(None);
        }
        let links = Links::of(self, key)?;
        Ok(self.peek(key, |series| change.doubt(series, Some(&links))).flatten())
    }

    /// Refuses a request whose result is in doubt. For a record it returns the error, to be reported after the change: an operator
    /// who accepts that loss must keep the rest of the write.
    pub(crate) fn defer(&self, doubt: Option<CommandError>) -> Result<Option<CommandError>, CommandError> {
        match doubt {
            Some(error) if self.client_limits().is_some() => Err(error),
            doubt => Ok(doubt),
        }
    }

    /// `None` if the key has no series.
    pub(crate) fn peek<R>(&mut self, key: &[u8], mut read: impl FnMut(&Series) -> R) -> Option<R> {
        let mut result = None;
        self.peek_untyped(key, &mut |series| result = Some(read(series)));
        result
    }

    /// Reads a series that must exist.
    pub(crate) fn read<R>(
        &mut self,
        key: &[u8],
        read: impl FnOnce(&Series, &mut Reply) -> Result<R, CommandError>,
    ) -> Result<R, CommandError> {
        self.family()
            .look(key, |series: Option<&Series>, reply| {
                let series = series.ok_or(NO_KEY)?;
                series.samples.checked(|| read(series, reply))
            })
            .map_err(with_code)
    }

    /// Edits a series that must exist.
    pub(crate) fn change<R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut Series) -> Result<R, CommandError>,
    ) -> Result<R, CommandError> {
        self.family().edit(key, |series, _| change(series.ok_or(NO_KEY)?)).map_err(with_code)
    }
}
