//! Bounding boxes.

/// A box around a shape.
///
/// A flat shape has `x`, `y` and 0. A spherical shape is boxed in the space around the unit sphere, so the poles and the
/// 180th meridian need no special case. A box may be larger than its shape, so only [`Bounds::intersects`] proves anything.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Bounds {
    /// The least coordinate on each axis.
    pub min: [f64; 3],
    /// The greatest coordinate on each axis.
    pub max: [f64; 3],
}

impl Bounds {
    /// The box around nothing.
    pub const EMPTY: Self = Self { min: [f64::INFINITY; 3], max: [f64::NEG_INFINITY; 3] };

    pub(crate) fn at(position: [f64; 3]) -> Self {
        Self { min: position, max: position }
    }

    pub(crate) fn widened(self, margin: f64) -> Self {
        Self { min: self.min.map(|least| least - margin), max: self.max.map(|greatest| greatest + margin) }
    }

    /// The box around both.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        let min = std::array::from_fn(|axis| self.min[axis].min(other.min[axis]));
        let max = std::array::from_fn(|axis| self.max[axis].max(other.max[axis]));
        Self { min, max }
    }

    /// Whether they share a point. If not, their shapes are DISJOINT, and in no other relation.
    #[must_use]
    #[inline]
    pub fn intersects(&self, other: &Self) -> bool {
        (0..3).all(|axis| self.min[axis] <= other.max[axis] && other.min[axis] <= self.max[axis])
    }
}
