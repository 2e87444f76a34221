//! The line editor, in a pseudo-terminal.

use simurgh_tests::kit::{ask, connect, start, wait_for_info, wait_for_reply};
use simurgh_tests::server::{Server, free_address};
use simurgh_tests::terminal::{Terminal, our_cli};
use std::os::unix::fs::PermissionsExt;

const PLUGIN: &str = "#!lua name=greeter
redis.register_command { name = 'greeter.greet', arity = 3, keys = 1, callback = function() return 'hi' end }";
const CTRL_C: &str = "\x03";
const CTRL_D: &str = "\x04";
const UP: &str = "\x1b[A";

/// A client with its history in the server's folder, and its prompt.
fn open(server: &Server) -> (Terminal, String) {
    let history = server.folder().join("history");
    let line = format!("env SIMURGHCLI_HISTFILE='{}' {} -p {}", history.display(), our_cli(), server.address.port());
    (Terminal::start(&line), format!("{}> ", server.address))
}

#[test]
#[ignore = "needs the program `script`"]
fn commands_of_the_server_and_its_plugins_are_completed_and_hinted() {
    let server = start(&["--enable-module-command", "yes"]);
    assert_eq!(ask(&mut connect(&server), &["FUNCTION", "LOAD", PLUGIN]), "greeter");
    let (mut terminal, prompt) = open(&server);
    terminal.expect(&prompt);
    terminal.press("hincrbyf\t");
    terminal.expect(" key field increment");
    terminal.press(" h f");
    terminal.expect("m increment");
    terminal.ask("", " 1.5", "\"1.5\"");

    terminal.expect(&prompt);
    terminal.press("GREET\t");
    terminal.expect(" key argument");
    terminal.ask("", " k x", "\"hi\"");
    terminal.ask(&prompt, "help client setname", "CLIENT SETNAME connection-name");
    terminal.expect(&prompt);
    terminal.press(CTRL_D);
    assert_eq!(terminal.wait(), Some(0));
}

#[test]
#[ignore = "needs the program `script`"]
fn the_history_keeps_commands_and_no_passwords() {
    let server = start(&["--requirepass", "hidden1"]);
    let (mut terminal, prompt) = open(&server);
    for (line, reply) in [
        ("auht hidden1", "(error)"),
        ("auth \"hidden1", "Invalid argument(s)"),
        ("auth hidden1", "OK"),
        ("2 hello 2 auth default hidden1", "\"modules\""),
        ("acl setuser app >hidden2", "OK"),
        ("config set requirepass hidden1", "OK"),
        ("incr visits", "(integer) 1"),
        ("quit", ""),
    ] {
        terminal.ask(&prompt, line, reply);
    }
    assert_eq!(terminal.wait(), Some(0));
    let file = server.folder().join("history");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "#V2\nincr visits\nquit\n");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);

    let (mut terminal, prompt) = open(&server);
    terminal.ask(&prompt, "auth hidden1", "OK");
    terminal.ask(&prompt, &UP.repeat(3), "(integer) 2");
}

#[test]
#[ignore = "needs the program `script`"]
fn ctrl_c_ends_a_wait_and_keeps_the_session() {
    let server = start(&[]);
    let (mut terminal, prompt) = open(&server);
    terminal.ask(&prompt, "select 2", "OK");
    let prompt = format!("{}[2]> ", server.address);
    terminal.ask(&prompt, "blpop list 0", "");
    wait_for_info(&mut connect(&server), "blocked_clients", "1");
    terminal.press(CTRL_C);
    terminal.ask(&prompt, "subscribe news", "Reading messages");
    wait_for_reply(&mut connect(&server), "PUBLISH news first", "1");
    terminal.expect("\"first\"");
    terminal.press("subscribe sport\r");
    terminal.expect("(integer) 2");
    terminal.press(CTRL_C);
    terminal.ask(&prompt, "client info", " db=2 sub=0 ");
}

#[test]
#[ignore = "needs the program `script`"]
fn the_rest_of_a_transaction_is_not_sent_on_a_new_connection() {
    let server = start(&[]);
    let (mut terminal, prompt) = open(&server);
    let in_transaction = format!("{}(TX)> ", server.address);
    terminal.ask(&prompt, "multi", "OK");
    terminal.ask(&in_transaction, "incr a", "QUEUED");
    assert_eq!(ask(&mut connect(&server), "CLIENT KILL TYPE normal"), "1");
    terminal.ask(&in_transaction, "incr b", "connection");
    terminal.ask("not connected> ", "incr c", "not sent");
    terminal.ask("not connected> ", "exec", "None of it has run");
    terminal.ask("not connected> ", "dbsize", "(integer) 0");
}

#[test]
#[ignore = "needs the program `script`"]
fn each_pasted_line_is_a_command_of_its_own() {
    let server = start(&[]);
    let (mut terminal, prompt) = open(&server);
    let paste = "\x1b[200~set keep 1\rdel old\rget keep\rauth hidden\x1b[201~";
    terminal.ask(&prompt, paste, "OK\r\n(integer) 0\r\n\"1\"\r\n(error)");
    // Some terminals do not mark a paste.
    terminal.ask(&prompt, "incr n\rincr n\rincr n", "(integer) 3");
    assert!(!std::fs::read_to_string(server.folder().join("history")).unwrap().contains("hidden"));
}

#[test]
#[ignore = "needs the program `script`"]
fn a_new_connection_gets_the_database_that_the_server_had_selected() {
    let server = start(&[]);
    let (mut terminal, prompt) = open(&server);
    terminal.ask(&prompt, "multi\rselect 3\rselect 99\rexec\rmulti\rselect 5\rdiscard\recho done", "\"done\"");
    let prompt = format!("{}[3]> ", server.address);
    terminal.ask(&prompt, &format!("connect 127.0.0.1 {}", free_address().unwrap().port()), "cannot connect");
    terminal.ask(&prompt, &format!("connect 127.0.0.1 {}", server.address.port()), "");
    terminal.ask(&prompt, "client info", " db=3 ");
}
