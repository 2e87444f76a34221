//! Damage stays local: each block of a folder of fjall is damaged in turn, by a flipped bit or by a lost sector.

use super::kit::{checkpoint, for_each, noise, restart, write_every_type};
use simurgh_tests::client::TestClient;
use simurgh_tests::failing_disk::shim;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info, start, wait_for_info, wait_for_reply, wait_until};
use simurgh_tests::server::{Program, Server};
use std::path::{Path, PathBuf};
use std::process::Command;

const SECTOR_BYTES: usize = 4096;
/// The most keys in one block.
const BLOCK_KEYS_MAX: usize = 70;
const TEXTS: usize = 600;

/// A stopped server whose data lies in one table.
struct Folder {
    server: Server,
    table: PathBuf,
    files: Vec<(PathBuf, Vec<u8>)>,
}

#[derive(Clone, Copy, Debug)]
enum Damage {
    FlippedByte(usize),
    LostSector(usize),
}

impl Damage {
    /// A sector can lie in three compressed blocks.
    fn lost_max(self) -> usize {
        BLOCK_KEYS_MAX * if matches!(self, Self::LostSector(_)) { 3 } else { 1 }
    }
}

fn files_below(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let read = |path: PathBuf| {
        if path.is_dir() { files_below(&path) } else { vec![(path.clone(), std::fs::read(path).unwrap())] }
    };
    paths.flat_map(read).collect()
}

impl Folder {
    /// `stored` writes what the table has, and `logged` what only the log has.
    fn new(stored: impl FnOnce(&mut TestClient), logged: impl FnOnce(&mut TestClient)) -> Self {
        let options = ["--storage-engine", "fjall", "--enable-debug-command", "yes", "--appendfsync", "always"];
        let mut server = Server::start_on_failing_disk(&Program::Ours, &options, &shim().unwrap()).unwrap();
        let mut client = connect(&server);
        stored(&mut client);
        checkpoint(&mut client);
        compact(&mut client);
        let folder = server.aof_folder().join("engine/records/tables");
        let tables = || Vec::from_iter(std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()));
        wait_until("the deletion of the merged tables", || tables().len() == 1);
        logged(&mut client);
        server.kill();
        Self { table: tables().remove(0), files: files_below(&server.aof_folder()), server }
    }

    fn table_bytes(&self) -> usize {
        self.files.iter().find(|(path, _)| *path == self.table).unwrap().1.len()
    }

    /// Puts the files back as they were, but for this damage.
    fn reset(&mut self, damage: Damage) {
        self.server.kill();
        std::fs::remove_dir_all(self.server.aof_folder()).unwrap();
        for (path, bytes) in &self.files {
            let mut bytes = bytes.clone();
            if let (Damage::FlippedByte(at), true) = (damage, *path == self.table) {
                bytes[at] ^= 16;
            }
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
        self.server
            .fail(&match damage {
                Damage::FlippedByte(_) => String::new(),
                Damage::LostSector(index) => format!("sector {} {}", index + 1, self.table.display()),
            })
            .unwrap();
    }

    /// Runs a tool on the same disk as the server. Returns whether it has succeeded, and what it has said.
    fn tool(&self, front: &[&str], back: &[&Path]) -> (bool, String) {
        let mut command = Command::new(Program::Ours.path().unwrap());
        command.env("LD_PRELOAD", shim().unwrap()).env("FAILING_DISK", self.server.folder().join("failing"));
        let output = command.args(front).arg(self.server.aof_folder()).args(back).output().unwrap();
        (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    /// Starts `plain` on what a salvage saves. Returns what the tool has said.
    fn salvage_into(&self, plain: &mut Server) -> (TestClient, String) {
        let dump = plain.folder().join("dump.rdb");
        plain.kill();
        let _ = std::fs::remove_file(&dump);
        let (is_done, report) = self.tool(&["convert", "--skip-damaged"], &[&dump]);
        assert!(is_done, "{report}");
        (restart(plain), report)
    }
}

fn compact(client: &mut TestClient) {
    ask_ok(client, "COMPACT");
    wait_for_info(client, "engine_compaction_in_progress", "0");
    wait_for_info(client, "engine_checkpoint_in_progress", "0");
}

fn start_plain() -> Server {
    start(&["--appendonly", "no", "--save", "", "--enable-debug-command", "yes"])
}

/// Makes each kind of record.
fn write_stock(client: &mut TestClient) {
    write_every_type(client);
    for_each(client, TEXTS, |number| format!("SET text:{number} {} PXAT 9{number:012}", noise(number, 40)));
    for_each(client, 20, |number| format!("SET apart:{number} {}", noise(number, 1000)));
    for_each(client, 20, |number| format!("TS.ADD series:{number} 1 1 LABELS id {}", noise(number, 300)));
    for_each(client, 4 * 200, |step| {
        let starts = ["RPUSH queue", "SADD members", "ZADD board 1", "XADD log * f"];
        format!("{} {}", starts[step % 4], noise(step, 100))
    });
    ask_ok(client, "JSON.SET document $ [1,2]");
    ask_ok(client, "BF.ADD filter a");
}

/// Changes keys of most kinds, in many of their pages. Returns the keys of database 0.
fn change_stock(client: &mut TestClient) -> Vec<String> {
    for_each(client, TEXTS / 4, |number| format!("{} text:{}", ["PERSIST", "GETDEL", "DEL"][number % 3], 4 * number));
    for_each(client, TEXTS / 4, |number| format!("APPEND text:{} more", 4 * number + 1));
    for_each(client, 10, |number| format!("APPEND apart:{number} more"));
    for_each(client, 20, |number| format!("HSET wide field:{number} changed field:{} too", 100 + number));
    for_each(client, 5, |number| format!("ZADD board 2 {}", noise(4 * number + 2, 100)));
    for command in [
        "LPOP queue",
        "SADD members one more",
        "SUNIONSTORE union numbers members",
        "XADD log * f v",
        "SETRANGE large 7 changed",
        "JSON.ARRAPPEND document $ 3",
        "BF.ADD filter b",
    ] {
        ask_ok(client, command);
    }
    ask(client, "KEYS *").split(' ').map(str::to_owned).collect()
}

fn digests(client: &mut TestClient, keys: &[String]) -> Vec<String> {
    for_each(client, keys.len(), |number| format!("DEBUG DIGEST-VALUE {}", keys[number]))
}

/// `damages` gets the length of the table.
fn sweep(damages: impl FnOnce(usize) -> Vec<Damage>) {
    let (mut keys, mut sound) = (Vec::new(), Vec::new());
    let write = |client: &mut TestClient| {
        keys = change_stock(client);
        sound = digests(client, &keys);
    };
    let (mut folder, mut plain) = (Folder::new(write_stock, write), start_plain());
    let changed = |client: &mut TestClient| -> Vec<(&String, String)> {
        let found = keys.iter().zip(digests(client, &keys)).zip(&sound);
        found.filter(|((_, digest), sound)| digest != *sound).map(|(found, _)| found).collect()
    };
    let mut lost_in_all = 0;
    for damage in damages(folder.table_bytes()) {
        folder.reset(damage);
        let (is_whole, report) = folder.tool(&["check-engine"], &[]);
        assert!(!is_whole || report.contains("repaired: "), "{damage:?}: {report}");

        folder.reset(damage);
        let (mut client, report) = folder.salvage_into(&mut plain);
        let lost = changed(&mut client);
        assert!(lost.len() <= if is_whole { 0 } else { damage.lost_max() }, "{damage:?}: {report}");
        for (key, _) in lost.iter().filter(|(key, _)| !report.contains(&format!("\"{key}\""))) {
            assert_eq!(ask(&mut client, &["EXISTS", key]), "0", "{damage:?}: {key} is wrong, and not named");
            assert!(report.contains("damaged: a block"), "{damage:?}: {key} is lost in silence: {report}");
        }

        folder.reset(damage);
        let mut client = restart(&mut folder.server);
        let lost = changed(&mut client);
        assert!(
            lost.len() <= damage.lost_max() && lost.iter().all(|(_, it)| it.starts_with("IOERR")),
            "{damage:?}: {lost:?}"
        );
        lost_in_all += lost.len();
        let replies = for_each(&mut client, 2 * TEXTS, |number| format!("SET text:{number} new"));
        assert!(replies.iter().all(|reply| reply == "OK"), "{damage:?}: {replies:?}");
        checkpoint(&mut client);
        compact(&mut client);
        assert_eq!(info(&mut client, "engine_last_checkpoint_status"), "ok", "{damage:?}");
        // The log is gone by now. Even a sector that can be read again must bring no outdated value back.
        folder.server.fail("").unwrap();
        let mut client = restart(&mut folder.server);
        let replies = for_each(&mut client, 2 * TEXTS, |number| format!("GET text:{number}"));
        assert!(replies.iter().all(|reply| reply == "new"), "{damage:?}: {replies:?}");
        let mut lost = changed(&mut client);
        lost.retain(|(key, digest)| !key.starts_with("text:") && !digest.starts_with("IOERR"));
        assert_eq!(lost, [], "{damage:?}");
    }
    assert!(lost_in_all > TEXTS / 2, "the damage has cost only {lost_in_all} keys");
}

#[test]
#[ignore = "needs the release build"]
fn a_flipped_bit_in_any_block_costs_only_that_block() {
    // Compressed blocks can be short. The last bytes have the index, the filter and the list of sections.
    let places = |length: usize| (0..length - 5000).step_by(1500).chain((length - 5000..length - 64).step_by(200));
    sweep(|length| places(length).map(Damage::FlippedByte).collect());
}

#[test]
#[ignore = "needs the release build"]
fn a_lost_sector_among_the_records_costs_only_its_blocks() {
    // A sector that has both records and the table's index makes the table unreadable, as the manual says.
    sweep(|length| (0..length / SECTOR_BYTES - 2).map(Damage::LostSector).collect());
}

#[test]
fn a_disk_that_fails_for_a_while_damages_no_key() {
    let mut folder =
        Folder::new(|client| _ = for_each(client, TEXTS, |it| format!("SET text:{it} {}", noise(it, 900))), |_| ());
    let mut client = restart(&mut folder.server);
    folder.server.fail("read 5 tables\nsync 5 tables").unwrap();
    // Only a damaged key can be deleted unread. The start has left a few keys in the cache of blocks.
    let keys: String = (0..50).map(|number| format!(" text:{number}")).collect();
    assert_has(
        &ask(&mut client, &format!("DEL{keys}")),
        "IOERR cannot read a key from the disk: the storage engine failed",
    );
    folder.server.fail("").unwrap();
    assert_eq!(ask(&mut client, "GET text:7"), noise(7, 900));
}

#[test]
fn a_salvage_names_the_keys_whose_logged_commands_need_damaged_data() {
    let stored =
        |client: &mut TestClient| _ = for_each(client, TEXTS, |it| format!("RPUSH from:{it} {} b", noise(it, 60)));
    let logged = |client: &mut TestClient| _ = for_each(client, TEXTS, |it| format!("RPOPLPUSH from:{it} via:{it}"));
    let logged = |client: &mut TestClient| {
        logged(client);
        for_each(client, TEXTS, |number| format!("RENAME via:{number} to:{number}"));
        // A start cannot leave out a command that writes to another database.
        for_each(client, TEXTS, |number| format!("COPY to:{number} kept:{number} DB 1"));
    };
    let (mut folder, mut plain) = (Folder::new(stored, logged), start_plain());
    folder.reset(Damage::FlippedByte(folder.table_bytes() / 2));
    assert_has(&folder.server.launch().unwrap_err().to_string(), "convert --skip-damaged");
    let (mut client, report) = folder.salvage_into(&mut plain);
    let moved = for_each(&mut client, TEXTS, |number| format!("LINDEX to:{number} 0"));
    let lost: Vec<usize> = (0..TEXTS).filter(|number| moved[*number] != "b").collect();
    assert!((1..BLOCK_KEYS_MAX).contains(&lost.len()), "{report}");
    for number in lost {
        // The filter may send the look for the new name into the damaged block. Only RENAME is left out then.
        let is_halfway = ask(&mut client, &format!("LINDEX via:{number} 0")) == "b";
        for name in [if is_halfway { "via" } else { "from" }, "to"] {
            assert_has(&report, &format!("damaged: \"{name}:{number}\" in database 0"));
        }
    }
}

#[test]
fn a_start_leaves_out_the_commands_that_need_damaged_keys_and_serves_none_of_the_keys_they_write() {
    let stored = |client: &mut TestClient| {
        for_each(client, TEXTS, |number| format!("SET from:{number} {} PXAT 9000000000000", noise(number, 60)));
        for_each(client, TEXTS, |number| format!("SET to:{number} old"));
    };
    let logged = |client: &mut TestClient| {
        for_each(client, TEXTS, |number| format!("APPEND from:{number} +"));
        for_each(client, TEXTS, |number| format!("BITOP OR to:{number} from:{number}"));
    };
    let mut folder = Folder::new(stored, logged);
    folder.reset(Damage::FlippedByte(folder.table_bytes() / 2));
    let mut lost = Vec::new();
    // The first start replays the log, and the second finds a checkpoint.
    for _ in 0..2 {
        let mut client = restart(&mut folder.server);
        let [from, to] = ["from", "to"].map(|name| for_each(&mut client, TEXTS, |it| format!("GET {name}:{it}")));
        for number in 0..TEXTS {
            for reply in [&from[number], &to[number]] {
                assert!(reply.starts_with("IOERR") || *reply == noise(number, 60) + "+", "{number}: {reply}");
            }
        }
        lost = (0..TEXTS).filter(|number| to[*number].starts_with("IOERR")).collect();
        assert!((1..2 * BLOCK_KEYS_MAX).contains(&lost.len()), "{lost:?}");
        for question in ["EXISTS", "TYPE", "TTL", "STRLEN", "INCR"] {
            assert_has(&ask(&mut client, &format!("{question} to:{}", lost[0])), "IOERR");
        }
        checkpoint(&mut client);
    }
    assert_has(&folder.server.whole_log(), &format!("The key 'to:{}' in database 0 gets IOERR", lost[0]));
    let mut client = restart(&mut folder.server);
    for_each(&mut client, lost.len(), |index| format!("SET to:{} new", lost[index]));
    checkpoint(&mut client);
    let replies = for_each(&mut restart(&mut folder.server), lost.len(), |index| format!("GET to:{}", lost[index]));
    assert!(replies.iter().all(|reply| reply == "new"), "{replies:?}");
}

#[test]
fn a_start_gives_the_sound_series_of_a_batch_their_samples() {
    let stored = |client: &mut TestClient| {
        for_each(client, TEXTS, |number| format!("TS.ADD {}:{number} 1 1", noise(number, 60)));
    };
    let samples: String = (0..TEXTS).map(|number| format!(" {}:{number} 2 7", noise(number, 60))).collect();
    let mut folder = Folder::new(stored, |client| _ = ask_ok(client, &format!("TS.MADD{samples}")));
    folder.reset(Damage::FlippedByte(folder.table_bytes() / 2));
    let replies = for_each(&mut restart(&mut folder.server), TEXTS, |it| format!("TS.GET {}:{it}", noise(it, 60)));
    let lost = Vec::from_iter(replies.iter().filter(|reply| *reply != "2 7"));
    assert!((1..2 * BLOCK_KEYS_MAX).contains(&lost.len()), "{lost:?}");
    lost.iter().for_each(|reply| assert_has(reply, "IOERR"));
}

#[test]
fn a_hash_that_lacks_a_logged_change_serves_no_field_and_keeps_its_sound_ones_for_a_salvage() {
    let stored =
        |client: &mut TestClient| _ = for_each(client, TEXTS, |it| format!("HSET hash {it} {}", noise(it, 200)));
    let pairs: String = (0..TEXTS).map(|number| format!(" {number} new")).collect();
    let mut folder = Folder::new(stored, |client| _ = ask_ok(client, &format!("HSET hash{pairs}")));
    folder.reset(Damage::LostSector(folder.table_bytes() / SECTOR_BYTES / 2));
    for _ in 0..2 {
        let mut client = restart(&mut folder.server);
        // None of these replaces the key, so none may cost a salvage its fields.
        let refused = ["SET hash v EX 0", "WATCH a", "SET a 1", "DEL a", "MULTI", "DEL hash", "HSET hash a b", "EXEC"];
        assert_eq!(for_each(&mut client, refused.len(), |at| refused[at].to_owned())[7], "NilArray");
        let replies = for_each(&mut client, TEXTS, |number| format!("HGET hash {number}"));
        assert_eq!(replies.iter().find(|reply| !reply.starts_with("IOERR")), None);
        // An outdated value must not get into a snapshot when the sector can be read again.
        folder.server.fail("").unwrap();
        assert_ne!(ask(&mut client, "SAVE"), "OK");
        checkpoint(&mut client);
    }
    folder.server.kill();
    let mut plain = start_plain();
    let (mut salvaged, report) = folder.salvage_into(&mut plain);
    assert_has(&report, "damaged: \"hash\" in database 0");
    assert_eq!(ask(&mut salvaged, "HLEN hash"), TEXTS.to_string());
    let mut client = restart(&mut folder.server);
    assert_eq!(["DEL hash", "DBSIZE", "HSET hash a 1", "SAVE"].map(|it| ask(&mut client, it)), ["1", "0", "1", "OK"]);
    checkpoint(&mut client);
    assert_eq!(ask(&mut restart(&mut folder.server), "HGETALL hash"), "a 1");
}

#[test]
fn no_block_of_the_smallest_checkpoint_has_both_copies_of_the_root() {
    let mut folder = Folder::new(|client| _ = ask_ok(client, "SET stored 1"), |_| ());
    let flips = (0..folder.table_bytes()).step_by(40).filter(|at| !(400..SECTOR_BYTES).contains(at));
    for damage in flips.map(Damage::FlippedByte).chain([Damage::LostSector(0)]) {
        folder.reset(damage);
        let mut client = restart(&mut folder.server);
        let reply = ask(&mut client, "GET stored");
        assert!(reply == "1" || reply.starts_with("IOERR"), "{damage:?}: {reply}");
        ask_ok(&mut client, "SET stored 2");
        checkpoint(&mut client);
        assert_eq!(info(&mut client, "engine_last_checkpoint_status"), "ok", "{damage:?}");
    }
}

#[test]
fn a_table_without_its_index_and_some_records_is_refused_with_the_reason() {
    let mut folder =
        Folder::new(|client| _ = for_each(client, TEXTS, |it| format!("SET {it} {}", noise(it, 60))), |_| ());
    folder.reset(Damage::FlippedByte(0));
    let bytes = std::fs::read(&folder.table).unwrap();
    std::fs::write(&folder.table, &bytes[..bytes.len() - 100]).unwrap();
    let (is_done, report) = folder.tool(&["convert", "--skip-damaged"], &[&folder.server.folder().join("saved.rdb")]);
    assert!(!is_done, "{report}");
    for text in [report, folder.server.launch().unwrap_err().to_string()] {
        assert_has(&text, "has lost both its index and records");
        assert_has(&text, "Restore a backup");
    }
}

#[test]
fn keys_expire_around_a_damaged_one_which_is_named() {
    let stored = |client: &mut TestClient| {
        ask_ok(client, "DEBUG SET-ACTIVE-EXPIRE 0");
        for_each(client, 2000, |number| format!("SET session:{number} {} PX 100", noise(number, 100)));
    };
    let mut folder = Folder::new(stored, |_| ());
    folder.reset(Damage::FlippedByte(folder.table_bytes() * 2 / 3));
    let mut client = restart(&mut folder.server);
    wait_until("the expiry", || ask(&mut client, "DBSIZE").parse::<usize>().unwrap() < BLOCK_KEYS_MAX);
    wait_until("the warning", || folder.server.has_logged("The key 'session:"));
}

/// A small checkpoint has the counts and the heads of its keys in one block, and their longer values in others.
#[test]
fn keys_whose_counts_and_heads_are_lost_are_neither_absent_nor_invented_and_stop_no_checkpoint() {
    for cluster in ["no", "yes"] {
        let mut server = start(&["--storage-engine", "fjall", "--cluster-enabled", cluster]);
        let mut client = connect(&server);
        if cluster == "yes" {
            ask_ok(&mut client, "CLUSTER ADDSLOTSRANGE 0 16383");
        }
        wait_for_reply(&mut client, "SET older 1", "OK");
        checkpoint(&mut client);
        for_each(&mut client, 20, |number| {
            format!("SET {{u}}{number} {}", noise(number, if number < 3 { 10 } else { 3000 }))
        });
        checkpoint(&mut client);
        server.kill();
        let (table, mut bytes) =
            files_below(&server.aof_folder().join("engine")).into_iter().max_by_key(|it| it.1.len()).unwrap();
        bytes[100] ^= 1;
        std::fs::write(table, bytes).unwrap();
        for round in 0..2 {
            client = restart(&mut server);
            wait_for_reply(&mut client, "GET {u}0", "IOERR");
            let replies = for_each(&mut client, 20, |number| format!("GET {{u}}{number}"));
            let is_right =
                |number: usize| replies[number].starts_with("IOERR") || replies[number] == noise(number, 3000);
            assert_eq!((0..20 - round).find(|number| !is_right(*number)), None, "{cluster} {round}");
            // The damaged block ends with two long values at most. The seed of the hash decides which those are.
            let served = (3..19).filter(|number| replies[*number] == noise(*number, 3000)).count();
            assert!(served >= 14, "{cluster} {round}: {served} long values are served");
            assert!(ask(&mut client, "DBSIZE").parse::<usize>().unwrap() <= 21);
            assert_eq!(ask(&mut client, &format!("DEL {{u}}{}", 19 - round)), "1");
            checkpoint(&mut client);
            assert_eq!(info(&mut client, "engine_last_checkpoint_status"), "ok");
        }
    }
}
