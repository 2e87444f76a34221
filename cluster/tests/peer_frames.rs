//! Every kind of frame that one node reads from another, with damaged bytes and extreme lengths.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use simurgh_cluster::replication::{
    CommandSplitter, Greeting, PayloadFrame, ReplicaHandshake, ReplicaReport, take_line,
};

const FRAMES: &[&str] = &[
    "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n",
    "*1\r\n$5\r\nMULTI\r\n*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n*1\r\n$4\r\nEXEC\r\n",
    "*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$2\r\n17\r\n",
    "+FULLRESYNC 0123456789012345678901234567890123456789 17\r\n",
    "$EOF:0123456789012345678901234567890123456789\r\nREDIS0123456789012345678901234567890123456789",
    "$5\r\nREDIS",
];
const DAMAGE: &[&str] =
    &["", "0", "-1", "*", "$", "\r", "\n", "\0", "é", "4294967296", "9223372036854775807", "18446744073709551615"];

fn damaged_frames() -> impl Strategy<Value = Vec<u8>> {
    let edits = prop::collection::vec((any::<Index>(), select(DAMAGE)), 1..4);
    (prop::collection::vec(select(FRAMES), 1..4), edits).prop_map(|(frames, edits)| {
        let mut bytes = frames.concat().into_bytes();
        for (index, damage) in edits {
            let at = index.index(bytes.len());
            bytes.splice(at..=at, damage.bytes());
        }
        bytes
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 10_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn c19_commands_of_a_primary_lie_within_the_received_bytes(input in damaged_frames(), step in 1..40_usize) {
        let (mut splitter, mut buffer) = (CommandSplitter::default(), Vec::new());
        for piece in input.chunks(step) {
            buffer.extend_from_slice(piece);
            let Ok(batch) = splitter.split(&buffer) else { break };
            let Some(batch) = batch else { continue };
            prop_assert!(buffer.starts_with(batch.bytes));
            for (args, bytes) in batch.iter() {
                prop_assert!(args.from(0).map(<[u8]>::len).sum::<usize>() < bytes.len());
            }
            let length = batch.bytes.len();
            buffer.drain(..length);
        }
    }

    #[test]
    fn c19_each_report_of_a_replica_consumes_input(mut input in damaged_frames()) {
        let mut before = input.len();
        while let Ok(Some(_)) = ReplicaReport::take(&mut input) {
            prop_assert!(input.len() < before);
            before = input.len();
        }
    }

    #[test]
    fn c19_a_snapshot_holds_only_received_bytes(mut input in damaged_frames()) {
        if let Ok(Some(line)) = take_line(&mut input)
            && let Ok(mut frame) = PayloadFrame::parse(&line)
        {
            let received = input.clone();
            prop_assert!(received.starts_with(&frame.take(&mut input)));
        }
    }

    #[test]
    fn c19_a_refused_handshake_is_reported_on_one_line(line in damaged_frames()) {
        let mut handshake = ReplicaHandshake::new(&Greeting::default());
        while !handshake.is_at_psync() {
            handshake.reply(b"+OK")?;
        }
        if let Err(error) = handshake.reply(&line) {
            prop_assert!(!error.to_string().contains(char::is_control));
        }
    }
}
