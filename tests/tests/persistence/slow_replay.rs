//! A log that is short, but slow to replay.

use simurgh_tests::kit::{ask, ask_ok, connect, start};

#[test]
#[ignore = "needs the release build"]
fn a_stop_leaves_no_vectors_to_be_linked_again() {
    let mut server = start(&["--appendonly", "yes"]);
    let mut client = connect(&server);
    for name in 0..1500 {
        let values: String = (1..=32).map(|at| format!(" {}", (name + 7) * at * at % 1009 - 500)).collect();
        ask_ok(&mut client, &format!("VADD v VALUES 32{values} {name}"));
    }
    let digest = ask(&mut client, "DEBUG DIGEST");
    assert!(server.terminate().unwrap().success());
    for file in std::fs::read_dir(server.folder().join("appendonlydir")).unwrap() {
        let bytes = std::fs::read(file.unwrap().path()).unwrap_or_default();
        assert!(!String::from_utf8_lossy(&bytes).contains("VADD\r\n"));
    }
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "DEBUG DIGEST"), digest);
}
