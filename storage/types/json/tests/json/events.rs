//! What a change announces and records.

use crate::keyspace::Keyspace;

fn words(request: &str) -> Vec<&str> {
    request.split(' ').collect()
}

#[test]
fn a_change_sends_the_event_of_its_command() {
    let mut keyspace = Keyspace::with(r#"{"a":[1],"n":1,"b":true,"s":"x"}"#);
    let writes = "JSON.SET k z 1,JSON.MSET k z 2,JSON.MERGE k z 3,JSON.NUMINCRBY k n 1,JSON.NUMMULTBY k n 1,JSON.NUMPOWBY k n 1,\
        JSON.TOGGLE k b,JSON.STRAPPEND k s \"y\",JSON.ARRAPPEND k a 1,JSON.ARRINSERT k a 0 1,JSON.ARRPOP k a,\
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

#[test]
fn removing_the_last_item_is_recorded_as_removing_the_key() {
    let mut keyspace = Keyspace::with("[1,2]");
    keyspace.run(&words("JSON.DEL k $[0]"));
    assert_eq!(keyspace.logged, None);
    keyspace.run(&words("JSON.DEL k $[0]"));
    assert_eq!(keyspace.logged.as_deref(), Some(&b"JSON.DEL k"[..]));
}
