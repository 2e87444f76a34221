//! A *pass* reads a collection beyond memory with its shard held, and keeps none of its pages.
//!
//! The handler keeps only its result, and that must fit into `maxmemory`. A read can fail, so the handler changes nothing and
//! writes no reply until its pass has ended.

use crate::context::Context;
use simurgh_keyspace::cold::{LoadError, Tier};
use simurgh_values::paged::{ElementType, PageReader, PageTree, ReadPage};

/// A result is kept up to this share of `maxmemory` while it may still be refused.
const TRIAL_SHARE: usize = 8;

pub(crate) struct Pass<'a> {
    tier: &'a Tier,
    read: Box<ReadPage<'a, LoadError>>,
    /// The key that a refusal names. `None` if the result may have any size.
    large_key: Option<&'a [u8]>,
}

impl<'a> Pass<'a> {
    /// Returns `None` if all pages of these keys are in memory.
    #[inline]
    pub fn over<'c: 'a, 'k: 'a>(cx: &mut Context<'c>, keys: impl Iterator<Item = &'k [u8]>) -> Option<Self> {
        Self::with_engine(cx.layout.tier.as_deref()?, cx, &mut keys.map(|key| -> &'a [u8] { key }))
    }

    fn with_engine(tier: &'a Tier, cx: &mut Context<'_>, keys: &mut dyn Iterator<Item = &'a [u8]>) -> Option<Self> {
        let mut lacks_pages = false;
        let mut large_key = None;
        for bytes in keys {
            let key = cx.key(bytes);
            cx.database_of(&key).with_pages(&key, |_, tree| {
                lacks_pages |= !tree.is_whole();
                large_key = large_key.or(tree.is_too_large_to_keep().then_some(bytes));
            });
        }
        let large_key = large_key.filter(|_| !cx.takes_any_size());
        lacks_pages.then(|| Self { tier, read: Box::new(|page| Ok(tier.read_page_now(page)?)), large_key })
    }

    pub fn reader<'r>(&'r self, of: ElementType, tree: &'r PageTree) -> PageReader<'r, LoadError> {
        PageReader::new(of, tree, &*self.read)
    }

    fn fits(&self, bytes: usize) -> bool {
        self.large_key.is_none() || self.tier.may_load(bytes as u64)
    }

    /// Refuses a result of so many bytes if it does not fit.
    pub fn check_kept(&self, bytes: usize) -> Result<(), LoadError> {
        if self.fits(bytes) {
            Ok(())
        } else {
            Err(LoadError::too_large(self.large_key.unwrap_or_default(), bytes as u64))
        }
    }

    /// Runs `gather` for a result that only grows. A long result is only measured at first, so that a refusal takes little memory.
    /// If it fits, `gather` runs again, and must begin with an empty result.
    pub fn gather(
        &self,
        gather: &mut dyn FnMut(&mut ResultSize<'_>) -> Result<(), LoadError>,
    ) -> Result<(), LoadError> {
        let mut trial = ResultSize { pass: self, bytes: 0, is_trial: true };
        gather(&mut trial)?;
        if trial.add(0)? { Ok(()) } else { gather(&mut ResultSize { pass: self, bytes: 0, is_trial: false }) }
    }
}

pub(crate) struct ResultSize<'a> {
    pass: &'a Pass<'a>,
    bytes: usize,
    is_trial: bool,
}

impl ResultSize<'_> {
    /// Counts a part of the result. Returns whether to keep it.
    pub fn add(&mut self, bytes: usize) -> Result<bool, LoadError> {
        self.bytes += bytes;
        self.pass.check_kept(self.bytes)?;
        Ok(!self.is_trial || self.pass.fits(self.bytes.saturating_mul(TRIAL_SHARE)))
    }
}
