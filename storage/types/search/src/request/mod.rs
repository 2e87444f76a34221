//! The commands that read, parsed against a catalog.

mod aggregate;
mod columns;
mod highlight;
mod hybrid;
mod options;
mod portion;
mod search;
mod spelling;

pub(crate) use aggregate::{Aggregate, CursorOptions, Flow};
pub(crate) use columns::{Columns, RowSource};
pub(crate) use hybrid::{Fusion, Hybrid};
pub use portion::Portion;
pub(crate) use portion::{Extent, Page};
pub(crate) use search::Search;
pub(crate) use spelling::Spelling;

use crate::arguments::{Arguments, check_arity, is, keyword};
use crate::catalog::{Catalog, Entry, Synonyms, Terms};
use crate::error::{Result, SearchError, refusal, refuse, shown};
use crate::matching::Selection;
use crate::schema::{Definition, FieldKind};
use crate::settings::{OnTimeout, Settings};
use options::Options;
use simurgh_aggregation::Format;
use std::sync::Arc;

const MANY: usize = usize::MAX;

/// A parsed command. A clone takes no time.
#[derive(Clone, Debug)]
pub struct Request {
    pub(crate) plan: Arc<Plan>,
    definition: Option<Arc<Definition>>,
    timeout_ms: u64,
    allows_partial: bool,
    allows_some_shards: bool,
    pub(crate) is_profiled: bool,
    pub(crate) bytes_max: usize,
    pub(crate) seed: u64,
    pub(crate) format: Format,
    pub(crate) cursor: Option<CursorOptions>,
    pub(crate) portion: Option<Portion>,
}

#[derive(Debug)]
pub(crate) enum Plan {
    Search(Search),
    Aggregate(Aggregate),
    Hybrid(Box<Hybrid>),
    Spelling(Spelling),
    /// The position of the field.
    TagValues(usize),
    Info,
    /// FT.GET, or with `true` FT.MGET.
    Get(Vec<Vec<u8>>, Columns, bool),
    /// The rest need no index.
    Explanation {
        text: String,
        is_split: bool,
    },
    Names(Vec<Vec<u8>>),
    Terms(Terms),
    Synonyms(Synonyms),
}

/// What the parsers of queries share.
#[derive(Clone, Copy)]
struct Setting<'a> {
    entry: &'a Entry,
    settings: &'a Settings,
    /// For FT.PROFILE: whether it has LIMITED.
    profile: Option<bool>,
}

impl Request {
    /// Reads FT.SEARCH, AGGREGATE, HYBRID, PROFILE, EXPLAIN, EXPLAINCLI, SPELLCHECK, TAGVALS, INFO, GET, MGET, _LIST, ALIASLIST,
    /// SYNDUMP or DICTDUMP. `words[0]` is the command's name.
    pub fn parse(words: &[impl AsRef<[u8]>], catalog: &Catalog, settings: &Settings) -> Result<Self, SearchError> {
        Self::parse_words(&words.iter().map(AsRef::as_ref).collect::<Vec<_>>(), catalog, settings)
    }

    fn parse_words(words: &[&[u8]], catalog: &Catalog, settings: &Settings) -> Result<Self> {
        let command = keyword(words.first().copied().unwrap_or_default());
        let mut options = Options::new(settings);
        let (plan, entry) = match command.as_str() {
            "FT._LIST" => {
                check_arity(words, 1, 1)?;
                (Plan::Names(catalog.definitions().map(|definition| definition.name().to_vec()).collect()), None)
            }
            "FT.DICTDUMP" => {
                check_arity(words, 2, 2)?;
                (Plan::Terms(catalog.dictionary(words[1]).cloned().unwrap_or_default()), None)
            }
            _ => {
                let entry = find_index(&command, words, catalog)?;
                (plan(&command, words, catalog, Setting { entry, settings, profile: None }, &mut options)?, Some(entry))
            }
        };
        Ok(Self {
            plan: Arc::new(plan),
            definition: entry.map(|entry| entry.definition.clone()),
            timeout_ms: options.timeout_ms,
            allows_partial: settings.on_timeout == OnTimeout::Return,
            allows_some_shards: options.allows_some_shards,
            is_profiled: command == "FT.PROFILE",
            bytes_max: settings.query_bytes_max,
            seed: 0,
            format: options.format,
            cursor: options.cursor,
            portion: None,
        })
    }

    /// The index that it names, also by an alias.
    #[must_use]
    pub fn definition(&self) -> Option<&Arc<Definition>> {
        self.definition.as_ref()
    }

    /// If not, the catalog has the answer, and [`Self::finish`] needs no parts.
    #[must_use]
    pub fn reads_index(&self) -> bool {
        !matches!(*self.plan, Plan::Explanation { .. } | Plan::Names(_) | Plan::Terms(_) | Plan::Synonyms(_))
    }

    /// Whether it is FT.INFO, which need not wait for a build, and whose parts want [an activity](crate::Part::set_activity).
    #[must_use]
    pub fn is_info(&self) -> bool {
        matches!(*self.plan, Plan::Info)
    }

    /// Whether its parts have keys, and so can be merged [by key](crate::Merge::ByKey). Those of FT.INFO and FT.SPELLCHECK are
    /// always added up, and those of FT.TAGVALS are united.
    #[must_use]
    pub fn lists_keys(&self) -> bool {
        self.selection().is_some() || matches!(*self.plan, Plan::Get(..))
    }

    /// Whether several nodes must first add up their statistics.
    #[must_use]
    pub fn needs_statistics(&self) -> bool {
        self.selection().is_some_and(Selection::needs_statistics)
    }

    /// TIMEOUT, or the default. `None` is no limit.
    #[must_use]
    pub fn timeout_ms(&self) -> Option<u64> {
        Some(self.timeout_ms).filter(|timeout| *timeout > 0)
    }

    /// Whether `search-on-timeout` was `return`.
    #[must_use]
    pub fn allows_partial_answer(&self) -> bool {
        self.allows_partial
    }

    /// Whether it has SOMESHARDS.
    #[must_use]
    pub fn allows_some_shards(&self) -> bool {
        self.allows_some_shards
    }

    /// How many cursors its answer may open: one with WITHCURSOR, and two for FT.HYBRID.
    #[must_use]
    pub fn cursors(&self) -> usize {
        self.cursor.map_or(0, |_| if matches!(*self.plan, Plan::Hybrid(_)) { 2 } else { 1 })
    }

    /// Sets the seed of RANDOM_SAMPLE.
    #[must_use]
    pub fn with_seed(self, seed: u64) -> Self {
        Self { seed, ..self }
    }

    /// The query that may be scored.
    pub(crate) fn selection(&self) -> Option<&Selection> {
        match &*self.plan {
            Plan::Search(search) => Some(&search.selection),
            Plan::Aggregate(aggregate) => Some(&aggregate.selection),
            Plan::Hybrid(hybrid) => Some(&hybrid.text),
            Plan::Spelling(_)
            | Plan::TagValues(_)
            | Plan::Info
            | Plan::Get(..)
            | Plan::Explanation { .. }
            | Plan::Names(_)
            | Plan::Terms(_)
            | Plan::Synonyms(_) => None,
        }
    }
}

/// Checks the number of words too. Clients tell the texts apart, so each command keeps its own.
fn find_index<'a>(command: &str, words: &[&[u8]], catalog: &'a Catalog) -> Result<&'a Entry> {
    let (least, most, unknown) = match command {
        "FT.SEARCH" | "FT.AGGREGATE" | "FT.HYBRID" | "FT.EXPLAIN" | "FT.EXPLAINCLI" => (3, MANY, None),
        "FT.PROFILE" => (5, MANY, None),
        "FT.SPELLCHECK" | "FT.MGET" => (3, MANY, Some("Unknown Index name")),
        "FT.TAGVALS" | "FT.GET" => (3, 3, Some("Unknown Index name")),
        "FT.INFO" => (2, 3, Some("Unknown index name")),
        "FT.SYNDUMP" | "FT.ALIASLIST" => (2, 2, Some("Unknown index name")),
        _ => refuse!("ERR unknown command '{}'", shown(words.first().copied().unwrap_or_default())),
    };
    check_arity(words, least, most)?;
    let entry =
        catalog.entry(words[1]).filter(|entry| command != "FT.ALIASLIST" || entry.definition.name() == words[1]);
    entry.ok_or_else(|| {
        unknown.map_or_else(|| refusal!("{}: no such index", shown(words[1])), |text| refusal!("{text}"))
    })
}

fn plan<'a>(
    command: &str,
    words: &'a [&'a [u8]],
    catalog: &Catalog,
    setting: Setting<'_>,
    options: &mut Options<'a>,
) -> Result<Plan> {
    let (definition, rest) = (&setting.entry.definition, &words[2..]);
    Ok(match command {
        "FT.SEARCH" => Plan::Search(Search::parse(rest, setting, options)?),
        "FT.AGGREGATE" => Plan::Aggregate(Aggregate::parse(rest, setting, options)?),
        "FT.HYBRID" => Plan::Hybrid(Box::new(Hybrid::parse(rest, setting, options)?)),
        "FT.PROFILE" => profiled(rest, setting, options)?,
        "FT.EXPLAIN" | "FT.EXPLAINCLI" => {
            let text = Search::parse(rest, setting, options)?.selection.query.explain(definition);
            Plan::Explanation { text, is_split: command == "FT.EXPLAINCLI" }
        }
        "FT.SPELLCHECK" => Plan::Spelling(Spelling::parse(rest, catalog, setting, options)?),
        "FT.TAGVALS" => match definition.field(rest[0]) {
            Some((position, field)) if matches!(field.kind, FieldKind::Tag { .. }) => Plan::TagValues(position),
            Some(_) => refuse!("Not a tag field"),
            None => refuse!("No such field"),
        },
        "FT.GET" | "FT.MGET" => {
            Plan::Get(rest.iter().map(|key| key.to_vec()).collect(), Columns::whole(definition), command == "FT.MGET")
        }
        "FT.SYNDUMP" => Plan::Synonyms(setting.entry.synonyms.clone()),
        "FT.ALIASLIST" => Plan::Names(catalog.aliases_of(definition.name()).map(<[u8]>::to_vec).collect()),
        _ => match rest.first() {
            Some(word) if !options.parse_reach(word) => refuse!("Unknown argument `{}`", shown(word)),
            _ => Plan::Info,
        },
    })
}

fn profiled<'a>(words: &'a [&'a [u8]], setting: Setting<'_>, options: &mut Options<'a>) -> Result<Plan> {
    let (kind, mut arguments) = (words[0], Arguments::new(&words[1..]));
    if !["SEARCH", "AGGREGATE", "HYBRID"].iter().any(|known| is(kind, known)) {
        refuse!("No `SEARCH` or `AGGREGATE` provided");
    }
    let setting = Setting { profile: Some(arguments.accept("LIMITED")), ..setting };
    if !arguments.accept("QUERY") || arguments.peek().is_none() {
        refuse!("The QUERY keyword is expected");
    }
    let plan = match keyword(kind).as_str() {
        "SEARCH" => Plan::Search(Search::parse(arguments.rest(), setting, options)?),
        "AGGREGATE" => Plan::Aggregate(Aggregate::parse(arguments.rest(), setting, options)?),
        _ => Plan::Hybrid(Box::new(Hybrid::parse(arguments.rest(), setting, options)?)),
    };
    if options.cursor.is_some() {
        refuse!("FT.PROFILE does not support cursor");
    }
    Ok(plan)
}
