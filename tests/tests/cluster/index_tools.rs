//! The tools carry the definitions of search indexes.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, start, start_program, tool};
use simurgh_tests::nodes::LocalCluster;
use simurgh_tests::server::Server;

const FILLING: &str = "FT.CREATE books PREFIX 1 b: SKIPINITIALSCAN SCHEMA title TEXT;FT.ALIASADD shelf books;\
                       FT.SYNUPDATE books g bird fowl;FT.DICTADD words simurgh;FT.CREATE taken PREFIX 1 b: SCHEMA title TAG;\
                       FT.CREATE brief PREFIX 1 x: TEMPORARY 1000 SCHEMA title TAG;HSET b:1 title bird;HSET b:2 title bird";

#[track_caller]
fn assert_defined(mut ask: impl FnMut(&str) -> String) {
    assert_eq!(ask("FT.SEARCH shelf fowl NOCONTENT"), "2 b:1 b:2");
    assert_eq!(ask("FT.DICTDUMP words"), "simurgh");
}

#[test]
#[ignore = "needs the oracles"]
fn indexes_of_redis_are_imported_and_outlast_a_backup_of_the_cluster() {
    let redis = start_program("redis-stack", &[]);
    FILLING.split(';').chain(["SAVE"]).for_each(|request| drop(ask_ok(&mut connect(&redis), request)));
    let file = redis.folder().join("dump.rdb").to_string_lossy().into_owned();
    let report = tool(&["check-rdb", &file]);
    assert_has(&report, "search indexes: 3, aliases: 1, dictionaries: 1");
    assert!(!report.contains("warning") && !report.contains("skipped"), "{report}");
    let plain = start_program("valkey-9.1", &[]);
    assert_has(&failing_tool(&["import", &file, &plain.address.to_string()]), "--skip-indexes");

    let cluster = LocalCluster::start(2, 2);
    let (address, folder) = (cluster.address(1), cluster.path("backup"));
    cluster.ask(2, "FT.CREATE taken SCHEMA own TAG");
    assert_has(&failing_tool(&["import", &file, &address]), "brief is left out");
    let report = tool(&["import", &file, &address, "--accept-loss"]);
    for part in ["has the index taken already", "brief is left out", "2 keys, 0 libraries and 1 search index"] {
        assert_has(&report, part);
    }
    assert_defined(|request| cluster.ask(2, request));
    assert_has(&cluster.ask(1, "FT.INFO taken"), "own");
    assert_has(&tool(&["import", &file, &address, "--replace", "--accept-loss"]), "2 search indexes");
    assert_eq!(cluster.ask(1, "FT.SEARCH taken @title:{bird} NOCONTENT"), "2 b:1 b:2");

    tool(&["cluster", "backup", &address, &folder]);
    cluster.ask_all("FLUSHALL");
    cluster.ask(1, "FT.DICTDEL words simurgh");
    assert_eq!(cluster.ask(1, "FT._LIST"), "");
    assert_has(&tool(&["cluster", "restore", &folder, &address]), "2 search indexes into 2 groups");
    assert_defined(|request| cluster.ask(2, request));
}

/// A server that has saved the lasting indexes of `FILLING`, and the path of that file.
fn saved_source() -> (Server, String) {
    let source = start(&[]);
    let filling = FILLING.split(';').filter(|request| !request.contains("TEMPORARY"));
    filling.chain(["SAVE"]).for_each(|request| drop(ask_ok(&mut connect(&source), request)));
    let file = source.folder().join("dump.rdb").to_string_lossy().into_owned();
    (source, file)
}

#[test]
fn an_import_that_fails_within_a_definition_is_completed_by_the_next() {
    let (_source, file) = saved_source();
    for options in [&[][..], &["--replace"]] {
        let target = start(&[]);
        let (words, mut client) = (["import", &file, &target.address.to_string()], connect(&target));
        ask_ok(&mut client, "ACL SETUSER default -ft.synupdate");
        assert_has(&failing_tool(&[&words, options].concat()), "refused FT.SYNUPDATE books");
        assert_eq!(ask(&mut client, "FT._LIST"), "");
        assert_eq!(ask(&mut client, "DBSIZE"), "2");
        ask_ok(&mut client, "ACL SETUSER default +ft.synupdate");
        assert_has(&tool(&words), "2 search indexes");
        assert_defined(|request| ask(&mut client, request));
    }
}

#[test]
fn an_import_keeps_an_alias_with_the_name_of_its_index_unless_it_replaces() {
    let ((_source, file), target) = (saved_source(), start(&[]));
    let (address, mut client) = (target.address.to_string(), connect(&target));
    ask_ok(&mut client, "FT.CREATE own SCHEMA price NUMERIC");
    ask_ok(&mut client, "FT.ALIASADD books own");
    ask_ok(&mut client, "ACL SETUSER default -ft.info");
    assert_has(&failing_tool(&["import", &file, &address]), "refused FT.INFO books");
    ask_ok(&mut client, "ACL SETUSER default +ft.info");
    let report = tool(&["import", &file, &address]);
    assert_has(&report, "has the alias books, and keeps it");
    assert_has(&report, "The alias shelf is left out with its index");
    assert_has(&ask(&mut client, "FT.INFO books"), "price");
    tool(&["import", &file, &address, "--replace"]);
    assert_defined(|request| ask(&mut client, request));
    ask_ok(&mut client, "FT.DROPINDEX books KEEPDOCS");
    assert!(!ask(&mut client, "FT.INFO books").contains("price"), "the alias is gone");
    assert_has(&ask(&mut client, "FT.INFO own"), "price");
}

#[test]
fn an_import_keeps_an_index_with_the_name_of_its_alias_unless_it_replaces() {
    let ((_source, file), target) = (saved_source(), start(&[]));
    let (address, mut client) = (target.address.to_string(), connect(&target));
    ask_ok(&mut client, "FT.CREATE shelf PREFIX 1 own: SCHEMA price NUMERIC");
    ask_ok(&mut client, "HSET own:1 price 5");
    assert_has(&tool(&["import", &file, &address]), "has the index shelf, and keeps it instead of the alias");
    assert_has(&ask(&mut client, "FT.INFO shelf"), "price");
    tool(&["import", &file, &address, "--replace"]);
    assert_defined(|request| ask(&mut client, request));
    assert_eq!(ask(&mut client, "HGET own:1 price"), "5");
}

#[test]
fn an_index_that_an_import_has_left_incomplete_is_completed_by_the_next() {
    let ((_source, file), target) = (saved_source(), start(&[]));
    let (words, mut client) = (["import", &file, &target.address.to_string()], connect(&target));
    ask_ok(&mut client, "ACL SETUSER default -ft.synupdate -ft._dropindexifx");
    assert_has(&failing_tool(&words), "until another run completes them: books");
    ask_ok(&mut client, "ACL SETUSER default +ft.synupdate");
    assert_has(&tool(&words), "books gets the fields and synonyms that it lacked");
    assert_defined(|request| ask(&mut client, request));
    assert!(!tool(&words).contains("lacked"));
}

#[test]
fn an_import_adds_later_fields_only_to_an_index_that_begins_as_its_own() {
    let (source, file) = saved_source();
    ask_ok(&mut connect(&source), "FT.ALTER books SCHEMA ADD year NUMERIC");
    ask_ok(&mut connect(&source), "SAVE");
    for (schema, is_begun) in [
        ("SCHEMA title TEXT", true),
        ("SCHEMA title TAG", false),
        ("SCHEMA title TEXT NOSTEM", false),
        ("SCHEMA title TEXT WEIGHT 2", false),
        ("FILTER exists(@title) SCHEMA title TEXT", false),
        ("LANGUAGE german SCHEMA title TEXT", false),
        ("STOPWORDS 0 SCHEMA title TEXT", false),
        ("NOFREQS SCHEMA title TEXT", false),
    ] {
        let target = start(&[]);
        let mut client = connect(&target);
        ask_ok(&mut client, &format!("FT.CREATE books PREFIX 1 b: {schema}"));
        let report = tool(&["import", &file, &target.address.to_string()]);
        assert_eq!(report.contains("books differs from the file's"), !is_begun, "{report}");
        assert_eq!(report.contains("books already, and keeps it"), !is_begun, "{report}");
        assert_eq!(ask(&mut client, "FT.INFO books").contains("year"), is_begun);
        assert_eq!(ask(&mut client, "FT.SYNDUMP books").contains("fowl"), is_begun);
    }
}

#[test]
fn a_backup_and_its_conversion_keep_the_definitions() {
    for options in [&["--appendonly", "yes"][..], &["--appendonly", "yes", "--storage-engine", "fjall"]] {
        let (source, mut target) = (start(options), start(&["--appendonly", "no"]));
        FILLING.split(';').for_each(|request| drop(ask_ok(&mut connect(&source), request)));
        target.kill();
        let [backup, file] =
            ["backup", "dump.rdb"].map(|name| target.folder().join(name).to_string_lossy().into_owned());
        tool(&["backup", &source.folder().to_string_lossy(), &backup]);
        tool(&["convert", &backup, &file]);
        assert_has(&tool(&["check-rdb", &file]), "search indexes: 3");
        target.launch().unwrap();
        assert_defined(|request| ask(&mut connect(&target), request));
    }
}
