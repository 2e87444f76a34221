//! The commands of time series, and what other commands must do for them. Their handlers are in `storage/types/series`.

mod partners;
mod selection;
mod tail;

pub use partners::may_have_partners;
pub use selection::{NOT_READABLE, Selection};
pub use simurgh_series::{LabelQuery, Part, Settings, TOO_MANY_VALUES};
pub use tail::read;

use crate::context::Context;
use crate::family::Adapter;
use simurgh_formats::rdb::dump::module_type_of;
use simurgh_protocol::config::{CompactionRule, ConfigKey, ConfigValues};
use simurgh_protocol::number::{parse_f64, parse_i64};
use simurgh_protocol::{Args, CommandError, data_types};
use simurgh_series::{Defaults, DuplicatePolicy, Encoding, Series};
use simurgh_values::collection::CollectionKind;
use simurgh_values::entry::{Entry, EntryRef};

macro_rules! series_handlers {
    ($($name:ident),+) => {
        $(
            #[doc = concat!("Runs the family's `", stringify!($name), "`.")]
            pub fn $name(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
                simurgh_series::commands::$name(&mut Adapter::new(cx, args), args)
            }
        )+
    };
}

series_handlers!(add, alter, create, createrule, decrby, del, deleterule, get, incrby, info, madd, range, revrange);

/// TS.NRANGE. Its first argument is no key.
pub fn nrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    simurgh_series::commands::nrange(&mut Adapter::without_key(cx), args)
}

/// TS.NREVRANGE.
pub fn nrevrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    simurgh_series::commands::nrevrange(&mut Adapter::without_key(cx), args)
}

/// What the directives `ts-*` give a new series.
#[must_use]
pub fn defaults(values: &ConfigValues) -> Defaults {
    const CHECKED: &str = "the row's rule has checked it";
    let settings = Settings {
        retention: values.number(ConfigKey::TsRetentionPolicy),
        chunk_bytes: parse_i64(&values.text(ConfigKey::TsChunkSizeBytes)).expect(CHECKED) as usize,
        encoding: Encoding::named(values.choice(ConfigKey::TsEncoding).as_bytes()).expect(CHECKED),
        policy: DuplicatePolicy::named(values.choice(ConfigKey::TsDuplicatePolicy).as_bytes()).expect(CHECKED),
        ignored_time: values.number(ConfigKey::TsIgnoreMaxTimeDiff),
        ignored_value: parse_f64(&values.text(ConfigKey::TsIgnoreMaxValDiff)).expect(CHECKED),
    };
    let rules = CompactionRule::parse_all(&values.text(ConfigKey::TsCompactionPolicy)).expect(CHECKED);
    Defaults { settings, rules: rules.into() }
}

/// `None` unless the entry is a series.
pub fn with_series<R>(entry: EntryRef<'_>, read: impl FnOnce(&Series) -> R) -> Option<R> {
    Series::of(&*entry.collection()?).map(read)
}

/// Tells a series the key that RENAME, COPY or RESTORE gives it.
pub(crate) fn name_after_key(entry: &mut Entry) {
    change_series(entry, Series::set_name);
}

/// Changes an entry that is not in a database yet, if it is a series. `change` also gets its key.
pub(crate) fn change_series(entry: &mut Entry, change: impl Fn(&mut Series, &[u8])) {
    if with_series(entry.view(), |_| ()).is_some()
        && let Some(mut collection) = entry.take_collection()
    {
        Series::of_mut(&mut collection).into_iter().for_each(|series| change(series, entry.view().key()));
        entry.put_collection(collection);
    }
}

/// What DUMP shows in place of a series with rules: as in Redis, a copy without them. The caller frees it.
pub(crate) fn copy_without_links(entry: EntryRef<'_>) -> Option<Entry> {
    with_series(entry, Series::has_links)?.then(|| Entry::copy_of(entry, entry.key(), 0))
}

/// Whether RESTORE drops the rules and the source that a payload names. Before version 5 of the stored form, DUMP left them in.
pub fn restore_drops_links(payload: &[u8]) -> bool {
    module_type_of(payload).is_some_and(|found| found.is_of(data_types::SERIES.name, 0..=4))
}
