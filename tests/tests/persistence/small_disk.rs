//! Real file systems of a few megabytes: a small data set keeps working on one, and a full one loses nothing.

use super::full_disk::write_until_the_log_fails;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info, info_number, read, run_background_job, send_pipeline, wait_for_info,
    wait_for_reply,
};
use simurgh_tests::nodes::free_port;
use simurgh_tests::server::{Program, Server};
use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};

/// A small file system in a mount namespace, which needs no privileges. A shell keeps the namespace alive.
struct SmallFileSystem {
    folder: String,
    shell: Child,
}

impl SmallFileSystem {
    fn mount(name: &str, megabytes: usize) -> Self {
        let folder = format!("{}/simurgh-{name}-{}", std::env::temp_dir().display(), std::process::id());
        std::fs::create_dir_all(&folder).expect("a folder");
        let script = r#"mount -t tmpfs -o size="$1"m tmpfs "$0" && echo && read line"#;
        let mut unshare = Command::new("unshare");
        unshare.args(["--map-root-user", "--mount", "sh", "-c", script, &folder, &megabytes.to_string()]);
        let mut shell = unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("unshare is installed");
        shell.stdout.take().unwrap().read_exact(&mut [0]).expect("this machine permits mount namespaces");
        Self { folder, shell }
    }

    fn start_server(&self, options: &[&str]) -> Server {
        let wrapper = ["nsenter", "--user", "--mount", "--preserve-credentials", "-t", &self.shell.id().to_string()];
        let options = [&["--dir", &self.folder, "--appendonly", "yes"], options].concat();
        Server::start_wrapped(&Program::Ours, &options, &wrapper).expect("the server starts")
    }

    /// The path of a file from outside the namespace.
    fn path(&self, name: &str) -> String {
        format!("/proc/{}/root{}/{name}", self.shell.id(), self.folder)
    }
}

impl Drop for SmallFileSystem {
    fn drop(&mut self) {
        // `wait` closes the shell's input, which ends it.
        let _ = self.shell.wait();
        let _ = std::fs::remove_dir(&self.folder);
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_full_file_system_refuses_writes_until_space_is_freed() {
    let disk = SmallFileSystem::mount("full", 2);
    // Without rewrites for room, which would compress these values.
    let mut server = disk.start_server(&["--auto-aof-rewrite-percentage", "0"]);
    let mut client = connect(&server);
    run_background_job(&mut client, "BGSAVE");
    std::fs::write(disk.path("others"), vec![1; 1 << 20]).expect("room");
    let (acknowledged, mut writer) = write_until_the_log_fails(&server);
    assert_has(&ask(&mut client, "SET another 1"), "MISCONF Errors writing to the AOF file");
    // It begins when what is waiting for the old file has fitted.
    ask_ok(&mut client, "BGREWRITEAOF");
    assert_eq!(info(&mut client, "aof_rewrite_in_progress"), "1");
    std::fs::remove_file(disk.path("others")).expect("it is there");
    assert_eq!(read(&mut writer), "OK");
    wait_for_reply(&mut client, "SET last 1", "OK");
    wait_for_info(&mut client, "aof_rewrite_in_progress", "0");
    server.kill();
    server.launch().expect("it comes back");
    assert_eq!(ask(&mut connect(&server), "DBSIZE"), (acknowledged + 2).to_string());
}

#[test]
#[ignore = "needs user namespaces"]
fn a_node_of_a_cluster_saves_its_state_on_a_full_file_system() {
    let disk = SmallFileSystem::mount("state", 2);
    let server = disk.start_server(&["--cluster-enabled", "yes", "--group-port", &free_port().to_string()]);
    let mut client = connect(&server);
    ask_ok(&mut client, "CLUSTER ADDSLOTS 0");
    let mut others = std::fs::File::create(disk.path("others")).expect("room");
    while others.write_all(&[1; 4096]).is_ok() {}
    for slot in 1..20 {
        assert_eq!(ask(&mut client, &format!("CLUSTER ADDSLOTS {slot}")), "OK");
    }
}

/// Overwrites ten keys with `megabytes` in all, as fast as the server answers. Returns their last value.
fn overwrite(server: &Server, megabytes: usize) -> String {
    let mut client = connect(server);
    let keys: Vec<String> = (0..10).map(|key| format!("key:{key}")).collect();
    let mut value = String::new();
    for round in 0..megabytes * 10 {
        value = format!("{round:010}").repeat(1000);
        let requests: Vec<[&str; 3]> = keys.iter().map(|key| ["SET", key, &value]).collect();
        send_pipeline(&mut client, &requests.iter().map(|request| &request[..]).collect::<Vec<_>>());
        for _ in &keys {
            assert_eq!(read(&mut client), "OK", "in round {round}");
        }
    }
    value
}

#[test]
#[ignore = "needs user namespaces"]
fn a_small_data_set_is_overwritten_without_end_on_a_small_disk() {
    for (options, megabytes) in [(&[][..], 4), (&["--appendfsync", "always"], 4), (&["--storage-engine", "fjall"], 16)]
    {
        let disk = SmallFileSystem::mount("overwritten", megabytes);
        let mut server = disk.start_server(options);
        let value = overwrite(&server, 3 * megabytes);
        server.kill();
        server.launch().expect("it comes back");
        assert_eq!(ask(&mut connect(&server), "GET key:9"), value, "{options:?}");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_log_of_overwrites_makes_room_on_a_disk_that_others_have_filled() {
    let disk = SmallFileSystem::mount("filled", 8);
    let mut server = disk.start_server(&[]);
    let value = overwrite(&server, 3);
    std::fs::write(disk.path("others"), vec![1; 8 << 20]).expect_err("it fills the disk");
    assert_eq!(ask(&mut connect(&server), &["SET", "key:0", &value]), "OK");
    let value = overwrite(&server, 6);
    server.kill();
    server.launch().expect("it comes back");
    assert_eq!(ask(&mut connect(&server), "GET key:9"), value);
}

/// Sets these keys to 10 KB each, in one pipeline. Returns whether all were taken.
fn set_large(client: &mut simurgh_tests::client::TestClient, keys: std::ops::Range<usize>) -> bool {
    let value = "v".repeat(10_000);
    let keys: Vec<String> = keys.map(|key| key.to_string()).collect();
    let requests: Vec<[&str; 3]> = keys.iter().map(|key| ["SET", key, &value]).collect();
    send_pipeline(client, &requests.iter().map(|request| &request[..]).collect::<Vec<_>>());
    keys.iter().filter(|_| read(client) == "OK").count() == keys.len()
}

#[test]
#[ignore = "needs user namespaces"]
fn large_groups_leave_the_room_of_a_rewrite() {
    for (clients, save_points) in [(8, ""), (30, ""), (8, "1 1"), (30, "1 1")] {
        let disk = SmallFileSystem::mount("groups", 8);
        let mut server = disk.start_server(&["--rdbcompression", "no"]);
        assert!(set_large(&mut connect(&server), 0..200));
        // An early rewrite may still run.
        wait_for_reply(&mut connect(&server), "SAVE", "OK");
        assert_eq!(ask(&mut connect(&server), &["CONFIG", "SET", "save", save_points]), "OK");
        std::thread::scope(|scope| {
            for mut client in (0..clients).map(|_| connect(&server)) {
                // Writes may be refused while a new base stands in for a group.
                scope.spawn(move || (0..20).for_each(|round| _ = set_large(&mut client, round * 10..round * 10 + 10)));
            }
        });
        wait_for_reply(&mut connect(&server), "SET last 1", "OK");
        server.kill();
        server.launch().expect("it comes back");
        assert_eq!(ask(&mut connect(&server), "DBSIZE"), "201");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_replica_follows_on_a_small_disk() {
    let primary = simurgh_tests::kit::start(&["--repl-diskless-sync-delay", "0"]);
    let disk = SmallFileSystem::mount("replica", 4);
    let replica = disk.start_server(&[]);
    let mut client = connect(&replica);
    ask_ok(&mut client, &format!("REPLICAOF {} {}", primary.address.ip(), primary.address.port()));
    wait_for_info(&mut client, "master_link_status", "up");
    let value = overwrite(&primary, 12);
    wait_for_reply(&mut client, "GET key:9", &value);
    assert!(info_number(&mut client, "aof_rewrites") > 1);
}

#[test]
#[ignore = "needs user namespaces"]
fn a_transaction_that_is_larger_than_the_disk_is_kept_by_a_new_base() {
    let disk = SmallFileSystem::mount("transaction", 2);
    let mut server = disk.start_server(&[]);
    let script = "for i = 1, 300 do redis.call('SET', KEYS[1], string.rep('x', 10000) .. i) end return 'done'";
    assert_eq!(ask(&mut connect(&server), &["EVAL", script, "1", "key"]), "done");
    server.kill();
    server.launch().expect("it comes back");
    assert_eq!(ask(&mut connect(&server), "GETRANGE key -3 -1"), "300");
}
