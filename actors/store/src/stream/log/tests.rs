//! Tests of the choice between writing on a core and on the writer's thread.

use super::*;

/// How many groups a core leaves to the writer after this.
fn left(log: &AofLog) -> u32 {
    let mut count = 0;
    while !log.is_disk_quick() {
        log.note_disk(QUICK_NS * 5, false);
        count += 1;
    }
    count
}

#[test]
fn a_slow_disk_holds_up_a_core_ever_more_rarely_and_a_quick_one_is_found_again() {
    let log = AofLog::new(1, Default::default());
    assert!(log.is_disk_quick());
    let mut seen = Vec::new();
    for _ in 0..12 {
        log.note_disk(QUICK_NS + 1, true);
        seen.push(left(&log));
    }
    assert_eq!(seen, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 1024]);
    log.note_disk(QUICK_NS + 1, true);
    log.note_disk(QUICK_NS, false);
    assert!(log.is_disk_quick(), "what was quick there is quick here");
    log.note_disk(QUICK_NS + 1, true);
    assert_eq!(left(&log), 1);
}
