//! Upgrades of a server with a storage engine, whose data passes through the files.

use super::fixture::{REAL, SHORT, UpgradeRun, roll_back, upgrade};
use super::load::{finish, progress, start_writers};
use simurgh_tests::kit::{ask, ask_ok, connect, start};

#[test]
fn an_upgrade_and_a_rollback_keep_every_write() {
    let server = start(&["--storage-engine", "fjall", "--enable-debug-command", "yes"]);
    let mut client = connect(&server);
    ask_ok(&mut client, "DEBUG POPULATE 2000");
    ask_ok(&mut client, &["FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 7 end)"]);
    let script = ask_ok(&mut client, &["SCRIPT", "LOAD", "return 8"]);
    let writers = start_writers(&server);
    for _ in 0..2 {
        let connections = progress(&writers);
        upgrade(&server);
        assert_eq!(progress(&writers), connections, "a good upgrade closes no connection");
        assert_eq!(ask(&mut client, "GET key:1999"), "value:1999");
        roll_back(&server, || {
            progress(&writers);
            ask_ok(&mut connect(&server), "BGREWRITEAOF");
            progress(&writers);
        });
        progress(&writers);
        client = connect(&server);
    }
    drop(writers.map(finish));
    let replies = ["DBSIZE", "FCALL f 0", &format!("EVALSHA {script} 0")].map(|command| ask(&mut client, command));
    assert_eq!(replies, ["2002", "7", "8"]);
}

#[test]
fn an_engine_without_the_append_only_file_is_not_upgraded() {
    let server = start(&["--storage-engine", "fjall", "--appendonly", "no"]);
    UpgradeRun::of_script(&server, REAL, SHORT).fails("a rollback needs the append-only file");
}
