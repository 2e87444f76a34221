//! Merged parts give the answer of one index.

use crate::node::{Node, Spread};
use crate::notation::sessions;
use simurgh_protocol::resp::Protocol;

#[test]
fn parts_answer_as_one_index_does() {
    for (protocol, spread) in [(Protocol::Resp2, Spread::Slots), (Protocol::Resp3, Spread::Moving)] {
        for requests in sessions() {
            let (mut whole, mut divided) = (Node::default(), Node::default());
            for request in requests {
                let expected = whole.ask_as(request, protocol, Spread::Whole);
                assert_eq!(divided.ask_as(request, protocol, spread), expected, "{request}, {spread:?}");
            }
            whole.indexes.values().for_each(|index| index.audit().unwrap());
        }
    }
}
