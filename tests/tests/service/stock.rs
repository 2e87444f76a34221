//! Configurations as packages and charts ship them. Options move only the address and the absolute paths into the test's folder.

use super::site::Site;
use simurgh_tests::kit::{ask, assert_has};
use simurgh_tests::server::oracles;
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

const LOCAL: &str = "redis.conf --dir . --pidfile pid --logfile log";

fn stock(name: &str) -> String {
    std::fs::read_to_string(oracles().join(format!("configs/{name}.conf"))).expect("run tests/oracles/install")
}

fn keeps_data_over_sigterm(site: &mut Site, name: &str) {
    site.write("redis.conf", stock(name));
    let arguments = format!("{LOCAL} --daemonize no");
    let mut client = site.start(&arguments);
    assert_eq!(ask(&mut client, "CONFIG GET save"), "save 3600 1 300 100 60 10000");
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    site.stop();
    assert_eq!(ask(&mut site.start(&arguments), "GET key"), "value", "{name}");
}

#[test]
#[ignore = "needs the oracles"]
fn stock_files_start_and_keep_data_over_sigterm() {
    keeps_data_over_sigterm(&mut Site::new("redis-8.2"), "redis-8.2");
    for name in ["redis-6.2", "debian", "redis-8.2", "redis-8.8", "valkey"] {
        keeps_data_over_sigterm(&mut Site::new("ours"), name);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_stock_file_starts_without_root() {
    let mut site = Site::new("ours");
    if site.folder.metadata().unwrap().uid() == 0 {
        chown(&site.folder, Some(65534), None).unwrap();
        // The user may have no access to the folder of the binary.
        let script = r#"cp "$0" server && exec setpriv --reuid=65534 --regid=65534 --clear-groups ./server "$@""#;
        site.wrap(&["sh", "-c", script]);
    }
    keeps_data_over_sigterm(&mut site, "redis-8.2");
}

#[test]
#[ignore = "needs the oracles"]
fn debians_file_under_systemd_reports_ready_from_the_foreground() {
    for options in ["--supervised systemd --daemonize no", "--supervised auto"] {
        let mut site = Site::new("ours");
        site.write("redis.conf", stock("debian"));
        let installed = site.folder.join("redis-server");
        symlink(&site.program, &installed).unwrap();
        site.program = installed;
        let path = site.folder.join("notify");
        let systemd = UnixDatagram::bind(&path).unwrap();
        systemd.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        site.wrap(&[&format!("NOTIFY_SOCKET={}", path.display())]);
        site.start(&format!("{LOCAL} {options}"));
        let mut message = [0; 256];
        let length = systemd.recv(&mut message).unwrap();
        assert_has(&String::from_utf8_lossy(&message[..length]), "READY=1");
        assert_eq!(site.read("pid"), format!("{}\n", site.pid()));
        assert!(!site.read("log").contains("redis-server"), "it takes itself for another server");
        site.stop();
    }
}

fn the_command_line_of_the_bitnami_chart_starts(program: &str) {
    let mut site = Site::new(program);
    site.write("data/mounted", "");
    site.write("redis.conf", "appendonly yes\nsave \"\"\n");
    site.write("master.conf", "dir data\nrename-command FLUSHDB \"\"\nrename-command FLUSHALL \"\"\n");
    let mut client = site.start("--requirepass pw --masterauth pw --include redis.conf --include master.conf");
    assert_eq!(ask(&mut client, "AUTH pw"), "OK");
    assert_has(&ask(&mut client, "FLUSHALL"), "ERR unknown command 'FLUSHALL'");
    assert!(site.has("data/appendonlydir"));
}
test_ours_and!(["redis-8.2"], the_command_line_of_the_bitnami_chart_starts);

#[test]
fn modules_bundled_with_redis_8_are_a_warning_and_others_are_refused() {
    let mut site = Site::new("ours");
    assert_has(&site.refusal("--loadmodule modules/mine.so"), "remove this line");
    assert_has(&site.refusal("--search-ext-load mine.so"), "built in, but have no such setting");
    let modules = "--loadmodule modules/rejson.so --loadmodule redisearch.so MINPREFIX 3";
    let mut client = site.start(&format!("{modules} --search-workers 4 --search-timeout 500"));
    assert_eq!(ask(&mut client, "CONFIG GET search-timeout"), "search-timeout 500");
    site.wait_for_output("search-workers has no effect");
    assert_eq!(ask(&mut client, "CONFIG GET search-min-prefix"), "search-min-prefix 3");
    site.wait_for_output("loadmodule has no effect");
}
