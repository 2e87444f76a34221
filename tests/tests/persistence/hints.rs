//! The graph of a vector field outlasts a restart, and a bad hint costs only time.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, read, send, start, wait_for_info, wait_until};
use simurgh_tests::server::Server;
use std::fs;
use std::path::PathBuf;

const DOCUMENTS: u32 = 1200;
const VECTOR: &str = "TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2";

fn vector(seed: u32) -> Vec<u8> {
    let mixed = (u64::from(seed) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ mixed >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    (0..4).flat_map(|part| f32::from((mixed >> (16 * part)) as u16).to_le_bytes()).collect()
}

fn write(client: &mut TestClient, numbers: std::ops::Range<u32>, shift: u32) {
    for number in numbers.clone() {
        send(client, [b"HSET", format!("d:{number}").as_bytes(), b"v", &vector(number + shift)]);
    }
    numbers.for_each(|_| drop(read(client)));
}

/// The five nearest keys of 20 vectors.
fn nearest(client: &mut TestClient, index: &str) -> Vec<String> {
    let mut hits = Vec::new();
    for seed in 100_000..100_020 {
        let query = ["FT.SEARCH", index, "*=>[KNN 5 @v $q]", "NOCONTENT", "DIALECT", "2", "PARAMS", "2", "q"];
        let words: Vec<Vec<u8>> = query.iter().map(|word| word.as_bytes().to_vec()).chain([vector(seed)]).collect();
        hits.extend(ask_ok(client, &words).split(' ').skip(1).map(|key| format!("{seed} {key}")));
    }
    hits
}

/// Waits until the graph is whole, and compares its answers with those of the exact index.
#[track_caller]
fn assert_good_recall(server: &Server) {
    let mut client = connect(server);
    wait_for_info(&mut client, "search_building_indexes", "0");
    let exact = nearest(&mut client, "exact");
    wait_for_info(&mut client, "search_pending_vectors", "0");
    let found = nearest(&mut client, "graph").iter().filter(|hit| exact.contains(hit)).count();
    assert!(exact.len() == 100 && found >= 97, "{found}");
}

fn hints(server: &Server) -> Vec<PathBuf> {
    let files = fs::read_dir(server.folder().join("index-hints")).into_iter().flatten().map(|entry| entry.unwrap());
    files.filter(|entry| !entry.file_name().to_string_lossy().starts_with("temp-")).map(|entry| entry.path()).collect()
}

/// How many vectors have kept their links at each start.
fn kept(server: &Server) -> Vec<u32> {
    let count = |line: &str| line.split_once(" vectors of the index graph")?.0.rsplit(' ').next()?.parse().ok();
    server.whole_log().lines().filter_map(count).collect()
}

#[test]
fn a_restart_keeps_the_links_and_survives_a_stale_and_a_damaged_hint() {
    let mut server = start(&["--appendonly", "yes"]);
    let mut client = connect(&server);
    ask_ok(
        &mut client,
        &format!("FT.CREATE graph SCHEMA v VECTOR HNSW 12 {VECTOR} M 8 EF_CONSTRUCTION 24 EF_RUNTIME 30"),
    );
    ask_ok(&mut client, &format!("FT.CREATE exact SCHEMA v VECTOR FLAT 6 {VECTOR}"));
    write(&mut client, 0..DOCUMENTS, 0);
    assert_good_recall(&server);
    let index_bytes = info_number(&mut client, "search_used_memory_indexes");
    assert!(index_bytes > 100_000 && info_number(&mut client, "used_memory_dataset") > index_bytes);
    wait_until("the graph is saved", || hints(&server).len() == 1);

    // Only the stop can save these, since the indexer rests after a save.
    write(&mut client, DOCUMENTS..DOCUMENTS + 50, 0);
    assert_good_recall(&server);
    server.shut_down().unwrap();
    server.launch().unwrap();
    assert_good_recall(&server);
    wait_until("the hint is adopted", || kept(&server).len() == 1);
    assert!(kept(&server)[0] >= DOCUMENTS + 40, "{:?}", kept(&server));

    write(&mut connect(&server), 0..100, 5000);
    server.kill();
    server.launch().unwrap();
    assert_good_recall(&server);
    wait_until("the stale hint is adopted", || kept(&server).len() == 2);
    assert!((1000..=DOCUMENTS - 50).contains(&kept(&server)[1]), "{:?}", kept(&server));

    server.kill();
    let mut bytes = fs::read(&hints(&server)[0]).unwrap();
    bytes[5000] ^= 1;
    fs::write(&hints(&server)[0], bytes).unwrap();
    server.launch().unwrap();
    assert_good_recall(&server);
    wait_until("the damage is logged", || server.has_logged("the hint is damaged"));

    assert_eq!(ask(&mut connect(&server), "FT.DROPINDEX graph"), "OK");
    wait_until("the hint is deleted", || hints(&server).is_empty());
}
