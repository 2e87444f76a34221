//! Files of Redis, Valkey and Simurgh give equal values in each kind of target.

use super::{digest, library, path_in, save, server_with};
use crate::cluster::keys::keys_below;
use simurgh_tests::client::TestClient;
use simurgh_tests::everything::{Abilities, contents, fill, same};
use simurgh_tests::kit::{ask_ok, assert_has, connect, failing_tool, run_background_job, start_program, tool};
use simurgh_tests::nodes::LocalCluster;
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::collections::BTreeMap;

/// The digest and the expiry of each key in the databases that are filled.
fn digests(primaries: &mut [TestClient]) -> BTreeMap<(u8, Vec<u8>), String> {
    let mut all = BTreeMap::new();
    for (index, database) in (0..primaries.len()).flat_map(|index| [(index, 0), (index, 15)]) {
        let client = &mut primaries[index];
        ask_ok(client, &format!("SELECT {database}"));
        let RespValue::Array(keys) = client.ask(&["KEYS", "*"]).unwrap() else { panic!("KEYS gives an array") };
        for key in keys {
            let RespValue::Bulk(key) = key else { panic!("a key is a string") };
            let digest = ask_ok(client, &[&b"DEBUG"[..], b"DIGEST-VALUE", &key]);
            let expiry = ask_ok(client, &[&b"PEXPIRETIME"[..], &key]);
            all.insert((database, key), format!("{digest} {expiry}"));
        }
    }
    all
}

/// An oracle with every type in the databases 0 and 15. To save time, the latter lacks the large hashes.
fn filled(oracle: &str) -> Server {
    let source = start_program(oracle, &[]);
    let mut client = connect(&source);
    fill(&mut client, Abilities::of(oracle)).unwrap();
    for command in ["SELECT 3", "FLUSHDB", "SELECT 15", "DEL hash:many fields:many"] {
        ask_ok(&mut client, command);
    }
    source
}

#[test]
#[ignore = "needs the oracles"]
fn files_of_redis_and_valkey_give_equal_values_in_a_node_a_group_and_a_cluster() {
    let node = server_with(&[], &[]);
    let cluster = LocalCluster::start_with(2, 2, "enable-debug-command yes\ncluster-databases 16");
    let group = LocalCluster::start_group(2, "enable-debug-command yes\ngroup-timeout-ms 3000");
    let primary = group.primary();
    for oracle in ["redis-7.0", "redis-8.8", "valkey-9.1"] {
        let source = filled(oracle);
        let file = save(&source);
        tool(&["import", &file, &node.address.to_string()]);
        same(&mut connect(&source), &mut connect(&node), Abilities::of(oracle)).unwrap();
        let expected = digests(&mut [connect(&node)]);
        let targets = [
            (group.address(3 - primary), vec![group.client(primary)]),
            (cluster.address(2), vec![cluster.client(1), cluster.client(2)]),
        ];
        let mut used = vec![connect(&node)];
        for (address, mut primaries) in targets {
            assert_has(
                &tool(&["import", &file, &address]),
                &format!("Imported {} keys and 1 library.", expected.len()),
            );
            assert_eq!(digests(&mut primaries), expected, "{oracle} into {address}");
            used.extend(primaries);
        }
        for client in &mut used {
            assert_eq!(ask_ok(client, "FCALL one 0"), "1");
            ask_ok(client, "FLUSHALL");
            ask_ok(client, "FUNCTION FLUSH");
        }
    }
}

#[test]
#[ignore = "needs the oracles"]
fn redis_takes_the_values_that_it_can_read() {
    let (source, abilities) = (filled("valkey-9.1"), Abilities::of("valkey-9.1"));
    let (file, new, old) = (save(&source), start_program("redis-8.8", &[]), start_program("redis-7.0", &[]));
    tool(&["import", &file, &new.address.to_string()]);
    same(&mut connect(&source), &mut connect(&new), abilities).unwrap();
    assert_has(&failing_tool(&["import", &file, &old.address.to_string()]), "cannot read the type of the key");
    assert!(contents(&mut connect(&old), abilities).unwrap().is_empty());
    tool(&["import", &file, &old.address.to_string(), "--pattern", "set:*"]);
    assert_eq!(ask_ok(&mut connect(&old), "SCARD set:few"), "4");
}

#[test]
fn a_backup_is_imported_with_its_increments() {
    let base = ["RPUSH list a b", "SET gone 1", "BF.ADD filter a", "SELECT 2", "SET lasting 1 PXAT 9000000000123"];
    for engine in ["none", "fjall"] {
        let source =
            server_with(&["--appendonly", "yes", "--appendfsync", "always", "--storage-engine", engine], &base);
        let mut client = connect(&source);
        run_background_job(&mut client, "BGREWRITEAOF");
        for command in ["RPUSH list c", "DEL gone", "SWAPDB 2 5", "INCR count", &library("late", "late", 7)] {
            ask_ok(&mut client, command);
        }
        let (backup, target) = (path_in(&source, "backup"), server_with(&[], &[]));
        tool(&["backup", &path_in(&source, "appendonlydir"), &backup]);
        assert_has(&tool(&["import", &backup, &target.address.to_string()]), "Imported 4 keys and 1 library.");
        assert_eq!(digest(&target), digest(&source), "{engine}");

        let files = std::fs::read_dir(&backup).unwrap().map(|entry| entry.unwrap().path());
        let increment = files.filter(|path| path.to_string_lossy().ends_with(".incr.aof")).max().unwrap();
        let bytes = std::fs::read(&increment).unwrap();
        std::fs::write(&increment, &bytes[..bytes.len() / 2]).unwrap();
        ask_ok(&mut connect(&target), "FLUSHALL");
        assert_has(&failing_tool(&["import", &backup, &target.address.to_string()]), "nothing was imported");
        assert_eq!(ask_ok(&mut connect(&target), "DBSIZE"), "0");
    }
}

#[test]
fn the_backup_of_a_cluster_is_imported_into_one_node() {
    let (source, keys, target) = (LocalCluster::start_with(2, 2, ""), keys_below(16384, 50), server_with(&[], &[]));
    source.router().fill(&keys, 1);
    source.ask_all(&library("shared", "shared", 1));
    let backup = source.path("backup");
    tool(&["cluster", "backup", &source.address(1), &backup]);
    assert_has(&tool(&["import", &backup, &target.address.to_string()]), "Imported 50 keys and 1 library.");
    let mut client = connect(&target);
    keys.iter().for_each(|key| assert_eq!(ask_ok(&mut client, &["GET", key]), *key));
}
