//! Each rule accepts what a sound server may show, and names each kind of wrong answer.

use super::WriteFault::{Invented, Lost, Refused, Repeated, Withdrawn};
use super::*;

/// `a` and `b` are acknowledged, `c` and `d` have no reply, and `r` is refused.
fn history(rule: KeyRule) -> WriteHistory {
    let mut history = WriteHistory::new(rule);
    let [a, b, _, _, r] = ["a", "b", "c", "d", "r"].map(|value| history.send(value));
    history.acknowledge(a, (rule == KeyRule::List).then_some(0));
    history.acknowledge(b, (rule == KeyRule::List).then_some(1));
    history.refuse(r);
    history
}

fn faults(findings: Vec<WriteFinding>) -> Vec<WriteFault> {
    findings.into_iter().map(|finding| finding.fault).collect()
}

#[track_caller]
fn assert_faults(rule: KeyRule, cases: &[(&[&str], &[WriteFault])]) {
    for (values, expected) in cases {
        assert_eq!(faults(history(rule).read(values)), *expected, "{values:?}");
    }
}

#[test]
fn a_list_has_each_acknowledged_value_once_at_its_position() {
    assert_faults(
        KeyRule::List,
        &[
            (&["a", "b"], &[]),
            (&["a", "b", "d"], &[]),
            (&["a"], &[Lost]),
            (&["b", "a"], &[Lost, Lost]),
            (&["a", "b", "x"], &[Invented]),
            (&["a", "b", "r"], &[Refused]),
            (&["a", "b", "a"], &[Repeated]),
        ],
    );
}

#[test]
fn a_list_keeps_what_it_has_shown_and_what_was_acknowledged_without_a_position() {
    let mut history = history(KeyRule::List);
    assert_eq!(history.read(&["a", "b", "c"]), []);
    assert_eq!(faults(history.read(&["a", "b"])), [Withdrawn]);
    history.acknowledge(3, None);
    assert_eq!(faults(history.read(&["a", "b", "c"])), [Lost]);
}

#[test]
fn a_read_is_judged_by_what_was_known_when_it_was_asked() {
    let mut history = history(KeyRule::List);
    let earlier = history.ask();
    history.acknowledge(2, Some(2));
    let later = history.ask();
    assert_eq!(history.show(earlier, 1, &["b"]), []);
    assert_eq!(history.show(later, 1, &["b"]), [WriteFinding { fault: Lost, write: Some(2), value: "c".into() }]);
}

#[test]
fn a_set_has_each_acknowledged_value() {
    assert_faults(
        KeyRule::Set,
        &[
            (&["d", "b", "a", "b"], &[]),
            (&["b", "c"], &[Lost]),
            (&["a", "b", "x"], &[Invented]),
            (&["a", "b", "r"], &[Refused]),
        ],
    );
}

#[test]
fn a_register_has_the_last_acknowledged_value_or_a_later_one() {
    assert_faults(
        KeyRule::Register,
        &[(&["b"], &[]), (&["d"], &[]), (&["a"], &[Lost]), (&[], &[Lost]), (&["x"], &[Invented]), (&["r"], &[Refused])],
    );
}

#[test]
fn a_counter_lies_between_the_acknowledged_and_the_sent_and_never_falls() {
    let rule = KeyRule::Counter { start: 10 };
    assert_faults(rule, &[(&["12"], &[]), (&["14"], &[]), (&["11"], &[Lost]), (&[], &[Lost]), (&["15"], &[Invented])]);
    let mut history = history(rule);
    assert_eq!(history.read(&["13"]), []);
    assert_eq!(faults(history.read(&["12"])), [Withdrawn]);
}

#[test]
fn only_a_doubted_write_may_be_lost() {
    for rule in [KeyRule::List, KeyRule::Set, KeyRule::Register] {
        let mut history = history(rule);
        history.doubt(1);
        assert_eq!(faults(history.read(&[])), [Lost], "{rule:?}");
        history.doubt(0);
        assert_eq!(history.read(&[]), [], "{rule:?}");
    }
}
