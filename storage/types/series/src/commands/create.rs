//! TS.CREATE and TS.ALTER.

use super::options::{Options, store_new};
use crate::context::SeriesContext;
use crate::redis_rules::{revived, revives_by_retention};
use crate::series::Series;
use crate::settings::Settings;
use simurgh_protocol::{Args, CommandError};

/// `TS.CREATE key [RETENTION ms] [ENCODING e] [CHUNK_SIZE bytes] [DUPLICATE_POLICY p] [IGNORE ms value] [LABELS name value ...]`.
pub fn create(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, series) = (args.at(1), Options { args: *args, first: 2 }.new_series(cx)?);
    if cx.exists(key) {
        return Err(CommandError::Text("ERR TSDB: key already exists"));
    }
    store_new(cx, &[b"TS.CREATE", key], series);
    cx.notify("ts.create", key);
    cx.reply().ok();
    Ok(())
}

/// `TS.ALTER key`, with the options of TS.CREATE. The encoding stays, as in Redis.
pub fn alter(cx: &mut dyn SeriesContext, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, options) = (args.at(1), Options { args: *args, first: 2 });
    let labels = options.labels(cx)?;
    // A wrong option is reported before a missing key.
    options.settings(Settings::default())?;
    cx.load_pages(key, &|series| series.samples.touch_floor())?;
    let revives = |series: &Series| {
        options.settings(series.settings).is_ok_and(|settings| revives_by_retention(series, settings.retention))
    };
    let is_in_doubt = cx.first_run_by().is_some() && cx.peek(key, revives) == Some(true);
    let doubt = cx.defer(is_in_doubt.then(|| revived(key)))?;
    cx.change(key, |series| {
        series.alter(Settings { encoding: series.settings.encoding, ..options.settings(series.settings)? });
        labels.iter().for_each(|labels| series.labels = labels.clone());
        Ok(())
    })?;
    if labels.is_some() {
        cx.relabeled(key);
    }
    cx.changed(key);
    cx.notify("ts.alter", key);
    doubt.map_or(Ok(()), Err)?;
    cx.reply().ok();
    Ok(())
}
