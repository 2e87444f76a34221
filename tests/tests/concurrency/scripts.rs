//! A script keeps every shard that it uses until it ends.

use crate::fixture::{PAUSE, key_apart_from, resume, start_threaded, wait_for_pause};
use simurgh_tests::kit::{ask, connect_resp3, is_silent, read, send_pipeline};

#[test]
fn a_slow_second_script_keeps_the_shard_that_the_first_has_borrowed() {
    let server = start_threaded(&["--busy-reply-threshold", "1000"]);
    let other = key_apart_from(&server, "key");
    // MSET lends the lower of the two shards, and which one that is differs from start to start.
    for (named, reached) in [("key", &*other), (&*other, "key")] {
        let [mut scripts, mut lender, mut writer, mut probe] = [(); 4].map(|()| connect_resp3(&server));
        ask(&mut writer, &["SET", reached, "1"]);
        let (one, two) = (format!("one-{named}"), format!("two-{named}"));
        let first = format!("{PAUSE} redis.call('SET', KEYS[1], 1) pause('{one}') return redis.call('GET', ARGV[1])");
        let second = format!("{PAUSE} pause('{two}') return redis.call('GET', ARGV[1])");
        send_pipeline(&mut scripts, &[&["EVAL", &first, "1", named, reached], &["EVAL", &second, "1", named, reached]]);
        wait_for_pause(&server, &one);
        send_pipeline(&mut lender, &[&["MSET", named, "5", reached, "5"]]);
        is_silent(&mut lender);
        let _resumed = resume(&server, &one);
        wait_for_pause(&server, &two);
        assert!(ask(&mut probe, &["GET", named]).starts_with("BUSY"));
        // WATCH is never refused as busy, so it shows whether the shard is still held.
        let mut watcher = connect_resp3(&server);
        send_pipeline(&mut watcher, &[&["WATCH", reached]]);
        assert!(is_silent(&mut watcher), "WATCH has entered a shard that the script is using");
        let _resumed = resume(&server, &two);
        assert_eq!([read(&mut scripts), read(&mut scripts)], ["1", "1"]);
        assert_eq!(read(&mut watcher), "OK");
        read(&mut lender);
    }
}
