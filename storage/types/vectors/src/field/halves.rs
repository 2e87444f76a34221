//! Floats of 16 bits: IEEE 754's binary16 (a *half*) and bfloat16 (a *brain float*).

/// The difference between the exponent biases of a float and a half, at the place of a float's exponent.
const BIAS: u32 = (127 - 15) << 23;
const HALF_EXPONENT: u32 = 0x1f << 23;
/// The smallest normal half, 2⁻¹⁴.
const HALF_NORMAL_MIN: f32 = 1.0 / 16_384.0;
/// From here on a float rounds to an infinite half.
const HALF_OVERFLOW: f32 = 65_520.0;

/// Exact. The compiler turns its choices into vector instructions.
#[inline(always)]
pub fn widen_half(half: u16) -> f32 {
    let shifted = u32::from(half & 0x7fff) << 13;
    let normal = shifted.wrapping_add(BIAS);
    let subnormal = (f32::from_bits(normal.wrapping_add(1 << 23)) - HALF_NORMAL_MIN).to_bits();
    let finite = if shifted & HALF_EXPONENT == 0 { subnormal } else { normal };
    let magnitude = if shifted & HALF_EXPONENT == HALF_EXPONENT { normal.wrapping_add(BIAS) } else { finite };
    f32::from_bits(magnitude | u32::from(half & 0x8000) << 16)
}

#[inline(always)]
pub fn widen_brain(brain: u16) -> f32 {
    f32::from_bits(u32::from(brain) << 16)
}

/// The nearest half.
pub fn narrow_to_half(float: f32) -> u16 {
    let (sign, magnitude) = ((float.to_bits() >> 16) as u16 & 0x8000, float.abs());
    if float.is_nan() {
        0x7e00
    } else if magnitude >= HALF_OVERFLOW {
        sign | 0x7c00
    } else if magnitude < HALF_NORMAL_MIN {
        sign | (magnitude / HALF_NORMAL_MIN * 1024.0).round_ties_even() as u16
    } else {
        sign | round_off(magnitude.to_bits() - BIAS, 13)
    }
}

/// The nearest brain float.
pub fn narrow_to_brain(float: f32) -> u16 {
    if float.is_nan() { 0x7fc0 } else { round_off(float.to_bits(), 16) }
}

/// Drops the low bits. A tie goes to the even result.
fn round_off(bits: u32, dropped: u32) -> u16 {
    ((bits + (1 << (dropped - 1)) - 1 + (bits >> dropped & 1)) >> dropped) as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_of_16_bits_comes_back() {
        for bits in 0..=u16::MAX {
            assert!(narrow_to_half(widen_half(bits)) == bits || bits & 0x7fff > 0x7c00);
            assert!(narrow_to_brain(widen_brain(bits)) == bits || bits & 0x7fff > 0x7f80);
        }
        assert_eq!([1, 0x3c00, 0xfbff, 0x7c00].map(widen_half), [1.0 / 16_777_216.0, 1.0, -65_504.0, f32::INFINITY]);
        assert!(widen_half(0x7c01).is_nan());
    }

    #[test]
    fn ties_round_to_even() {
        assert_eq!([2049.0, 2051.0, 65_519.0].map(|x| widen_half(narrow_to_half(x))), [2048.0, 2052.0, 65_504.0]);
        assert_eq!([257.0, 259.0, f32::MAX].map(|x| widen_brain(narrow_to_brain(x))), [256.0, 260.0, f32::INFINITY]);
    }
}
