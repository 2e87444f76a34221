//! The tests of the real binary, with one folder for each subject.
//!
//! A test that needs more than Rust and a C compiler is ignored, and its reason says what it needs. `tests/run` runs those.
#![allow(clippy::disallowed_methods, reason = "these tests use real clocks, threads and files")]
#![allow(clippy::wildcard_enum_match_arm, reason = "a test treats every reply that it did not expect alike")]

/// Makes two tests of a function that takes the name of a server: one of ours, and one that shows that oracles do the same.
macro_rules! test_ours_and {
    ($oracles:expr, $function:ident $(, $needs:meta)?) => {
        mod $function {
            #[test]
            $(#[$needs])?
            fn ours() {
                super::$function("ours");
            }

            #[test]
            #[ignore = "needs the oracles"]
            fn oracles() {
                $oracles.into_iter().for_each(super::$function);
            }
        }
    };
}

mod access;
mod cli;
mod cluster;
mod compatibility;
mod concurrency;
mod engines;
mod group;
mod meetings;
mod persistence;
mod plugins;
mod pools;
mod progress;
mod replication;
mod service;
mod starting;
mod upgrade;
