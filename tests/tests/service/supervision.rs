//! A panic in each actor and task has the effect that its policy states.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, info_field, wait_for_reply, wait_until};

const OPTIONS: &str = "--enable-debug-command yes --appendfsync always";

fn with_policy(client: &mut TestClient, policy: &str) -> Vec<String> {
    let info = ask(client, "INFO actors");
    let lines = info.lines().filter(|line| line.contains(&format!("policy={policy},")));
    lines.filter_map(|line| Some(line.strip_prefix("actor_")?.split_once(':')?.0.to_owned())).collect()
}

#[test]
fn tasks_begin_anew_after_a_panic() {
    let mut site = Site::new("ours");
    let mut client = site.start(OPTIONS);
    wait_until("the tasks run", || with_policy(&mut client, "restart").len() >= 6);
    for name in with_policy(&mut client, "restart") {
        assert_eq!(ask(&mut client, &format!("DEBUG PANIC-TASK {name}")), "OK");
        wait_until(&format!("{name} runs again"), || {
            let info = ask(&mut client, "INFO actors");
            let figures = info_field(&info, &format!("actor_{name}"));
            !figures.contains("running=0") && !figures.ends_with("restarts=0")
        });
    }
    assert_eq!(ask(&mut client, "SET key value PX 1"), "OK");
    wait_for_reply(&mut client, "DBSIZE", "0");
    assert_has(&ask(&mut client, "DEBUG PANIC-TASK nothing"), "no such task");
}

#[test]
fn the_panic_of_an_actor_stops_the_server_and_loses_no_write() {
    let mut site = Site::new("ours");
    for (count, name) in (1..).zip(["log_writer", "log_on_core", "snapshotter", "indexer", "role"]) {
        let mut client = site.start(OPTIONS);
        wait_until("it runs", || with_policy(&mut client, "stop").iter().any(|known| known == name));
        assert_eq!(ask(&mut client, "INCR lives"), format!("{count}"));
        assert!(!ask(&mut client, &format!("DEBUG PANIC-TASK {name}")).starts_with("ERR"));
        assert!(!site.end().success());
        assert_has(&site.read("output"), &format!("{name} has failed"));
    }
}
