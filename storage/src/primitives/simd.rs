//! Runs a loop with the processor's vector instructions. Baseline x86-64 has neither byte shuffles nor a population count.
#![allow(unsafe_code)]

/// Calls `work`, compiled for AVX2 where the processor has it. The closure and its loop must be `#[inline(always)]`.
#[inline]
pub(crate) fn vectorised<R>(work: impl FnOnce() -> R) -> R {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") && is_x86_feature_detected!("popcnt") {
        #[target_feature(enable = "avx2,popcnt")]
        fn with_avx2<R>(work: impl FnOnce() -> R) -> R {
            work()
        }
        // SAFETY: the function needs the two features that were just detected.
        return unsafe { with_avx2(work) };
    }
    work()
}
