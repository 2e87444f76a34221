//! The comparison of keys, which every lookup makes.

/// `one == other`, without a call for the common lengths of keys: two overlapping pieces cover 8 to 32 bytes.
#[inline(always)]
pub(crate) fn same_bytes(one: &[u8], other: &[u8]) -> bool {
    #[inline(always)]
    fn same_ends<const N: usize>(one: &[u8], other: &[u8]) -> bool {
        one.first_chunk::<N>() == other.first_chunk() && one.last_chunk::<N>() == other.last_chunk()
    }
    one.len() == other.len()
        && match one.len() {
            8..=16 => same_ends::<8>(one, other),
            17..=32 => same_ends::<16>(one, other),
            _ => one == other,
        }
}

#[test]
fn keys_that_differ_in_any_byte_are_told_apart() {
    for length in 1..40 {
        let key = vec![7; length];
        assert!(same_bytes(&key, &key.clone()) && !same_bytes(&key, &key[1..]));
        assert!((0..length).all(|at| !same_bytes(&key, &[&key[..at], &[8], &key[at + 1..]].concat())));
    }
}
