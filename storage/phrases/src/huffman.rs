//! Huffman codes of a limited length.

/// A symbol's code. A symbol without one has the length 0.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Code {
    pub bits: u16,
    pub length: u8,
}

impl Code {
    /// The places of a decoder's table whose lowest bits are this code.
    pub fn places(self, table_bits: u32) -> impl Iterator<Item = usize> {
        let end = if self.length == 0 { 0 } else { 1 << table_bits };
        (usize::from(self.bits)..end).step_by(1 << self.length)
    }
}

/// Gives a code of at most `length_max` bits to each symbol whose count is not 0.
pub(crate) fn codes(counts: &[u32], length_max: u32) -> Vec<Code> {
    let mut symbols: Vec<usize> = (0..counts.len()).filter(|symbol| counts[*symbol] > 0).collect();
    assert!(symbols.len() <= 1 << length_max, "each symbol can have a code");
    symbols.sort_by_key(|symbol| counts[*symbol]);
    // Rare symbols count as commoner ones until the tree is low enough. With equal weights it is.
    let total: u64 = counts.iter().copied().map(u64::from).sum();
    let mut floor = (total >> (length_max + 1)).max(1);
    let lengths = loop {
        let lengths = depths(symbols.iter().map(|symbol| u64::from(counts[*symbol]).max(floor)).collect());
        if lengths.iter().all(|length| u32::from(*length) <= length_max) {
            break lengths;
        }
        floor += floor.div_ceil(2);
    };
    let mut by_length: Vec<(u8, usize)> = lengths.into_iter().zip(symbols).collect();
    by_length.sort_unstable();
    let mut codes = vec![Code::default(); counts.len()];
    // The next free code, in the highest bits.
    let mut next = 0_u16;
    for (length, symbol) in by_length {
        codes[symbol] = Code { bits: next.reverse_bits(), length };
        next = next.wrapping_add(1 << (16 - length));
    }
    codes
}

/// The depth of each leaf in the best tree for these weights, which rise. A single leaf has the depth 1.
fn depths(mut weights: Vec<u64>) -> Vec<u8> {
    let leaves = weights.len();
    if leaves < 2 {
        return vec![1; leaves];
    }
    // Inner nodes are made in rising order too, so the lightest node is the first of the leaves or the first of those.
    let mut parents = vec![0; 2 * leaves - 1];
    let mut next_leaf = 0;
    let mut next_inner = leaves;
    for parent in leaves..parents.len() {
        let mut sum = 0;
        for _ in 0..2 {
            let is_leaf = next_leaf < leaves && (next_inner == parent || weights[next_leaf] <= weights[next_inner]);
            let lightest = if is_leaf { &mut next_leaf } else { &mut next_inner };
            parents[*lightest] = parent;
            sum += weights[*lightest];
            *lightest += 1;
        }
        weights.push(sum);
    }
    let mut depths = vec![0; parents.len()];
    for node in (0..parents.len() - 1).rev() {
        depths[node] = depths[parents[node]] + 1;
    }
    depths.truncate(leaves);
    depths
}
