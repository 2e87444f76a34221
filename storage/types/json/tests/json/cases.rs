//! The replies that were recorded from RedisJSON, in RESP2 and RESP3.

use crate::keyspace::{COMMANDS, Keyspace};
use crate::notation::{on_one_line, words};
use simurgh_protocol::resp::Protocol;

const FILES: [&str; 5] = [
    include_str!("../../cases/json-array.case"),
    include_str!("../../cases/json-get.case"),
    include_str!("../../cases/json-path.case"),
    include_str!("../../cases/json-scalar.case"),
    include_str!("../../cases/json-set.case"),
];

fn check(case: &str, protocol: Protocol) {
    let mut keyspace = Keyspace::new(protocol);
    let mut steps = case.split("\n> ");
    let title = steps.next().unwrap();
    for step in steps {
        let (request, replies) = step.split_once('\n').unwrap();
        let both = replies.strip_prefix("resp2: ").and_then(|both| both.split_once("\nresp3: "));
        let expected = both.map_or(replies, |(resp2, resp3)| if protocol == Protocol::Resp2 { resp2 } else { resp3 });
        let expected = on_one_line(&expected.lines().collect::<Vec<_>>());
        assert_eq!(keyspace.ask(&words(request)), expected, "{title}: {request}, in {protocol:?}");
    }
}

#[test]
fn the_replies_are_the_recorded_ones() {
    for case in FILES.iter().flat_map(|file| file.split("\n== ").skip(1)) {
        check(case, Protocol::Resp2);
        check(case, Protocol::Resp3);
    }
}

#[test]
fn every_command_has_a_case() {
    for (name, ..) in COMMANDS {
        assert!(FILES.iter().any(|file| file.contains(&format!("> {} ", name.to_uppercase()))), "{name}");
    }
}

#[test]
fn a_change_sends_the_event_of_its_command() {
    let mut keyspace = Keyspace::with(r#"{"a":[1],"n":1,"b":true,"s":"x"}"#);
    let writes = "JSON.SET k z 1,JSON.MSET k z 2,JSON.MERGE k z 3,JSON.NUMINCRBY k n 1,JSON.NUMMULTBY k n 1,JSON.NUMPOWBY k n 1,\
        JSON.TOGGLE k b,JSON.STRAPPEND k s \"\\\"y\\\"\",JSON.ARRAPPEND k a 1,JSON.ARRINSERT k a 0 1,JSON.ARRPOP k a,\
        JSON.ARRTRIM k a 0 0,JSON.CLEAR k a,JSON.DEL k z,JSON.DEL k";
    for request in writes.split(',') {
        keyspace.run(&words(request));
        let name = request.split(' ').next().unwrap().to_lowercase();
        assert_eq!(keyspace.events, [(name.as_str(), b"k".to_vec())]);
    }
}

#[test]
fn a_request_that_changes_nothing_is_not_recorded() {
    let mut keyspace = Keyspace::with(r#"{"a":[],"n":0}"#);
    for request in ["JSON.SET k n 1 NX", "JSON.DEL k z", "JSON.CLEAR k *", "JSON.ARRPOP k a", "JSON.TOGGLE k $.n"] {
        keyspace.run(&words(request));
        assert!(!keyspace.has_changed, "{request}");
    }
}
