//! A client-side cache hears of every change of a key that it has read.

use super::fixture::{PAUSE, key_apart_from, resume, start_threaded, wait_for_pause};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, connect_resp3, read, send_pipeline, wait_for_info};
use std::time::Duration;

fn assert_invalidated(cache: &mut TestClient, key: &str) {
    assert!(cache.has_reply(Duration::from_secs(20)).expect("the connection is open"), "{key} stays in the cache");
    assert_eq!(read(cache), format!("invalidate {key}"));
}

#[test]
fn a_client_that_begins_to_track_while_the_last_one_leaves_hears_of_changes() {
    let server = start_threaded(&[]);
    let keys: Vec<String> = (0..30_000).map(|number| number.to_string()).collect();
    let read_all: Vec<&str> = ["EXISTS"].into_iter().chain(keys.iter().map(String::as_str)).collect();
    for turn in 0..12 {
        let [mut old, mut new, mut writer] = [(); 3].map(|()| connect_resp3(&server));
        let key = format!("key{turn}");
        ask(&mut old, &["CLIENT", "TRACKING", "ON"]);
        ask(&mut old, &read_all);
        send_pipeline(&mut old, &[&["CLIENT", "TRACKING", "OFF"]]);
        std::thread::sleep(Duration::from_micros(200 * turn));
        send_pipeline(&mut new, &[&["CLIENT", "TRACKING", "ON"], &["EXISTS", &key]]);
        assert_eq!([read(&mut old), read(&mut new), read(&mut new)], ["OK", "OK", "0"]);
        ask(&mut writer, &["SET", &key, "new"]);
        assert_invalidated(&mut new, &key);
    }
}

#[test]
fn a_client_that_begins_to_track_during_a_script_hears_of_its_changes() {
    let server = start_threaded(&[]);
    let other = key_apart_from(&server, "key");
    let [mut script, mut cache] = [(); 2].map(|()| connect_resp3(&server));
    let text = format!("{PAUSE} pause('middle') redis.call('SET', ARGV[1], 1)");
    send_pipeline(&mut script, &[&["EVAL", &text, "1", "key", &other]]);
    wait_for_pause(&server, "middle");
    ask(&mut cache, &["CLIENT", "TRACKING", "ON"]);
    ask(&mut cache, &["GET", &other]);
    let _resumed = resume(&server, "middle");
    assert_invalidated(&mut cache, &other);
}

#[test]
fn a_change_is_broadcast_although_its_pipeline_blocks() {
    let server = start_threaded(&[]);
    let other = key_apart_from(&server, "key");
    let [mut writer, mut cache] = [(); 2].map(|()| connect_resp3(&server));
    ask(&mut writer, &["SET", "key", "1"]);
    ask(&mut cache, &["CLIENT", "TRACKING", "ON", "BCAST"]);
    send_pipeline(&mut writer, &[&["DEL", "key"], &["BLPOP", "key", "0"], &["GET", &other]]);
    assert_invalidated(&mut cache, "key");
}

#[test]
fn a_blocked_client_hears_of_earlier_changes_before_its_reply() {
    let server = start_threaded(&[]);
    let [mut cache, mut writer] = [(); 2].map(|()| connect_resp3(&server));
    let keys: Vec<String> = (0..2000).map(|number| number.to_string()).collect();
    let read_all: Vec<&str> = ["EXISTS"].into_iter().chain(keys.iter().map(String::as_str)).collect();
    ask(&mut cache, "CLIENT TRACKING ON");
    ask(&mut cache, &read_all);
    send_pipeline(&mut cache, &[&["BLPOP", "queue", "0"]]);
    wait_for_info(&mut writer, "blocked_clients", "1");
    let mut writes: Vec<[&str; 3]> = keys.iter().map(|key| ["SET", key, "new"]).collect();
    writes.push(["LPUSH", "queue", "job"]);
    send_pipeline(&mut writer, &writes.iter().map(|write| &write[..]).collect::<Vec<_>>());
    for key in &keys {
        assert_invalidated(&mut cache, key);
    }
    assert_eq!(read(&mut cache), "queue job");
}
