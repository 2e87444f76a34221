//! The faults of one machine, which are the same in every topology.

use std::time::Duration;

use simurgh_kernel::net::wires;
use simurgh_kernel::time;

use super::SimWorld;
use crate::disk::DiskFaults;
use crate::options::LastingFault;
use crate::random::SeededRandom;
use crate::tally;

const SLOW_SYNC: Duration = Duration::from_millis(600);
/// The group port is so much above the client port.
const BUS_PORT_OFFSET: u16 = 10_000;

impl SimWorld {
    /// Gives the node's process, disk or network a fault. A cut ends at `end_ns`.
    pub fn impair(&self, node: usize, fault: LastingFault, end_ns: u64) {
        let place = &self.nodes[node];
        let port = place.address.port();
        let touches = |from, to| from == node || to == node;
        match fault {
            LastingFault::Frozen => place.machine.pause(),
            LastingFault::FullDisk | LastingFault::FullDisks => {
                let full = DiskFaults { is_copy_on_write: true, capacity: 0, ..DiskFaults::default() };
                place.platter.set_faults(DiskFaults { has_state_room: fault == LastingFault::FullDisks, ..full });
            }
            LastingFault::SlowDisk => place.platter.set_sync_time(SLOW_SYNC),
            LastingFault::HangingDisk => place.platter.hang(),
            LastingFault::Deaf => self.cut_ways(None, end_ns, |_, to| to == node),
            LastingFault::Mute => self.cut_ways(None, end_ns, |from, _| from == node),
            LastingFault::CutBus => self.cut_ways(Some(port + BUS_PORT_OFFSET), end_ns, touches),
            LastingFault::CutLinks => self.cut_ways(Some(port), end_ns, touches),
            _ => unreachable!("{fault} is no fault of a machine"),
        }
    }

    /// Parts the nodes into any two sides for a while, in one direction or both. Clients still reach all of them.
    pub fn partition(&self, ms: u64, random: &mut SeededRandom) {
        let side = random.between(1, (1 << self.nodes.len()) - 2);
        let is_inside = |node: usize| side >> node & 1 == 1;
        let is_one_way = random.chance(4);
        let is_cut = |from, to| is_inside(from) != is_inside(to) && (is_inside(from) || !is_one_way);
        self.cut_ways(None, time::monotonic_ns() + ms * 1_000_000, is_cut);
        tally::fired(if is_one_way { "N6" } else { "N5" });
        for node in self.nodes.iter().filter(|node| is_inside(node.index)) {
            self.note_event(
                node,
                &format!("is on the other side for {ms} ms; deaf: {}, mute: true", !is_one_way),
                None,
            );
        }
    }

    /// Parts one node from all others until `end_ns`.
    pub fn cut_off(&self, node: usize, end_ns: u64) {
        self.cut_ways(None, end_ns, |from, to| from == node || to == node);
    }

    /// Resets the replication links between this node and the others.
    pub fn reset_links(&self, node: usize) {
        for other in self.nodes.iter().filter(|other| other.index != node) {
            wires::sever(other.address.ip(), self.nodes[node].address);
            wires::sever(self.nodes[node].address.ip(), other.address);
        }
    }

    /// Cuts the way from one node to another wherever `is_cut` says so.
    fn cut_ways(&self, port: Option<u16>, end_ns: u64, is_cut: impl Fn(usize, usize) -> bool) {
        for from in self.nodes.iter() {
            for to in self.nodes.iter().filter(|to| to.index != from.index && is_cut(from.index, to.index)) {
                wires::cut_port(from.address.ip(), to.address.ip(), port, end_ns);
            }
        }
    }

    /// Ends the faults of all processes and disks, except a call that hangs.
    pub fn repair_machines(&self) {
        for node in self.nodes.iter() {
            node.platter.set_faults(DiskFaults::default());
            node.platter.set_sync_time(Duration::ZERO);
            node.machine.resume();
        }
    }
}
