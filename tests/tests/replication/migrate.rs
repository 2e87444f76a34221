//! MIGRATE between running servers.

use super::group::Peer;
use simurgh_tests::everything::{Abilities, contents, fill};
use simurgh_tests::kit::{ask, assert_has, connect, is_silent, read, send, wait_for_info};

/// `@` stands for the target's address. Lines that begin with `>` go to the target.
const DIALOGUE: &str = r#"MSET a 1 b 2 c 3 d 4 e 5 f 6 KEYS 7 "" 8
    MIGRATE @ none 0 60000
    MIGRATE @ a x 60000
    MIGRATE @ a 0 x
    MIGRATE @ a x x NOPE
    MIGRATE @ a 0 60000 AUTH
    MIGRATE @ a 0 60000 AUTH2 u
    MIGRATE @ a 0 60000 KEYS b
    MIGRATE @ "" 0 60000 KEYS
    COMMAND GETKEYSANDFLAGS MIGRATE @ "" 0 1 AUTH KEYS KEYS a KEYS b
    COMMAND GETKEYS MIGRATE @ a 0 1 AUTH2 KEYS b
    COMMAND GETKEYS MIGRATE @ a 0 1 KEYS b
    MIGRATE @ a 0 60000 COPY
    MIGRATE @ "" 0 60000 KEYS b a none KEYS
    MIGRATE @ a 99 60000
    INCR a
    MIGRATE @ a 0 60000 REPLACE
    >CLIENT KILL TYPE normal
    MIGRATE @ "" 3 60000
    EVAL "return redis.call('MIGRATE',ARGV[1],ARGV[2],'c',0,60000)" 0 @
    MULTI
    INCR d
    MIGRATE @ d 0 60000
    INCR d
    EXEC
    >ACL SETUSER mover on >pw ~* +restore +select
    >CONFIG SET requirepass secret
    >CLIENT KILL TYPE normal
    MIGRATE @ e 0 60000
    MIGRATE @ e 0 60000 AUTH wrong
    MIGRATE @ e 0 60000 AUTH secret
    MIGRATE @ f 0 60000 AUTH2 mover pw
    MGET a b c d e f KEYS ""
    >MGET a b c d e f KEYS
    >SELECT 3
    >GET """#;

#[test]
#[ignore = "needs the oracles"]
fn replies_and_results_are_those_of_redis() {
    let [ours, theirs] = ["ours", "redis-8.2"].map(|program| {
        let (mut source, mut target) = (Peer::of(program, ""), Peer::ours(""));
        let address = format!("127.0.0.1 {}", target.port());
        let run = |line: &'static str| match line.strip_prefix('>') {
            Some(line) => (line, target.ask(line)),
            None => (line, source.ask(&line.replace('@', &address))),
        };
        DIALOGUE.lines().map(str::trim).map(run).filter(|(line, _)| !line.contains("KILL")).collect::<Vec<_>>()
    });
    ours.iter().zip(&theirs).for_each(|(ours, theirs)| assert_eq!(ours, theirs));
}

#[test]
#[ignore = "needs the oracles"]
fn every_type_reaches_redis_and_the_deletions_reach_replica_and_file() {
    let (mut source, mut target) = (Peer::ours("--appendonly yes"), Peer::of("redis-8.2", ""));
    let (mut replica, abilities) = (source.replica(""), Abilities::of("redis-8.2"));
    fill(&mut source.client, abilities).unwrap();
    // A time to live is sent as a duration, so only its first digits stay.
    let stored = |peer: &mut Peer| {
        let mut keys = contents(&mut peer.client, abilities).unwrap();
        for word in keys.values_mut().flatten() {
            word.truncate(word.find("expires at Integer(").map_or(word.len(), |at| at + 21));
        }
        keys
    };
    let before = stored(&mut source);
    let script = "for db=0,15 do redis.call('SELECT',db) \
        redis.call('MIGRATE','127.0.0.1',ARGV[1],'',db,60000,'KEYS',unpack(redis.call('KEYS','*'))) end";
    assert_eq!(ask(&mut source.client, &["EVAL", script, "0", &target.port().to_string()]), "Nil");
    // An idle socket is closed after ten seconds, and the comparison may take longer.
    assert_eq!(source.info("migrate_cached_sockets"), "1");
    assert!(stored(&mut target) == before);
    replica.assert_copy_of(&mut source);
    source.server.kill();
    source.launch();
    assert_eq!(source.ask("DEBUG DIGEST"), "0".repeat(40));
}

#[test]
fn a_write_during_the_transfer_waits_and_is_not_lost() {
    let (mut source, mut target) = (Peer::ours("--threads 1"), Peer::ours(""));
    let (mut mover, mut writer) = (connect(&source.server), connect(&source.server));
    source.ask("SET k old");
    target.ask("CLIENT PAUSE 100000 WRITE");
    send(&mut mover, format!("MIGRATE 127.0.0.1 {} k 0 60000", target.port()));
    wait_for_info(&mut target.client, "blocked_clients", "1");
    send(&mut writer, "APPEND k new");
    assert!(is_silent(&mut writer));
    assert_eq!(source.ask("PING"), "PONG");
    target.ask("CLIENT UNPAUSE");
    assert_eq!(
        [read(&mut mover), read(&mut writer), source.ask("GET k"), target.ask("GET k")],
        ["OK", "3", "new", "old"]
    );
}

#[test]
fn the_key_stays_after_a_timeout_a_kill_or_a_broken_link() {
    let (mut source, mut target) = (Peer::ours(""), Peer::ours(""));
    let migrate = format!("MIGRATE 127.0.0.1 {} k 0", target.port());
    source.ask("SET k v");
    assert_has(&source.ask(&format!("MIGRATE 127.0.0.1 {} k 0 20 REPLACE", source.port())), "IOERR");
    target.ask("CLIENT PAUSE 100000 WRITE");
    let mut mover = connect(&source.server);
    let kill = format!("CLIENT KILL ID {}", ask(&mut mover, "CLIENT ID"));
    send(&mut mover, format!("{migrate} 9223372036854775807"));
    wait_for_info(&mut target.client, "blocked_clients", "1");
    assert_eq!([source.ask(&kill), source.ask("GET k")], ["1", "v"]);
    let mut doomed = Peer::ours("");
    doomed.ask("CLIENT PAUSE 100000 WRITE");
    send(&mut source.client, format!("MIGRATE 127.0.0.1 {} k 0 60000", doomed.port()));
    wait_for_info(&mut doomed.client, "blocked_clients", "1");
    doomed.server.kill();
    assert_has(&read(&mut source.client), "IOERR error or timeout reading");
    assert_eq!(source.ask("GET k"), "v");
}

#[test]
fn a_password_is_neither_logged_nor_lent_to_the_next_command() {
    let (mut source, mut target) = (Peer::ours("--slowlog-log-slower-than 0"), Peer::ours(""));
    target.ask("CONFIG SET requirepass secret");
    source.ask("SET k v");
    let migrate = format!("MIGRATE 127.0.0.1 {} k 0 60000 COPY REPLACE", target.port());
    let mut monitor = connect(&source.server);
    ask(&mut monitor, "MONITOR");
    assert_eq!(source.ask(&format!("{migrate} AUTH secret")), "OK");
    assert_eq!(source.ask(&format!("{migrate} AUTH2 default secret")), "OK");
    assert_has(&source.ask(&migrate), "NOAUTH");
    assert!(read(&mut monitor).ends_with(r#""AUTH" "(redacted)""#));
    assert!(read(&mut monitor).ends_with(r#""AUTH2" "(redacted)" "(redacted)""#));
    let logged = source.ask("SLOWLOG GET");
    assert!(logged.contains("AUTH (redacted)") && !logged.contains("secret"), "{logged}");
}
