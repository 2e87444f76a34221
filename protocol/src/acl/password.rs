//! Passwords, which are kept as their SHA-256 only.

use super::rule::RuleFault;
use sha2::{Digest, Sha256};

/// More stack than SHA-256 takes, also without optimisation.
const DIGEST_STACK_BYTES: usize = 4096;

/// A password's SHA-256, as ACL LIST shows it.
#[must_use]
pub fn password_digest(password: &[u8]) -> String {
    PasswordHash::of(password).digits()
}

/// The SHA-256 of a password.
#[derive(Clone, Copy)]
pub struct PasswordHash([u8; 32]);

impl PasswordHash {
    /// Hashes a password.
    #[must_use]
    pub fn of(password: &[u8]) -> Self {
        let hash = Self::digest(password);
        zeroize::zeroize_stack::<DIGEST_STACK_BYTES>();
        hash
    }

    /// Leaves copies of the password in its own stack frame and below.
    #[inline(never)]
    fn digest(password: &[u8]) -> Self {
        Self(Sha256::digest(password).into())
    }

    /// Reads 64 lowercase hexadecimal digits.
    pub(super) fn parse(digits: &[u8]) -> Result<Self, RuleFault> {
        let value = |digit: u8| match digit {
            b'0'..=b'9' => Ok(digit - b'0'),
            b'a'..=b'f' => Ok(digit - b'a' + 10),
            _ => Err(RuleFault::BadHash),
        };
        let digits: &[u8; 64] = digits.try_into().map_err(|_| RuleFault::BadHash)?;
        let mut hash = [0; 32];
        for (byte, [high, low]) in hash.iter_mut().zip(digits.as_chunks().0) {
            *byte = value(*high)? << 4 | value(*low)?;
        }
        Ok(Self(hash))
    }

    pub(super) fn digits(&self) -> String {
        self.0.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

impl PartialEq for PasswordHash {
    /// Takes the same time wherever the first difference is.
    fn eq(&self, other: &Self) -> bool {
        self.0.iter().zip(other.0).fold(0, |difference, (one, other)| std::hint::black_box(difference | one ^ other))
            == 0
    }
}

impl std::fmt::Debug for PasswordHash {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("(redacted)")
    }
}
