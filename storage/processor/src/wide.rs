//! Runs plain loops with the wide vector instructions that baseline x86-64 lacks. arm64 always has NEON, so it needs nothing here.
#![allow(unsafe_code)]

/// Runs `work` with AVX2 if the processor has it. Only code that is inlined into `work` gains, so mark it and the closure with
/// `#[inline(always)]`.
#[inline(always)]
pub fn with_best_instructions<R>(work: impl FnOnce() -> R) -> R {
    #[cfg(target_arch = "x86_64")]
    if let Some(avx2) = Avx2::detect() {
        return avx2.run(work);
    }
    work()
}

/// The proof that the processor has AVX2, and BMI, F16C, LZCNT and POPCNT, which came with it or before.
#[cfg(target_arch = "x86_64")]
#[derive(Clone, Copy, Debug)]
pub struct Avx2(());

#[cfg(target_arch = "x86_64")]
mod x86 {
    use super::Avx2;
    use std::arch::x86_64::{__m128i, __m256, __m256i, _mm256_cvtepu16_epi32, _mm256_cvtph_ps, _mm256_slli_epi32};
    use std::mem::transmute;

    /// Eight little-endian floats of 16 bits.
    type NarrowFloats = [[u8; 2]; 8];

    impl Avx2 {
        /// `None` on an older processor.
        #[inline(always)]
        pub fn detect() -> Option<Self> {
            let has_all = is_x86_feature_detected!("avx2")
                && is_x86_feature_detected!("bmi1")
                && is_x86_feature_detected!("bmi2")
                && is_x86_feature_detected!("f16c")
                && is_x86_feature_detected!("lzcnt")
                && is_x86_feature_detected!("popcnt");
            has_all.then_some(Self(()))
        }

        /// Runs `work`, compiled for these instructions as far as it is inlined.
        #[inline(always)]
        pub fn run<R>(self, work: impl FnOnce() -> R) -> R {
            #[target_feature(enable = "avx2,bmi1,bmi2,f16c,lzcnt,popcnt")]
            fn wide<R>(work: impl FnOnce() -> R) -> R {
                work()
            }
            // SAFETY: `detect` has found these features.
            unsafe { wide(work) }
        }

        /// Widens floats in IEEE 754's half precision. It is quick only within [`Avx2::run`].
        #[inline(always)]
        pub fn widen_halves(self, floats: &NarrowFloats) -> [f32; 8] {
            // SAFETY: `detect` has found F16C. Each pair of types has one size, and any bits are valid in all four.
            unsafe { transmute::<__m256, [f32; 8]>(_mm256_cvtph_ps(transmute::<NarrowFloats, __m128i>(*floats))) }
        }

        /// Widens floats in the format bfloat16. It is quick only within [`Avx2::run`].
        #[inline(always)]
        pub fn widen_brains(self, floats: &NarrowFloats) -> [f32; 8] {
            // SAFETY: `detect` has found AVX2. Each pair of types has one size, and any bits are valid in all four.
            unsafe {
                let words = _mm256_cvtepu16_epi32(transmute::<NarrowFloats, __m128i>(*floats));
                transmute::<__m256i, [f32; 8]>(_mm256_slli_epi32::<16>(words))
            }
        }
    }
}
