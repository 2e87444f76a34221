//! A client's VSIM searches a view of its set, and is a read like any other all the same.

use super::fixture::{PAUSE, resume, start_threaded, wait_for_pause};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, connect_resp3, info_field, info_number, is_silent, read, send, send_pipeline,
    wait_for_info,
};
use std::time::Duration;

const ELEMENTS: usize = 400;

/// The higher an element's number, the farther it is from `e0`.
fn fill(client: &mut TestClient) {
    for number in 0..ELEMENTS {
        let (slope, name) = (number.to_string(), format!("e{number}"));
        ask_ok(
            client,
            &["VADD", "v", "VALUES", "2", "100", &slope, &name, "NOQUANT", "EF", "4", "SETATTR", r#"{"n":1}"#],
        );
    }
}

/// A filter that all elements pass. Its work grows with `terms`.
fn filter(terms: usize) -> String {
    vec![".n"; terms].join("+")
}

/// A search for two elements. With 20 terms it is worth a view, and with 2,000 a worker.
fn search<'a>(element: &'a str, filter: &'a str) -> [&'a str; 8] {
    ["VSIM", "v", "ELE", element, "COUNT", "2", "FILTER", filter]
}

#[test]
fn a_set_is_changed_and_deleted_during_a_long_search_which_sees_neither() {
    let server = start_threaded(&[]);
    let [mut searcher, mut writer] = [(); 2].map(|()| connect(&server));
    fill(&mut writer);
    let names = ask(&mut writer, "VSIM v ELE e0 COUNT 1000");
    send_pipeline(
        &mut searcher,
        &[&["VSIM", "v", "ELE", "e0", "COUNT", "1000", "FILTER", &filter(8000)], &["VCARD", "v"]],
    );
    wait_for_info(&mut writer, "long_commands", "1");
    assert_eq!(["VREM v e1", "VSIM v ELE e0 COUNT 2", "DEL v"].map(|it| ask(&mut writer, it)), ["1", "e0 e2", "1"]);
    assert!(!searcher.has_reply(Duration::from_millis(1)).expect("the connection is open"));
    assert_eq!([read(&mut searcher), read(&mut searcher)], [&names, "0"]);
}

#[test]
fn searches_keep_their_places_in_a_pipeline_and_are_counted_once() {
    let server = start_threaded(&[]);
    let mut client = connect(&server);
    fill(&mut client);
    for (terms, workers) in [(20, 0), (2000, 4)] {
        ask_ok(&mut client, "VADD v VALUES 2 100 1 e1 NOQUANT");
        ask_ok(&mut client, &["VSETATTR", "v", "e1", r#"{"n":1}"#]);
        ask_ok(&mut client, "CONFIG RESETSTAT");
        let (filter, before) = (filter(terms), info_number(&mut client, "long_commands"));
        let (found, missing) = (search("e0", &filter), search("none", &filter));
        let wrong = ["VSIM", "v", "VALUES", "1", "1", "FILTER", &filter];
        send_pipeline(&mut client, &[&found, &["VREM", "v", "e1"], &found, &wrong, &missing, &["PING"]]);
        let mismatch = "ERR Vector dimension mismatch - got 1 but set has 2";
        for reply in ["e0 e1", "1", "e0 e2", mismatch, "ERR element not found in set", "PONG"] {
            assert_eq!(read(&mut client), reply);
        }
        let info = ask(&mut client, "INFO everything");
        let counts = info_field(&info, "cmdstat_vsim");
        assert!(counts.starts_with("calls=4,") && counts.contains("failed_calls=2"), "{counts}");
        assert_eq!(["keyspace_hits", "total_error_replies"].map(|name| info_field(&info, name)), ["4", "2"]);
        assert_eq!(info_number(&mut client, "long_commands") - before, workers);
    }
}

#[test]
fn a_transaction_a_script_and_a_skipped_reply_take_no_view() {
    let server = start_threaded(&[]);
    let (mut client, filter) = (connect(&server), filter(20));
    fill(&mut client);
    let search = search("e0", &filter);
    let script = [&["EVAL", "return redis.call(unpack(ARGV))", "1", "v"][..], &search].concat();
    send_pipeline(
        &mut client,
        &[&["MULTI"], &search, &["EXEC"], &script, &["CLIENT", "REPLY", "SKIP"], &search, &["PING"]],
    );
    assert_eq!([(); 5].map(|()| read(&mut client)), ["OK", "QUEUED", "e0 e1", "e0 e1", "PONG"]);
}

#[test]
fn a_search_needs_the_right_to_its_key() {
    let server = start_threaded(&[]);
    let (mut client, filter) = (connect(&server), filter(20));
    fill(&mut client);
    ask_ok(&mut client, "ACL SETUSER reader on nopass %R~v +vsim");
    ask_ok(&mut client, "ACL SETUSER other on nopass ~w +vsim");
    ask_ok(&mut client, "AUTH reader x");
    assert_eq!(ask(&mut client, &search("e0", &filter)), "e0 e1");
    ask_ok(&mut client, "AUTH other x");
    assert_has(&ask(&mut client, &search("e0", &filter)), "NOPERM");
}

/// The script lines both clients up at the shard, so the change comes between the view and its search.
#[test]
fn a_change_behind_the_view_is_invalidated_behind_the_reply() {
    let server = start_threaded(&[]);
    let (mut script, mut cache, mut writer) = (connect(&server), connect_resp3(&server), connect(&server));
    let filter = filter(20);
    fill(&mut writer);
    ask_ok(&mut cache, "CLIENT TRACKING ON OPTIN");
    ask_ok(&mut cache, "CLIENT CACHING YES");
    send_pipeline(&mut script, &[&["EVAL_RO", &format!("{PAUSE} pause('hold') return 1"), "1", "v"]]);
    wait_for_pause(&server, "hold");
    send_pipeline(&mut cache, &[&search("e0", &filter)]);
    assert!(is_silent(&mut cache));
    send(&mut writer, "VREM v e1");
    assert!(is_silent(&mut writer));
    let _resumed = resume(&server, "hold");
    assert_eq!([read(&mut writer), read(&mut cache), read(&mut cache)], ["1", "e0 e1", "invalidate v"]);

    assert_eq!(ask(&mut cache, &search("e0", &filter)), "e0 e2");
    ask_ok(&mut writer, "VREM v e2");
    assert_eq!(ask(&mut cache, "PING"), "PONG", "CLIENT CACHING has ended with the first search");
}

#[test]
#[ignore = "needs the release build"]
fn searches_that_wait_for_a_worker_delay_no_brief_one_and_end_with_their_clients() {
    let server = start_threaded(&[]);
    let mut client = connect(&server);
    fill(&mut client);
    let (heavy, brief) = (filter(40_000), filter(200));
    let lengthy = ["VSIM", "v", "ELE", "e0", "COUNT", "1000", "FILTER", &heavy];
    let mut crowd: Vec<_> = (0..300).map(|_| connect(&server)).collect();
    crowd.iter_mut().for_each(|searcher| send_pipeline(searcher, &[&lengthy]));
    wait_for_info(&mut client, "long_commands", "300");
    assert_eq!(ask(&mut client, &search("e0", &brief)), "e0 e1");
    assert_eq!(info_number(&mut client, "long_commands"), 301);
    let mut writer = connect(&server);
    send_pipeline(&mut writer, &[&["INCR", "n"], &lengthy]);
    assert_eq!(read(&mut writer), "1");
    drop(writer);
    drop(crowd);
    wait_for_info(&mut client, "connected_clients", "1");
    let info = ask(&mut client, "INFO commandstats");
    assert!(!info_field(&info, "cmdstat_vsim").starts_with("calls=302,"), "every search has run: {info}");
}
