//! `cluster::Ownership` and hash slots, compared with a real cluster of two Redis 8.2 servers.

use simurgh_cluster::{ClusterHealth, HashSlot, OpenSlot, Ownership, RoutedRequest, SlotAccess, SlotSet, Standing};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, start_program, text, wait_for_reply, wait_until};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::{Server, free_address};

/// A real cluster member, and our table for the same view.
struct ComparedMember {
    server: Server,
    client: TestClient,
    id: String,
    bus_port: String,
    table: Ownership<String>,
    health: ClusterHealth,
    is_replica: bool,
    /// The only key that the member stores.
    stored: &'static str,
}

impl ComparedMember {
    fn start() -> Self {
        let bus_port = free_address().unwrap().port().to_string();
        let server = start_program("redis-8.2", &["--cluster-enabled", "yes", "--cluster-port", &bus_port]);
        let mut client = connect(&server);
        let id = ask_ok(&mut client, "CLUSTER MYID");
        Self {
            table: Ownership::new(server.address.to_string()),
            health: ClusterHealth::Up,
            is_replica: false,
            server,
            client,
            id,
            bus_port,
            stored: "",
        }
    }

    fn address(&self) -> String {
        self.server.address.to_string()
    }

    fn run(&mut self, request: &str) {
        ask_ok(&mut self.client, request);
    }

    /// Compares every combination of keys, command and client flags. No command changes a key.
    fn compare(&self) {
        for keys in ["{t}a", "{t}b", "{t}a {t}b", "{t}a {t}a", "{t}b {t}b", "{t}c {t}d", "{t}a foo", "foo {t}a"] {
            let words: Vec<&[u8]> = keys.split(' ').map(str::as_bytes).collect();
            for (access, command) in [
                (SlotAccess::Read, format!("EXISTS {keys}")),
                (SlotAccess::Write, format!("ZMPOP {} {keys} MIN", words.len())),
                (SlotAccess::Channel, format!("SSUBSCRIBE {keys}")),
            ] {
                for before in ["PING", "ASKING", "READONLY"] {
                    let standing = match (self.is_replica, before) {
                        (false, _) => Standing::Primary,
                        (true, "READONLY") => Standing::ReadableReplica,
                        (true, _) => Standing::Replica,
                    };
                    let (is_asking, health) = (before == "ASKING", self.health);
                    let request =
                        RoutedRequest { keys: &words, access, is_asking, allows_cross_slot: false, standing, health };
                    let ours = self.table.route(&request, |key| key == self.stored.as_bytes());
                    assert_eq!(
                        ours.map_err(|error| error.to_string()),
                        self.route(before, &command),
                        "{before}, {command}"
                    );
                }
            }
        }
    }

    fn route(&self, before: &str, command: &str) -> Result<(), String> {
        let mut client = connect(&self.server);
        ask_ok(&mut client, before);
        match &client.ask(&command.split(' ').collect::<Vec<_>>()).unwrap() {
            reply @ RespValue::Error(error) if !error.starts_with(b"WRONGTYPE") => Err(text(reply)),
            _ => Ok(()),
        }
    }
}

/// A member that owns all slots, and one that owns none.
fn start_cluster() -> [ComparedMember; 2] {
    let [mut owner, mut other] = [(); 2].map(|()| ComparedMember::start());
    // With equal epochs, settling the collision could undo a later change of owner.
    owner.run("CLUSTER SET-CONFIG-EPOCH 1");
    other.run("CLUSTER SET-CONFIG-EPOCH 2");
    owner.run("CLUSTER ADDSLOTSRANGE 0 16383");
    owner.run(&format!("CLUSTER MEET 127.0.0.1 {} {}", other.server.address.port(), other.bus_port));
    wait_until("the members have met", || ask(&mut owner.client, "CLUSTER NODES").contains(&other.id));
    let address = owner.address();
    [owner, other].map(|mut member| {
        wait_for_reply(&mut member.client, "CLUSTER INFO", "cluster_state:ok");
        member.table.assign(&SlotSet::all(), &address);
        member
    })
}

#[test]
#[ignore = "needs the oracles"]
fn keys_hash_to_the_same_slots_as_in_redis() {
    let mut member = ComparedMember::start();
    let tagged = (0..1024).map(|number| (0..5).map(|place| b"{}a\xff"[(number >> (2 * place)) & 3]).collect());
    let long = (0..600).map(|length| (0..123).cycle().take(length).collect::<Vec<u8>>());
    for key in tagged.chain(long) {
        let theirs = ask(&mut member.client, &[&b"CLUSTER"[..], b"KEYSLOT", &key]);
        assert_eq!(HashSlot::of_key(&key).to_string(), theirs, "{}", key.escape_ascii());
    }
}

#[test]
#[ignore = "needs the oracles"]
fn requests_are_routed_as_in_redis_before_during_and_after_a_migration() {
    let [mut source, mut target] = start_cluster();
    let slot = HashSlot::of_key(b"t");
    let import = format!("CLUSTER SETSLOT {slot} IMPORTING {}", source.id);
    let migrate = format!("CLUSTER SETSLOT {slot} MIGRATING {}", target.id);
    source.compare();
    target.compare();

    ["SET {t}a 1", &migrate].iter().for_each(|request| source.run(request));
    [&import, "ASKING", "SET {t}b 1"].iter().for_each(|request| target.run(request));
    (source.stored, target.stored) = ("{t}a", "{t}b");
    source.table.open.insert(slot, OpenSlot::Migrating(target.address()));
    target.table.open.insert(slot, OpenSlot::Importing(source.address()));
    source.compare();
    target.compare();

    source.run("DEL {t}a");
    let (finish, address) = (format!("CLUSTER SETSLOT {slot} NODE {}", target.id), target.address());
    for member in [&mut target, &mut source] {
        member.run(&finish);
        member.table.assign(&slot.into(), &address);
        member.table.open.clear();
        member.compare();
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_routes_requests_as_in_redis() {
    let [mut primary, mut replica] = start_cluster();
    // Delays the full sync, during which the replica would answer LOADING.
    primary.run("CONFIG SET repl-diskless-sync-delay 1000");
    replica.run(&format!("CLUSTER REPLICATE {}", primary.id));
    (replica.table, replica.is_replica) = (primary.table.clone(), true);
    replica.compare();
}

#[test]
#[ignore = "needs the oracles"]
fn a_cluster_that_is_down_refuses_requests_as_in_redis() {
    let (mut member, slot) = (ComparedMember::start(), HashSlot::of_key(b"t"));
    member.run(&format!("CLUSTER ADDSLOTS {slot}"));
    member.table.assign(&slot.into(), &member.address());
    for (reads, channels) in [("no", "no"), ("no", "yes"), ("yes", "no"), ("yes", "yes")] {
        member.run(&format!("CONFIG SET cluster-allow-reads-when-down {reads}"));
        member.run(&format!("CONFIG SET cluster-allow-pubsubshard-when-down {channels}"));
        member.health = ClusterHealth::Down { allows_reads: reads == "yes", allows_channels: channels == "yes" };
        member.compare();
    }
}
