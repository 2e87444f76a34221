//! The replies that were recorded from RediSearch, in RESP2 and RESP3, from one index and from merged parts.

use crate::node::{Node, Spread};
use simurgh_protocol::resp::Protocol;

pub const FILES: [&str; 3] = [
    include_str!("../../cases/search-catalog.case"),
    include_str!("../../cases/search-query.case"),
    include_str!("../../cases/search-reply.case"),
];

fn check(case: &str, protocol: Protocol, spread: Spread) {
    let mut node = Node::default();
    let mut steps = case.split("\n> ");
    let title = steps.next().unwrap();
    for step in steps {
        let (request, replies) = step.trim_end().split_once('\n').unwrap();
        let both = replies.strip_prefix("resp2: ").and_then(|both| both.split_once("\nresp3: "));
        let expected = both.map_or(replies, |(resp2, resp3)| if protocol == Protocol::Resp2 { resp2 } else { resp3 });
        assert_eq!(node.ask_as(request, protocol, spread), expected, "{title}: {request}, in {protocol:?}, {spread:?}");
    }
    node.indexes.values().for_each(|index| index.audit().unwrap());
}

#[test]
fn the_replies_are_the_recorded_ones() {
    for case in FILES.iter().flat_map(|file| file.split("\n== ").skip(1)) {
        check(case, Protocol::Resp2, Spread::Whole);
        check(case, Protocol::Resp3, Spread::Whole);
        check(case, Protocol::Resp2, Spread::Slots);
        check(case, Protocol::Resp3, Spread::Moving);
    }
}
