//! A long text is coded as a few *lanes*: parts of about equal length, each with codes of its own. Its coded form begins with three
//! bytes for each lane but the first. Two have the place of its codes, and one has how far its text begins behind an equal share.

use std::array::from_fn;
use std::ops::Range;

pub(crate) const LANES: usize = 4;
/// A shorter text would grow by more than it gains. A longer one might have a place that two bytes cannot hold.
pub(crate) const LENGTHS: Range<usize> = 1024..1 << 16;
/// The bytes before the first lane.
pub(crate) const HEAD_BYTES: usize = 3 * (LANES - 1);

/// Where a lane begins.
#[derive(Clone, Copy)]
pub(crate) struct Start {
    pub code: usize,
    pub text: usize,
}

/// Where the lane with this number would begin if all were equal.
#[inline]
pub(crate) fn share(length: usize, number: usize) -> usize {
    length * number / LANES
}

impl Start {
    /// Notes a lane but the first in the head. Fails if it is too far.
    pub fn write(self, coded: &mut [u8], length: usize, number: usize) -> Option<()> {
        let [low, high] = u16::try_from(self.code).ok()?.to_le_bytes();
        let overrun = u8::try_from(self.text - share(length, number)).ok()?;
        *coded.as_chunks_mut().0.get_mut(number - 1)? = [low, high, overrun];
        Some(())
    }

    /// Those of all lanes of a text of this length.
    #[inline]
    pub fn read_all(coded: &[u8], length: usize) -> Option<[Self; LANES]> {
        let (head, _) = coded.first_chunk::<HEAD_BYTES>()?.as_chunks();
        Some(from_fn(|number| match number.checked_sub(1).map(|at| head[at]) {
            None => Self { code: HEAD_BYTES, text: 0 },
            Some([low, high, overrun]) => Self {
                code: u16::from_le_bytes([low, high]).into(),
                text: share(length, number) + usize::from(overrun),
            },
        }))
    }
}
