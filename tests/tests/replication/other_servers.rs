//! The append-only files in `tests/other-servers` give the answers that their real servers gave.

use super::group::Peer;
use simurgh_tests::kit::{assert_has, failing_tool};
use simurgh_tests::server::repository;
use std::fs;

/// A server that does not run.
fn with_files_of(name: &str) -> Peer {
    let recorded = repository().join("tests/other-servers").join(name);
    let mut ours = Peer::ours("--appendonly yes");
    ours.server.kill();
    let folder = ours.server.folder().join("appendonlydir");
    fs::remove_dir_all(&folder).unwrap();
    fs::create_dir(&folder).unwrap();
    for file in fs::read_dir(recorded.join("appendonlydir")).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), folder.join(file.file_name())).unwrap();
    }
    ours
}

/// Starts twice, because the second start finds the other server's records in files that have become ours.
fn start_on(name: &str) -> Peer {
    let mut ours = with_files_of(name);
    let answers = fs::read_to_string(repository().join("tests/other-servers").join(name).join("answers.txt")).unwrap();
    let check = |ours: &mut Peer| {
        for (request, answer) in answers.lines().map(|line| line.split_once(" => ").unwrap()) {
            assert_eq!(ours.ask(request), answer, "{request}");
        }
    };
    ours.launch();
    check(&mut ours);
    assert_eq!(ours.ask("JSON.SET own $ {}"), "OK");
    assert_eq!(ours.ask("JSON.MSET own $.a 1 own $.a 2"), "OK");
    assert!(ours.server.terminate().unwrap().success());
    ours.launch();
    check(&mut ours);
    assert_eq!(ours.ask("JSON.GET own a"), "2");
    ours
}

#[test]
fn the_files_of_redis_stack_load() {
    let info = start_on("redis-stack-7.4").ask("FT.INFO vectors");
    assert_has(&info, "FLAT data_type FLOAT16 dim 44 distance_metric IP");
}

#[test]
fn the_files_of_redis_8_load() {
    let mut ours = start_on("redis-8.10");
    assert_has(&ours.ask("FT.INFO books"), "indexes_all true");
    let info = ours.ask("FT.INFO vectors");
    assert_has(&info, "FLAT data_type INT8 dim 44 distance_metric IP");
    assert_has(&info, "HNSW data_type FLOAT64 dim 44 distance_metric IP M 7 ef_construction 77");
    assert_has(&info, "graph_max_degree 22 construction_window_size 55");
}

#[test]
fn a_log_that_an_earlier_release_has_continued_keeps_its_result() {
    let mut ours = with_files_of("redis-stack-7.4");
    ours.server.options.extend(["--accept-loss".into(), "yes".into()]);
    let id = format!(" simurgh-replid {}\n", "a".repeat(40));
    let manifest = ours.server.folder().join("appendonlydir/appendonly.aof.manifest");
    fs::write(&manifest, fs::read_to_string(&manifest).unwrap().replacen('\n', &id, 1)).unwrap();
    for _ in 0..2 {
        ours.launch();
        assert_eq!(ours.ask("EXISTS emptied"), "0");
        assert!(ours.server.terminate().unwrap().success());
    }
}

#[test]
fn a_bloom_filter_whose_rate_redis_8_has_lowered_stops_the_move() {
    for request in ["BF.RESERVE loose 0.5 100", "bf.insert loose ERROR 0.26 ITEMS a"] {
        let ours = with_files_of("redis-8.10");
        let folder = ours.server.folder();
        let log = folder.join("appendonlydir/appendonly.aof.2.incr.aof");
        let words: Vec<_> = request.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        fs::write(log, format!("*{}\r\n{}", words.len(), words.concat())).unwrap();
        let target = Peer::ours("");
        let refusal = failing_tool(&["import", folder.to_str().unwrap(), &target.server.address.to_string()]);
        assert_has(&refusal, "'loose'");
        assert_has(&refusal, "may have lowered its error rate");
    }
}

#[test]
fn the_files_of_valkey_load() {
    assert_eq!(start_on("valkey-json-1.0").ask("TYPE emptied"), "ReJSON-RL");
}
