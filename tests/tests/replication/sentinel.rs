//! Redis's own Sentinel in charge of a primary and two replicas of ours.

use super::group::{Peer, rounds};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, connect, read, wait_for_reply, wait_until};
use simurgh_tests::server::{Program, free_address};
use std::process::{Child, Command, Stdio};

pub struct SentinelProcess(Child);

impl Drop for SentinelProcess {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub fn start_sentinel(program: &str, primary: &Peer) -> (SentinelProcess, TestClient) {
    let address = free_address().unwrap();
    let file = primary.server.folder().join(format!("sentinel-{}.conf", address.port()));
    let settings = format!(
        "port {}\nbind 127.0.0.1\nsentinel monitor main 127.0.0.1 {} 2\nsentinel down-after-milliseconds main 2000\n\
         sentinel failover-timeout main 5000\n",
        address.port(),
        primary.port()
    );
    std::fs::write(&file, settings).unwrap();
    let mut command = Command::new(Program::parse(program).unwrap().path().unwrap());
    let process = SentinelProcess(command.arg(file).arg("--sentinel").stdout(Stdio::null()).spawn().unwrap());
    wait_until("Sentinel listens", || TestClient::connect(address).is_ok());
    let mut client = TestClient::connect(address).unwrap();
    assert_eq!(ask(&mut client, "SENTINEL DEBUG info-period 200 publish-period 500 ping-period 200"), "OK");
    (process, client)
}

/// Waits until every Sentinel names the same new primary, and moves that to the front.
fn await_new_primary(sentinels: &mut [(SentinelProcess, TestClient)], peers: &mut [Peer]) {
    wait_until("a new primary", || {
        let named: Vec<_> =
            sentinels.iter_mut().map(|(_, client)| ask(client, "SENTINEL GET-MASTER-ADDR-BY-NAME main")).collect();
        let found =
            (1..peers.len()).find(|&at| named.iter().all(|name| *name == format!("127.0.0.1 {}", peers[at].port())));
        found.inspect(|&at| peers.swap(0, at)).is_some()
    });
}

fn await_replicas([primary, replicas @ ..]: &mut [Peer; 3]) {
    for replica in replicas {
        wait_for_reply(&mut replica.client, "ROLE", &format!("slave 127.0.0.1 {} connected", primary.port()));
        replica.assert_copy_of(primary);
    }
}

/// Waits until no Sentinel has a reason to reconfigure a server, which would disconnect its clients.
fn await_agreement(sentinels: &mut [(SentinelProcess, TestClient)], primary: &Peer) {
    // The address changes when a Sentinel has ended its failover. Overlapping failovers can leave Sentinels disagreeing.
    let settled = format!("address={},slaves=2,sentinels=3", primary.server.address);
    for (_, client) in sentinels {
        wait_until("Sentinel knows its peers", || ask(client, "INFO sentinel").contains(&settled));
        // A Sentinel that still takes a server for a returned primary would undo its promotion at once.
        wait_until("Sentinel has seen both replicas follow", || {
            let replicas = ask(client, "SENTINEL REPLICAS main");
            let link = format!("master-link-status ok master-host 127.0.0.1 master-port {} ", primary.port());
            ["flags slave ", "role-reported slave ", &link].iter().all(|fact| replicas.matches(fact).count() == 2)
        });
    }
}

#[test]
#[ignore = "needs the oracles"]
fn sentinel_fails_over_on_request_and_after_a_kill() {
    let options = "--appendonly yes --replica-switchover-timeout-ms 60000";
    let mut peers = [(); 3].map(|()| Peer::ours(options));
    let port = peers[0].port();
    peers[1..].iter_mut().for_each(|replica| replica.follow(port));
    await_replicas(&mut peers);
    let mut sentinels = ["redis-7.0", "redis-8.8", "redis-8.8"].map(|program| start_sentinel(program, &peers[0]));
    await_agreement(&mut sentinels, &peers[0]);
    for round in 0..rounds(2) {
        assert_eq!([peers[0].ask("INCR n"), peers[0].ask("WAIT 2 0")], [(round + 1).to_string(), "2".into()]);
        peers.iter_mut().for_each(|peer| drop(peer.ask("CONFIG RESETSTAT")));
        let is_manual = round % 2 == 0;
        let mut idle = connect(&peers[0].server);
        if is_manual {
            wait_for_reply(&mut sentinels[0].1, "SENTINEL FAILOVER main", "OK")
        } else {
            peers[0].server.kill()
        }
        await_new_primary(&mut sentinels, &mut peers);
        assert_eq!(read(&mut idle), "closed");
        for peer in &mut peers {
            if !peer.server.is_alive() {
                peer.launch();
            }
        }
        await_agreement(&mut sentinels, &peers[0]);
        peers.iter_mut().for_each(|peer| peer.client = connect(&peer.server));
        await_replicas(&mut peers);
        assert_eq!([peers[0].ask("GET n"), peers[0].info("sync_full")], [(round + 1).to_string(), "0".into()]);
    }
}
