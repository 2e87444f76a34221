//! `simurgh import` with a file of users.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, start, tool};
use simurgh_tests::server::Server;

/// Writes `text` as a file of users, and returns the words that import it.
fn import_of(server: &Server, text: &[u8]) -> Vec<String> {
    let path = server.folder().join("saved.acl");
    std::fs::write(&path, text).unwrap();
    vec!["import".to_owned(), path.display().to_string(), format!("redis://:admin@{}", server.address)]
}

fn with<'a>(words: &'a [String], more: &[&'a str]) -> Vec<&'a str> {
    words.iter().map(String::as_str).chain(more.iter().copied()).collect()
}

#[test]
fn users_that_exist_stay_unless_they_are_replaced() {
    let server = start(&["--requirepass", "admin"]);
    let mut client = connect(&server);
    ask_ok(&mut client, "AUTH admin");
    ask_ok(&mut client, "ACL SETUSER app on >old +set");
    let import = import_of(&server, b"\xef\xbb\xbfuser app on >new +get\r\nuser zoe on >zoe\r\n");
    assert_has(&tool(&with(&import, &[])), "Imported 1 user.\nThe target keeps its own app.");
    assert_eq!(["AUTH zoe zoe", "AUTH app old"].map(|login| ask(&mut connect(&server), login)), ["OK", "OK"]);

    assert_has(&tool(&with(&import, &["--replace"])), "Imported 2 users");
    assert_has(&ask(&mut connect(&server), "AUTH app old"), "WRONGPASS");
    assert_has(&ask(&mut client, "ACL DRYRUN app SET k v"), "no permissions");
    // The file has no line for `default`.
    assert_has(&ask(&mut connect(&server), "PING"), "NOAUTH");
}

#[test]
fn the_user_of_the_tool_is_replaced_last() {
    let server = start(&["--requirepass", "admin"]);
    tool(&with(&import_of(&server, b"user default off\nuser zoe on >zoe\n"), &["--replace"]));
    assert_eq!(ask(&mut connect(&server), "AUTH zoe zoe"), "OK");
    assert_has(&ask(&mut connect(&server), "AUTH default admin"), "WRONGPASS");
}

#[test]
fn a_file_with_a_wrong_line_changes_no_user() {
    let server = start(&["--requirepass", "admin"]);
    let import = import_of(&server, b"user app on >app\nuser zoe on +nosuch\n");
    assert_has(&failing_tool(&with(&import, &[])), "saved.acl:2");
    assert_has(&ask(&mut connect(&server), "AUTH app app"), "WRONGPASS");
}
