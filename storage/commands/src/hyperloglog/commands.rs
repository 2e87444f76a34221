//! PFADD, PFCOUNT, PFMERGE.

use super::estimate::estimate;
use super::sketch::{HEADER, OwnedSketch, Sketch, SketchEncoding, add_dense, set_cache, set_dense_header};
use super::{dense, place, sparse};
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::command::Origin;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::entry;
use simurgh_values::entry::Expiry;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::string::StringValue;

const CHANGED: &str = "pfadd";

/// `hll-sparse-max-bytes`.
pub(super) fn longest(cx: &Context<'_>) -> usize {
    usize::try_from(cx.settings.packing.hyperloglog_sparse_bytes).unwrap_or(usize::MAX)
}

/// Replaces the key's sketch and emits the event.
fn store(cx: &mut Context<'_>, key: &Key<'_>, bytes: &[u8]) {
    cx.store_as(key, StringValue::Bytes(bytes), entry::Encoding::Raw, Expiry::Keep);
    cx.notify(Class::STRING, CHANGED, key);
}

/// `PFADD key [element ...]`: 1 if the estimate may have changed or the key was created, else 0. Where one element finds the
/// sketch corrupt, none is added.
pub fn pfadd(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, longest) = (cx.first_key(args), longest(cx));
    let (mut draft, exists) = match cx.write(&key) {
        Some(mut entry) => {
            let sketch = Sketch::of(entry.view().string()?)?;
            if sketch.encoding() == SketchEncoding::Dense {
                let raised = entry.edit_value(0, |bytes| add_dense(bytes, args.from(2)));
                if raised {
                    cx.changed(&key);
                    cx.notify(Class::STRING, CHANGED, &key);
                }
                cx.reply.integer(i64::from(raised));
                return Ok(());
            }
            (OwnedSketch::copy(sketch, longest), true)
        }
        None => (OwnedSketch::empty(longest), false),
    };
    let mut raised = false;
    for element in args.from(2) {
        let (index, value) = place(element);
        raised |= draft.raise(index, value)?;
    }
    let changed = raised || !exists;
    if changed {
        store(cx, &key, &draft.finish(true));
    }
    cx.reply.integer(i64::from(changed));
    Ok(())
}

/// `PFCOUNT key [key ...]`: the estimate, of several keys that of their union. Of one key it is kept in the key.
pub fn pfcount(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() > 2 {
        let (all, _) = union(cx, args)?;
        reply_count(cx, estimate(&dense::histogram(&all[HEADER..])));
        return Ok(());
    }
    let key = cx.first_key(args);
    let Some(entry) = cx.read(&key) else {
        cx.reply.integer(0);
        return Ok(());
    };
    let sketch = Sketch::of(entry.string()?)?;
    if let Some(count) = sketch.cached() {
        reply_count(cx, count);
        return Ok(());
    }
    let count = sketch.count()?;
    // On a replica the cached count would be a write that the primary has not made. A migration's source has made it.
    if !cx.effects.keeps_expired || cx.origin == Origin::Import {
        let mut entry = cx.database_of(&key).occupied(&key).expect("it was read just now");
        entry.edit_value(0, |bytes| set_cache(bytes, count));
        cx.changed(&key);
    }
    reply_count(cx, count);
    Ok(())
}

/// A client can write any cached count, so the cast may wrap.
fn reply_count(cx: &mut Context<'_>, count: u64) {
    cx.reply.integer(count as i64);
}

/// The highest registers of all named keys, densely packed behind room for a header, and whether any of the keys is dense.
fn union(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(Vec<u8>, bool), CommandError> {
    let (mut all, mut has_dense) = (Vec::new(), false);
    for bytes in args.from(1) {
        let Some(entry) = cx.read(&cx.key(bytes)) else { continue };
        let sketch = Sketch::of(entry.string()?)?;
        match sketch.encoding() {
            SketchEncoding::Dense if all.is_empty() => all.extend_from_slice(sketch.bytes()),
            SketchEncoding::Dense => dense::merge(&mut all[HEADER..], sketch.body()),
            SketchEncoding::Sparse => {
                all.resize(HEADER + dense::BYTES, 0);
                sparse::merge_into_dense(sketch.body(), &mut all[HEADER..])?;
            }
        }
        has_dense |= sketch.encoding() == SketchEncoding::Dense;
    }
    all.resize(HEADER + dense::BYTES, 0);
    Ok((all, has_dense))
}

/// `PFMERGE destkey [sourcekey ...]`: the union of all of them, `destkey` included.
pub fn pfmerge(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (target, longest) = (cx.first_key(args), longest(cx));
    let (mut all, has_dense) = union(cx, args)?;
    let old = match cx.peek(&target) {
        Some(entry) => Sketch::of(entry.string()?)?,
        None => Sketch::EMPTY,
    };
    if has_dense {
        set_dense_header(&mut all, old);
    } else {
        let mut draft = OwnedSketch::copy(old, longest);
        for (index, value) in dense::registers(&all[HEADER..]).iter().enumerate().filter(|(_, value)| **value > 0) {
            draft.raise(index, *value)?;
        }
        all = draft.finish(true);
    }
    store(cx, &target, &all);
    cx.reply.ok();
    Ok(())
}
