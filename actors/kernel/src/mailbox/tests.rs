//! Loans and detached holds, step by step on one thread.

use super::*;

/// A job that keeps its actors, as a long script does.
struct Keeper;

impl Job<u32> for Keeper {
    fn run(self: Box<Self>, held: &mut Held<'_, u32, Self>) {
        let _kept = held.detach();
    }
}

fn mailboxes() -> Mailboxes<u32, Keeper> {
    Mailboxes::new(vec![0; 3], 8, 0)
}

fn queue(boxes: &Mailboxes<u32, Keeper>, wanted: ShardSet) {
    assert!(matches!(boxes.enter(wanted, Box::new(Keeper)), Entered::Queued));
}

#[test]
fn a_lender_is_not_turned_away_after_a_partial_loan() {
    let boxes = mailboxes();
    let mut script = boxes.try_hold(ShardSet::GATE | ShardSet::of_bits(0b010)).unwrap();
    let reader = boxes.try_hold(ShardSet::of_bits(0b100)).unwrap();
    queue(&boxes, ShardSet::of_bits(0b011));
    queue(&boxes, ShardSet::of_bits(0b010));
    assert!(!script.try_borrow(ShardSet::of_bits(0b101)), "the reader has actor 2");
    assert_eq!(script.borrowed(), ShardSet::of_bits(0b001));
    assert_eq!(
        boxes.turn_away(ShardSet::GATE | ShardSet::of_bits(0b010), |_| true).len(),
        1,
        "only the job that holds nothing"
    );
    drop(reader);
    assert!(script.try_extend(ShardSet::of_bits(0b101)));
    assert!(boxes.try_hold(ShardSet::of_bits(0b001)).is_none(), "a second holder of actor 0");
}

#[test]
fn a_lender_can_be_turned_away_once_the_borrower_has_ended() {
    let boxes = mailboxes();
    let mut script = boxes.try_hold(ShardSet::GATE | ShardSet::of_bits(0b100)).unwrap();
    queue(&boxes, ShardSet::of_bits(0b100));
    queue(&boxes, ShardSet::of_bits(0b101));
    assert!(script.try_borrow(ShardSet::of_bits(0b001)));
    drop(script);
    assert_eq!(boxes.turn_away(ShardSet::of_bits(0b100), |_| true).len(), 1);
    assert!(boxes.try_hold(ShardSet::of_bits(0b001)).is_some());
}

#[test]
#[should_panic(expected = "what is attached is of these mailboxes")]
fn a_hold_of_dropped_mailboxes_does_not_fit_their_successor() {
    let detached = mailboxes().try_hold(ShardSet::of_bits(0b001)).unwrap().detach();
    drop(mailboxes().attach(detached));
}
