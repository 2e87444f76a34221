//! Rounds under loads that need many shards, one hot key or the scripts' gate.

use super::fixture::with_each_thread_count;
use super::load::Batch;
use super::round::Round;
use simurgh_tests::kit::{ask_ok, connect};
use simurgh_tests::random::{SEED, TestRandom};

/// A word of a request that stands for a random key.
const KEY: &str = "<key>";

fn run_rounds(clients: usize, pipeline: usize, request: &[&str]) {
    let mut random = TestRandom::new(SEED);
    let mut draw = || -> Vec<String> {
        let fill_in = |word: &&str| if *word == KEY { format!("k:{}", random.below(10_000)) } else { (*word).into() };
        request.iter().map(fill_in).collect()
    };
    let batches: Vec<_> = (0..200).map(|_| Batch::of((0..pipeline).map(|_| draw()))).collect();
    let sample = draw();
    with_each_thread_count(|threads| {
        let round = Round::new(threads);
        // The load does not look at its replies, and a refused request would saturate nothing.
        ask_ok(&mut connect(&round.server), &sample);
        round.run(clients, &batches);
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_mget_of_100_keys() {
    run_rounds(50, 1, &[vec!["MGET"], vec![KEY; 100]].concat());
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_mset_from_500_clients() {
    run_rounds(500, 1, &[vec!["MSET"], [KEY, "v"].repeat(20)].concat());
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_dbsize() {
    run_rounds(50, 1, &["DBSIZE"]);
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_a_script_that_declares_no_key() {
    run_rounds(50, 1, &["EVAL", "redis.call('INCR', 'a') redis.call('INCR', 'b')", "0"]);
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_pipelined_scripts_that_write_their_key() {
    let script = "redis.call('HSET', KEYS[1], 'f', 'v') redis.call('EXPIRE', KEYS[1], 100)";
    run_rounds(50, 16, &["EVAL", script, "1", KEY]);
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_a_script_on_eight_fixed_keys() {
    let script = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end";
    run_rounds(50, 1, &["EVAL", script, "8", "a", "b", "c", "d", "e", "f", "g", "h"]);
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_one_hot_key() {
    run_rounds(50, 16, &["INCR", "hot"]);
}
