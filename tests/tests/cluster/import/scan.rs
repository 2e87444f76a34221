//! A running server as the source, read by SCAN and DUMP.

use super::{digest, library, server_with};
use simurgh_tests::everything::{Abilities, fill, same};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, start_program, tool};
use simurgh_tests::nodes::LocalCluster;
use simurgh_tests::server::Server;

fn url_of(server: &Server) -> String {
    format!("redis://{}", server.address)
}

#[test]
fn all_databases_come_along_with_their_expiries_and_the_libraries() {
    let commands = [
        "DEBUG POPULATE 1000",
        "SET brief 1 PXAT 9000000000123",
        &library("one", "seven", 7),
        "SELECT 9",
        "RPUSH list a b",
    ];
    let (source, target) = (server_with(&[], &commands), server_with(&[], &[]));
    let expected = digest(&source);
    ask_ok(&mut connect(&source), "ACL SETUSER reader on >secret ~* +@all -sync -psync -@write");
    let report = tool(&["import", &format!("redis://reader:secret@{}", source.address), &target.address.to_string()]);
    assert_has(&report, "SCAN is no snapshot");
    assert_eq!(digest(&target), expected);
    let mut client = connect(&target);
    assert_eq!([ask(&mut client, "PEXPIRETIME brief"), ask(&mut client, "FCALL seven 0")], ["9000000000123", "7"]);
}

#[test]
fn an_index_and_a_key_that_cannot_be_read_stop_the_import() {
    let commands = [
        "SET open 1",
        "SET closed 1",
        "FT.CREATE books SCHEMA title TEXT",
        "ACL SETUSER reader on >secret ~open +@all",
    ];
    let (source, target) = (server_with(&[], &commands), server_with(&[], &[]));
    let (url, address) = (format!("redis://reader:secret@{}", source.address), target.address.to_string());
    let refusal = failing_tool(&["import", &url, &address]);
    ["the keys in database 0 that the user may not read", "nothing was imported", "index"]
        .iter()
        .for_each(|part| assert_has(&refusal, part));
    assert_eq!(ask(&mut connect(&target), "DBSIZE"), "0");
    tool(&["import", &url, &address, "--accept-loss"]);
    assert_eq!(ask(&mut connect(&target), "KEYS *"), "open");
}

#[test]
fn every_primary_of_a_cluster_is_read() {
    let (source, target) = (server_with(&[], &["DEBUG POPULATE 500"]), server_with(&[], &[]));
    let cluster = LocalCluster::start_with(2, 1, "");
    tool(&["import", &url_of(&source), &cluster.address(1)]);
    tool(&["import", &format!("redis://{}", cluster.address(2)), &target.address.to_string()]);
    assert_eq!(digest(&target), digest(&source));
}

#[test]
#[ignore = "needs the oracles"]
fn every_type_of_redis_and_valkey_arrives_equal() {
    for oracle in ["redis-7.0", "redis-8.8", "valkey-9.1"] {
        let (source, target) = (start_program(oracle, &[]), server_with(&[], &[]));
        fill(&mut connect(&source), Abilities::of(oracle)).unwrap();
        tool(&["import", &url_of(&source), &target.address.to_string()]);
        same(&mut connect(&source), &mut connect(&target), Abilities::of(oracle)).unwrap();
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_rule_that_the_dump_of_a_series_lacks_is_named() {
    let (source, target) = (start_program("redis-stack", &[]), server_with(&[], &[]));
    for command in
        ["TS.ADD raw 1 2", "TS.CREATE sums", "TS.CREATERULE raw sums AGGREGATION sum 5", "JSON.SET list $ [1]"]
    {
        ask_ok(&mut connect(&source), command);
    }
    let (url, address) = (url_of(&source), target.address.to_string());
    assert_has(&failing_tool(&["import", &url, &address]), "the rules of the series 'raw'");
    tool(&["import", &url, &address, "--accept-loss"]);
    let mut client = connect(&target);
    assert_eq!([ask(&mut client, "TS.GET raw"), ask(&mut client, "JSON.GET list")], ["1 2", "[1]"]);
}
