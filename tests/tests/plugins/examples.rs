//! The examples answer alike in both languages.

use super::fixture::{LANGUAGES, load_examples, server_with};
use simurgh_tests::kit::{ask, wait_for_reply};

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn the_limiter_refuses_beyond_its_capacity_and_its_key_expires() {
    for language in LANGUAGES {
        let (_server, mut client) = server_with("");
        load_examples(&mut client, language);
        for left in [2, 1, 0] {
            assert_eq!(ask(&mut client, "LIMIT.TAKE k 3 3000000"), format!("1 {left} 0"), "{language}");
        }
        let wait_ms: u64 = ask(&mut client, "LIMIT.TAKE k 3 3000000").strip_prefix("0 0 ").unwrap().parse().unwrap();
        assert!((900_000..=1_000_000).contains(&wait_ms), "{language}: {wait_ms}");
        for wrong in ["0 1", "1001 1", "-1 1", "1 x", "1 999999999999999"] {
            assert!(
                ask(&mut client, &format!("LIMIT.TAKE k {wrong}")).starts_with("ERR capacity"),
                "{language}: {wrong}"
            );
        }
        assert_eq!(ask(&mut client, "LIMIT.TAKE short 1 5"), "1 0 0");
        wait_for_reply(&mut client, "EXISTS short", "0");
    }
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn both_histograms_give_the_same_replies_and_values() {
    let numbers = (0..300u64).map(|step| (step.pow(6) + step).to_string()).collect::<Vec<_>>().join(" ");
    let mut requests = vec![format!("HIST.ADD a {numbers}"), "HIST.ADD b 0 15 16 17 999999999999999".to_owned()];
    let others = ["HIST.MERGE a b", "HIST.MERGE b b", "HIST.MERGE c none", "HIST.ADD a 1 x", "HIST.PERCENTILE none 5"];
    requests.extend(others.map(String::from));
    requests.extend((0..=101).map(|percent| format!("HIST.PERCENTILE a {percent}")));
    requests.extend(["DBSIZE", "DEBUG DIGEST"].map(String::from));
    let [lua, wasm] = LANGUAGES.map(|language| {
        let (_server, mut client) = server_with("");
        load_examples(&mut client, language);
        requests.iter().map(|request| ask(&mut client, request)).collect::<Vec<_>>()
    });
    assert_eq!(lua, wasm);
    assert_eq!(lua[..5], ["OK"; 5]);
    assert_eq!(lua[lua.len() - 2], "2");
}
