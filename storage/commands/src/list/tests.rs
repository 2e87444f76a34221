//! The records and events of list commands, compared with Redis 8.2.3.

use super::*;
use crate::fixture::Fixture;

#[test]
fn outcomes_are_logged_so_that_they_replay() {
    let mut fixture = Fixture::new();
    let push = ["RPUSH", "l", "a", "b", "c", "d"];
    assert_eq!(fixture.run(rpush, &push), (":4 ".into(), vec!["RPUSH l a b c d".into()]));
    let (reply, log) = fixture.run(lmpop, &["LMPOP", "2", "none", "l", "LEFT", "COUNT", "2"]);
    assert_eq!((reply.as_str(), log), ("*2 $1 l *2 $1 a $1 b ", vec!["LPOP l 2".into()]));
    assert_eq!(fixture.run(ltrim, &["LTRIM", "l", "0", "-1"]), ("+OK ".into(), vec![]));
    assert_eq!(fixture.run(lpop, &["LPOP", "l", "0"]), ("*0 ".into(), vec![]));
    assert_eq!(fixture.run(lmove, &["LMOVE", "l", "m", "RIGHT", "LEFT"]).1, ["LMOVE l m RIGHT LEFT"]);
    assert_eq!(fixture.run(lpushx, &["LPUSHX", "none", "a"]), (":0 ".into(), vec![]));
    assert_eq!(fixture.run(lrem, &["LREM", "l", "0", "zz"]), (":0 ".into(), vec![]));
}

/// The order of events that Redis 8.2.3 sends.
#[test]
fn events_are_those_of_redis() {
    let mut fixture = Fixture::new();
    fixture.settings.events = simurgh_keyspace::notify::Class::GENERIC
        | simurgh_keyspace::notify::Class::LIST
        | simurgh_keyspace::notify::Class::NEW;
    for (handler, line, expected) in [
        (rpush as crate::fixture::Handler, "RPUSH l x", "new l, rpush l"),
        (lmove, "LMOVE l l LEFT RIGHT", "rpush l, lpop l"),
        (lmove, "LMOVE l m RIGHT RIGHT", "new m, rpush m, rpop l, del l"),
        (lset, "LSET m 0 y", "lset m"),
        (linsert, "LINSERT m BEFORE y z", "linsert m"),
        (lrem, "LREM m 0 z", "lrem m"),
        (ltrim, "LTRIM m 0 -1", "ltrim m"),
        (lmpop, "LMPOP 1 m LEFT", "lpop m, del m"),
    ] {
        fixture.run(handler, &line.split(' ').collect::<Vec<_>>());
        let events =
            fixture.events.iter().map(|event| format!("{} {}", event.name, String::from_utf8_lossy(&event.key)));
        assert_eq!(events.collect::<Vec<_>>().join(", "), expected, "{line}");
    }
}
