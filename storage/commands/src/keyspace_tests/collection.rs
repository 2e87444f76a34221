//! Tests of what the keyspace gives every collection: counting, moving and copying.

use crate::fixture::Fixture;
use crate::{generic, keyspace, object, string};
use simurgh_protocol::{Args, CommandError};
use simurgh_values::list::List;
use simurgh_values::list::{ListEnd, ListLimit};

/// A command of the tests: adds its words to a list, or takes its first element away.
fn push(cx: &mut crate::context::Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let mut list = cx.edit_or_create::<List>(&key)?;
    args.from(2).for_each(|word| list.push(ListEnd::Back, word.into(), ListLimit::default()));
    let length = list.len();
    drop(list);
    cx.changed(&key);
    cx.reply.count(length);
    Ok(())
}

fn pop(cx: &mut crate::context::Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let Some(mut list) = cx.edit::<List>(&key)? else { return Err(CommandError::NoSuchKey) };
    list.pop(ListEnd::Front, |_| ());
    drop(list);
    cx.changed(&key);
    cx.notify_if_gone(&key);
    let (list, reply) = cx.look::<List>(&key)?;
    reply.count(list.map_or(0, |list| list.len()));
    Ok(())
}

/// A keyspace of one shard whose tables are there already, and its bytes.
fn emptied() -> (Fixture, usize) {
    let mut fixture = Fixture::with_shards(1);
    for database in [3, 0] {
        fixture.database = database;
        fixture.reply(push, &["PUSH", "k", "a"]);
        fixture.reply(generic::del, &["DEL", "k"]);
    }
    let bytes = fixture.shards[0].bytes();
    (fixture, bytes)
}

#[test]
fn a_collection_comes_goes_and_is_counted() {
    let (mut fixture, empty) = emptied();
    fixture.settings.events = simurgh_keyspace::notify::Class::GENERIC;
    assert_eq!(fixture.run(push, &["PUSH", "k", "a", "b"]), (":2 ".into(), vec!["PUSH k a b".into()]));
    let before = fixture.shards[0].bytes();
    fixture.reply(push, &["PUSH", "k", &"x".repeat(1000)]);
    assert!(fixture.shards[0].bytes() >= before + 1000);
    assert_eq!(fixture.reply(generic::type_of, &["TYPE", "k"]), "+list ");
    for _ in 0..3 {
        fixture.reply(pop, &["POP", "k"]);
    }
    assert_eq!(fixture.reply(keyspace::dbsize, &["DBSIZE"]), ":0 ");
    assert_eq!(fixture.shards[0].bytes(), empty);
}

#[test]
fn other_types_are_refused_and_nothing_is_lost() {
    let mut fixture = Fixture::new();
    fixture.reply(push, &["PUSH", "k", "a"]);
    let wrong = "-WRONGTYPE Operation against a key holding the wrong kind of value ";
    for (handler, words) in [
        (string::get as crate::fixture::Handler, &["GET", "k"][..]),
        (string::incr, &["INCR", "k"]),
        (string::append, &["APPEND", "k", "x"]),
        (string::getset, &["GETSET", "k", "x"]),
    ] {
        assert_eq!(fixture.run(handler, words), (wrong.into(), vec![]), "{words:?}");
    }
    fixture.reply(string::set, &["SET", "s", "x"]);
    assert_eq!(fixture.run(push, &["PUSH", "s", "a"]), (wrong.into(), vec![]));
    assert_eq!(fixture.run(pop, &["POP", "s"]), (wrong.into(), vec![]));
    assert_eq!(fixture.reply(object::encoding, &["OBJECT", "ENCODING", "k"]), "$8 listpack ");
}

#[test]
fn a_collection_moves_is_copied_and_overwritten_without_a_leak() {
    let (mut fixture, empty) = emptied();
    fixture.reply(push, &["PUSH", "k", "a", "b"]);
    fixture.reply(generic::rename, &["RENAME", "k", "a-longer-name"]);
    fixture.reply(generic::copy, &["COPY", "a-longer-name", "c"]);
    fixture.reply(pop, &["POP", "c"]);
    assert_eq!(fixture.reply(push, &["PUSH", "a-longer-name"]), ":2 ");
    fixture.reply(generic::move_key, &["MOVE", "a-longer-name", "3"]);
    fixture.reply(string::set, &["SET", "c", "x"]);
    assert_eq!(fixture.reply(string::get, &["GET", "c"]), "$1 x ");
    fixture.reply(generic::del, &["DEL", "c"]);
    fixture.database = 3;
    assert_eq!(fixture.reply(pop, &["POP", "a-longer-name"]), ":1 ");
    fixture.reply(generic::unlink, &["UNLINK", "a-longer-name"]);
    assert_eq!(fixture.shards[0].bytes(), empty);
}
