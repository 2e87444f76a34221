//! The allocator's size classes, by which memory is counted.

/// The bytes that the allocator really spends on a request of `size`: four classes to each doubling.
#[inline]
#[must_use]
pub fn size_class(size: usize) -> usize {
    match size {
        0 => 8,
        1..=64 => size.next_multiple_of(8),
        65..=128 => size.next_multiple_of(16),
        _ => size.next_multiple_of(size.next_power_of_two() / 8),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_classes_are_the_allocators() {
        for (size, class) in [
            (1, 8),
            (9, 16),
            (17, 24),
            (49, 56),
            (65, 80),
            (128, 128),
            (129, 160),
            (161, 192),
            (257, 320),
            (4097, 5120),
        ] {
            assert_eq!(size_class(size), class, "{size}");
        }
    }
}
