//! The backlog beyond memory, from the append-only file.

use super::group::Peer;
use super::primary::{bytes, line, request};
use simurgh_tests::kit::{ask, run_background_job, wait_until};

const SMALL_BACKLOG: &str = "--appendonly yes --repl-backlog-size 16kb --repl-ping-replica-period 1000";

/// About 750 kB of changes, mixed with everything that the file lacks or has in addition.
fn write_mixed(primary: &mut Peer) {
    for round in 0..12 {
        let value = "#OFFSET:1\r\n".repeat(if round == 5 { 35_000 } else { 3000 });
        ask(&mut primary.client, &["APPEND", "k", &value]);
        for command in
            format!("PUBLISH c m;WAIT 9 1;MULTI;INCR n;SELECT {};PUBLISH c t;INCR n;EXEC", round % 3).split(';')
        {
            primary.ask(command);
        }
    }
}

#[test]
#[ignore = "needs the release build"]
fn the_files_give_the_same_bytes_as_memory_did_also_during_a_rewrite() {
    for mode in ["always", "everysec"] {
        let mut primary = Peer::ours(&format!("{SMALL_BACKLOG} --appendfsync {mode} --aof-timestamp-enabled yes"));
        write_mixed(&mut primary);
        let (mut live, first) = request(&primary, "PSYNC ? -1");
        let [_, id, start] = first.split(' ').collect::<Vec<_>>()[..] else { panic!("{first}") };
        let (start, snapshot) = (start.parse::<u64>().unwrap(), line(&mut live)[1..].parse().unwrap());
        bytes(&mut live, snapshot);
        write_mixed(&mut primary);
        primary.ask("CONFIG SET rdb-key-save-delay 100000000");
        primary.ask("BGREWRITEAOF");
        write_mixed(&mut primary);
        let length = primary.info("master_repl_offset").parse::<u64>().unwrap() - start;
        let stream = bytes(&mut live, length);
        assert!(primary.info("repl_backlog_histlen").parse::<u64>().unwrap() < 40_000);
        for skipped in [0, 1, 23, 33_060, length / 2, length - 100_000] {
            let (mut link, first) = request(&primary, &format!("PSYNC {id} {}", start + skipped + 1));
            assert_eq!(first, "+CONTINUE", "{mode}, {skipped}");
            assert!(bytes(&mut link, length - skipped) == stream[skipped as usize..], "{mode}, {skipped}");
        }
    }
}

fn damage_increment(primary: &mut Peer) {
    let file = std::fs::File::options().write(true).open(primary.server.aof_folder().join("appendonly.aof.1.incr.aof"));
    std::os::unix::fs::FileExt::write_all_at(&file.unwrap(), b"?", 400_000).unwrap();
}

#[test]
fn an_absent_replica_needs_a_full_sync_only_if_the_files_are_gone_or_damaged() {
    let rewrite: fn(&mut Peer) = |primary| run_background_job(&mut primary.client, "BGREWRITEAOF");
    for (meanwhile, full_syncs) in [(rewrite, "2"), (damage_increment, "2"), (write_mixed, "1")] {
        let mut primary = Peer::ours(SMALL_BACKLOG);
        let mut replica = primary.replica("--appendonly yes");
        replica.server.shut_down().unwrap();
        primary.wait_for("connected_slaves", "0");
        write_mixed(&mut primary);
        meanwhile(&mut primary);
        write_mixed(&mut primary);
        replica.launch();
        replica.assert_copy_of(&mut primary);
        assert_eq!(primary.info("sync_full"), full_syncs);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn writes_beyond_the_output_limit_do_not_restart_a_full_sync() {
    let (mut primary, mut replica) = (Peer::ours(SMALL_BACKLOG), Peer::of("redis-8.2", ""));
    primary.ask("DEBUG POPULATE 2000");
    primary.ask("CONFIG SET client-output-buffer-limit \"replica 32kb 0 0\" rdb-key-save-delay 1000");
    replica.follow(primary.port());
    wait_until("the snapshot starts", || primary.info("repl_backlog_active") == "1");
    write_mixed(&mut primary);
    replica.catch_up(&mut primary);
    replica.ask("SELECT 2");
    assert!(replica.ask("MGET k n") == primary.ask("MGET k n"));
    assert_eq!(primary.info("sync_full"), "1");
    assert!(primary.server.has_logged("continues from the append-only file"));
}
