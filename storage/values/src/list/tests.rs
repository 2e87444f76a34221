//! A list in each representation, compared with a vector.

use super::*;
use proptest::prelude::*;
use std::collections::VecDeque;

/// One change of a list.
#[derive(Clone, Debug)]
enum ListChange {
    Push(ListEnd, Vec<Vec<u8>>),
    Pop(ListEnd),
    Set(i64, Vec<u8>),
    Insert(InsertSide, Vec<u8>, Vec<u8>),
    RemoveRun(usize, usize),
    RemoveEqual(ListEnd, Vec<u8>, usize),
    Move(ListEnd, ListEnd),
}

/// Few different texts, so that they are found; some long, some too large for a node.
fn text() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        6 => (0_u8..8).prop_map(|number| number.to_string().into_bytes()),
        4 => (b'a'..b'h').prop_map(|letter| vec![letter]),
        3 => (b'a'..b'e', 500_usize..2500).prop_map(|(letter, length)| vec![letter; length]),
        1 => (b'a'..b'e', 4000_usize..9000).prop_map(|(letter, length)| vec![letter; length]),
    ]
}

fn end() -> impl Strategy<Value = ListEnd> {
    prop_oneof![Just(ListEnd::Front), Just(ListEnd::Back)]
}

fn step() -> impl Strategy<Value = ListChange> {
    prop_oneof![
        6 => (end(), prop::collection::vec(text(), 1..20)).prop_map(|(end, texts)| ListChange::Push(end, texts)),
        2 => end().prop_map(ListChange::Pop),
        3 => (-60_i64..60, text()).prop_map(|(index, text)| ListChange::Set(index, text)),
        4 => (any::<bool>(), text(), text()).prop_map(|(before, pivot, text)| {
            ListChange::Insert(if before { InsertSide::Before } else { InsertSide::After }, pivot, text)
        }),
        2 => (0_usize..60, 0_usize..30).prop_map(|(start, count)| ListChange::RemoveRun(start, count)),
        2 => (end(), text(), 1_usize..6).prop_map(|(end, text, count)| ListChange::RemoveEqual(end, text, count)),
        2 => (end(), end()).prop_map(|(from, to)| ListChange::Move(from, to)),
    ]
}

/// Does the step on both and compares what it answers.
fn apply(list: &mut List, model: &mut VecDeque<Vec<u8>>, step: &ListChange, limit: ListLimit) {
    let push_both = |list: &mut List, model: &mut VecDeque<Vec<u8>>, end: ListEnd, text: &Vec<u8>| {
        list.push(end, text.into(), limit);
        if end == ListEnd::Front { model.push_front(text.clone()) } else { model.push_back(text.clone()) }
    };
    let pop_both = |list: &mut List, model: &mut VecDeque<Vec<u8>>, end: ListEnd| {
        let expected = if end == ListEnd::Front { model.pop_front() } else { model.pop_back() };
        let found = list.pop(end, |item| item.to_vec());
        assert_eq!(found, expected);
        found
    };
    match step {
        ListChange::Push(end, texts) => {
            list.make_room(texts.iter().map(Vec::len).sum(), texts.len(), limit);
            texts.iter().for_each(|text| push_both(list, model, *end, text));
            return;
        }
        ListChange::Pop(end) => {
            pop_both(list, model, *end);
        }
        ListChange::Move(from, to) => {
            if let Some(text) = pop_both(list, model, *from) {
                list.make_room(text.len(), 1, limit);
                push_both(list, model, *to, &text);
            }
        }
        ListChange::Set(index, text) => {
            list.make_room(text.len(), 1, limit);
            let number = if *index < 0 { model.len() as i64 + index } else { *index };
            let place = usize::try_from(number).ok().and_then(|number| model.get_mut(number));
            assert_eq!(list.set(*index, text.into(), limit), place.is_some());
            place.into_iter().for_each(|place| place.clone_from(text));
        }
        ListChange::Insert(side, pivot, text) => {
            list.make_room(text.len(), 1, limit);
            let place = model.iter().position(|element| element == pivot);
            assert_eq!(list.insert(pivot.into(), *side, text.into(), limit), place.is_some());
            if let Some(place) = place {
                model.insert(place + usize::from(*side == InsertSide::After), text.clone());
            }
            return;
        }
        ListChange::RemoveRun(start, count) => {
            list.remove_run(*start, *count);
            // Commands remove runs only at the ends, where nothing is to be compressed again.
            if let PackedForm::Large(large) = list.0.get_mut()
                && let Some(place) = large.locate(*start)
            {
                large.compress_around(place.node, limit);
            }
            let start = (*start).min(model.len());
            model.drain(start..(start + count).min(model.len()));
        }
        ListChange::RemoveEqual(end, text, count) => {
            let removed = list.remove_equal(text.into(), *end, *count, limit);
            let mut expected = 0;
            while expected < *count {
                let mut numbers = (0..model.len()).filter(|number| model[*number] == *text);
                let number = if *end == ListEnd::Front { numbers.next() } else { numbers.next_back() };
                let Some(number) = number else { break };
                model.remove(number);
                expected += 1;
            }
            assert_eq!(removed, expected);
        }
    }
    list.shrink(limit);
}

fn texts_from(list: &List, number: usize, end: ListEnd) -> Vec<Vec<u8>> {
    let mut texts = Vec::new();
    list.for_each_from(number, end, usize::MAX, |item| texts.push(item.to_vec()));
    texts
}

fn text_at(list: &List, index: i64) -> Option<Vec<u8>> {
    list.read(index, |item| item.to_vec())
}

fn nodes_of(list: &List) -> Vec<OwnedNode> {
    let mut nodes = Vec::new();
    list.for_each_node(|node| {
        nodes.push(match node {
            NodeRef::Packed(list) => OwnedNode::Packed(list.clone()),
            NodeRef::Plain(text) => OwnedNode::Plain(text.to_vec()),
        })
    });
    nodes
}

/// Exactly the inner nodes are compressed, as far as they can be.
fn check_compression(list: &List, limit: ListLimit) {
    let PackedForm::Large(list) = list.0.get() else { return };
    for (index, node) in list.nodes.iter().enumerate() {
        let mut expected = node.clone();
        expected.expand();
        if limit.depth > 0 && (limit.depth..list.nodes.len().saturating_sub(limit.depth)).contains(&index) {
            expected.compress();
        }
        assert_eq!(node.is_compressed(), expected.is_compressed(), "node {index} of {}", list.nodes.len());
    }
}

/// Everything that can be read is as the model has it, and the bytes are those of the allocations.
fn compare(list: &List, model: &VecDeque<Vec<u8>>) {
    assert_eq!(list.len(), model.len());
    assert_eq!(list.is_empty(), model.is_empty());
    assert!(texts_from(list, 0, ListEnd::Back).iter().eq(model));
    for number in (0..model.len()).step_by(model.len() / 3 + 1) {
        let index = number as i64;
        assert_eq!(text_at(list, index).as_ref(), model.get(number));
        assert_eq!(text_at(list, -1 - index).as_ref(), model.get(model.len() - 1 - number));
        assert!(texts_from(list, number, ListEnd::Back).iter().eq(model.range(number..)));
        assert!(texts_from(list, number, ListEnd::Front).iter().eq(model.range(..=number).rev()));
    }
    assert!(text_at(list, model.len() as i64).is_none() && text_at(list, -1 - model.len() as i64).is_none());
    if let PackedForm::Large(large) = list.0.get() {
        assert_eq!(large.bytes, large.nodes.iter().map(node::ListNode::bytes).sum());
        assert!(list.bytes() > large.bytes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn lists_do_what_a_vector_does(
        steps in prop::collection::vec(step(), 1..40),
        setting in prop_oneof![Just(-2), Just(-1), Just(1), Just(4)],
        depth in 0_usize..3,
    ) {
        let (mut list, mut model, limit) = (List::default(), VecDeque::new(), ListLimit { depth, ..ListLimit::of(setting) });
        for step in &steps {
            apply(&mut list, &mut model, step, limit);
            compare(&list, &model);
        }
        let loaded = List::of_nodes(nodes_of(&list), limit);
        compare(&loaded, &model);
        check_compression(&list, limit);
        check_compression(&loaded, limit);
        compare(&list.clone(), &model);
    }
}

#[test]
fn a_list_grows_into_nodes_and_shrinks_back() {
    let (mut list, limit) = (List::default(), ListLimit::default());
    assert_eq!(size_of::<List>(), 8);
    for number in 0..10_000_i64 {
        list.make_room(4, 1, limit);
        list.push(ListEnd::Back, number.into(), limit);
    }
    assert_eq!((list.encoding_name(), nodes_of(&list).len()), ("quicklist", 5));
    // Four bytes an element, what a size class adds, and a node's own 24 bytes.
    assert!(list.bytes() < 10_000 * 5 + 1024, "{} bytes", list.bytes());
    list.remove_run(0, 9_900);
    list.shrink(limit);
    assert_eq!((list.encoding_name(), text_at(&list, 0)), ("listpack", Some(b"9900".to_vec())));
}

#[test]
fn a_large_element_is_a_node_of_its_own() {
    let (mut list, limit, large) = (List::default(), ListLimit::default(), vec![b'x'; 8193]);
    list.push(ListEnd::Back, b"a".into(), limit);
    list.make_room(large.len(), 1, limit);
    list.push(ListEnd::Back, (&large).into(), limit);
    list.push(ListEnd::Back, b"b".into(), limit);
    let kinds: Vec<bool> = nodes_of(&list).iter().map(|node| matches!(node, OwnedNode::Plain(_))).collect();
    assert_eq!(kinds, [false, true, false]);
    assert!(list.set(1, b"small".into(), limit) && list.set(0, (&large).into(), limit));
    list.pop(ListEnd::Front, |item| assert_eq!(item.text_length(), large.len()));
    list.shrink(limit);
    assert_eq!(list.encoding_name(), "listpack");
}

#[test]
fn a_list_takes_either_form_and_keeps_its_elements() {
    let limit = ListLimit::of(2);
    for length in [1, 5] {
        let texts: Vec<Vec<u8>> = (b'a'..).take(length).map(|letter| vec![letter]).collect();
        let mut list = List::of_items(texts.iter().map(|text| Item::from(&text[..])), limit);
        for (is_packed, name) in [(false, "quicklist"), (true, "listpack"), (false, "quicklist")] {
            list.set_packed(is_packed, limit);
            let mut found = Vec::new();
            list.for_each(&mut |words| found.push(words[0].to_vec()));
            assert_eq!((list.encoding_name(), &found), (name, &texts));
        }
    }
}
