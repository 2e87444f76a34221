//! TS.READ, the one command of time series that may wait.

use crate::context::Context;
use crate::family::Adapter;
use simurgh_keyspace::blocking::{Awaits, BlockRequest, Null};
use simurgh_protocol::command::Origin;
use simurgh_protocol::{Args, CommandError};
use simurgh_series::commands::TailRead;

const CANNOT_WAIT: CommandError = CommandError::Text(
    "TSDB: blocking TS.READ (with BLOCK) is not allowed inside MULTI, EVAL, or a deny-blocking context",
);

/// `TS.READ key time [BLOCK milliseconds least] [MAX_COUNT most]`.
pub fn read(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let Some(wait) = TailRead::parse(args)?.run(&mut Adapter::new(cx, args))? else { return Ok(()) };
    if matches!(cx.origin, Origin::Transaction | Origin::Script) {
        return Err(CANNOT_WAIT);
    }
    let request = BlockRequest {
        keys: vec![args.at(1).into()],
        awaits: Awaits::Samples,
        deadline_ms: cx.now_ms.checked_add_unsigned(wait.timeout_ms).filter(|_| wait.timeout_ms > 0),
        retry_in_ms: None,
        words: Some(wait.words),
    };
    cx.block(request, Null::Array);
    Ok(())
}
