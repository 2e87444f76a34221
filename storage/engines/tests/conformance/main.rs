//! One suite that holds the model and every engine of this build to the contract. `tests/engines/run` adds the
//! features.
//!
//! | variable | meaning | default |
//! | --- | --- | --- |
//! | `ENGINES_SEED` | the seed of all that is drawn | 1 |
//! | `ENGINES_STEPS` | batches in the comparison with a map | 100 |
//! | `ENGINES_KILLS` | rounds of `kill -9` | 5 |
//! | `ENGINES_FLIPS` | flipped bytes | 40 |
//! | `ENGINES_VALUE_MIB` | the large value; at most 513 | 4 |
#![allow(clippy::disallowed_methods, reason = "these tests use real files, threads and processes")]
#![allow(clippy::unwrap_used, reason = "a failed step fails the test")]

mod child;
mod contract;
mod crashes;
mod damage;
mod folders;
mod model_faults;
mod random;
mod space;
mod subject;

/// Declares the tests that need no files.
macro_rules! contract_tests {
    ($subject:expr) => {
        contract_tests!($subject;
            random::agrees_with_a_map,
            contract::views_stay_fixed,
            contract::views_see_whole_batches_from_any_thread,
            contract::scans_keep_to_bounds_and_size,
            contract::odd_keys_and_empty_values_are_stored,
            contract::a_large_value_is_stored,
            contract::a_dead_range_is_removed_in_steps,
            contract::an_emptied_engine_reopens,
            contract::a_view_keeps_the_folder_locked,
        );
    };
    ($subject:expr; $($module:ident::$test:ident,)*) => {$(
        #[test]
        fn $test() {
            crate::$module::$test(&$subject);
        }
    )*};
}

/// Declares all tests for an engine on disk.
macro_rules! engine_tests {
    ($engine:ident, $kind:ident) => {
        engine_tests!($engine, $kind;
            folders::a_folder_of_another_engine_is_refused,
            folders::a_folder_that_another_process_holds_is_refused,
            folders::a_creation_that_was_cut_short_starts_over,
            crashes::a_kill_leaves_whole_batches,
            crashes::a_full_disk_is_named_and_loses_nothing,
            damage::a_flipped_byte_is_an_error_or_harmless,
            damage::a_lost_or_cut_file_is_an_error_or_harmless,
            damage::a_salvage_finds_the_records_around_a_damaged_block,
            space::overwrites_keep_the_files_bounded,
            space::a_compaction_frees_the_space_of_deleted_records,
            space::a_view_keeps_only_its_own_records,
            space::text_is_compressed,
        );
    };
    ($engine:ident, $kind:ident; $($module:ident::$test:ident,)*) => {
        mod $engine {
            const KIND: simurgh_engines::EngineKind = simurgh_engines::EngineKind::$kind;
            contract_tests!(crate::subject::Subject::on_disk(KIND));
            $(
                #[test]
                fn $test() {
                    let name = concat!(stringify!($engine), "::", stringify!($test));
                    crate::$module::$test(&crate::child::Test { kind: KIND, name });
                }
            )*
        }
    };
}

mod model {
    contract_tests!(crate::subject::Subject::model());
}

engine_tests!(fjall, Fjall);
#[cfg(feature = "rocksdb")]
engine_tests!(rocksdb, RocksDb);
#[cfg(feature = "lmdb")]
engine_tests!(lmdb, Lmdb);
