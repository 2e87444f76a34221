//! What is learned and when, which keys shrink, and when a table ends.

use super::{Library, ShrinkCursor, ShrinkWork, Visit};
use crate::shard::{Layout, Shard};
use simurgh_protocol::config::Shrinking;
use simurgh_values::collection::Collection;
use simurgh_values::entry::{Encoding, Entry};
use simurgh_values::list::{List, ListEnd, ListLimit};
use simurgh_values::packed::listpack::Item;
use simurgh_values::primitives::key_hash::KeyHasher;
use simurgh_values::primitives::random::Random;
use simurgh_values::string::StringValue;
use std::ops::Range;
use std::sync::Arc;

/// So many keys of about 200 bytes fill a sample, after the database has become large enough.
const ENOUGH: usize = 7000;

struct Keyspace {
    layout: Layout,
    shard: Shard,
    lessons: usize,
}

fn order(number: usize) -> Vec<u8> {
    let note = "Please leave the parcel with a neighbour if nobody is at home, and do not ring after eight.";
    format!(r#"{{"order":{number},"customer":{},"state":"waiting for payment","note":"{note}"}}"#, number * 7919).into()
}

fn page(number: usize) -> Vec<u8> {
    format!("<TR CLASS='ROW_{number}'>{}</TR>", "<TD ALIGN=RIGHT WIDTH=100%>&NBSP;</TD>".repeat(5)).into()
}

fn reading(number: usize) -> Vec<u8> {
    format!("{number}\t{}", "\x01\x02\u{3b1}\u{3b2}\u{3b3}~^|\u{436}\u{44f}#".repeat(9)).into()
}

fn noise(number: usize) -> Vec<u8> {
    let mut random = Random::new(number as u64);
    (0..25).flat_map(|_| random.next_u64().to_le_bytes()).collect()
}

impl Keyspace {
    fn new() -> Self {
        let layout = Layout::new(1, 2, KeyHasher::new(7));
        layout.library.set_mode(Shrinking::On);
        Self { shard: Shard::new(0, &layout), layout, lessons: 0 }
    }

    fn library(&self) -> &Arc<Library> {
        &self.layout.library
    }

    fn fill(&mut self, database: usize, prefix: &str, numbers: Range<usize>, value_of: fn(usize) -> Vec<u8>) {
        for number in numbers {
            let name = format!("{prefix}:{number}");
            let key = self.layout.hasher.key(name.as_bytes());
            self.shard.database_mut(database).insert(
                &key,
                StringValue::Bytes(&value_of(number)),
                Encoding::Raw,
                None,
                0,
            );
            if let std::task::Poll::Ready(lesson) = self.library().poll_lesson(std::task::Waker::noop()) {
                self.library().install(lesson.learn());
                self.lessons += 1;
            }
        }
    }

    fn walk(&mut self, cools: bool, visits_all: bool) {
        self.library().begin_walk();
        let mut cursor = ShrinkCursor::new(ShrinkWork { cools, visit: visits_all.then_some(Visit::ToCount) });
        while self.shard.shrink(&mut cursor) {}
        self.shard.audit().unwrap();
    }

    fn plain_keys(&self, database: usize, prefix: &str) -> usize {
        let mut count = 0;
        self.shard.database(database).for_each(|entry| {
            count += usize::from(entry.plain().is_some_and(|entry| entry.key().starts_with(prefix.as_bytes())));
        });
        count
    }

    /// Adds a collection to database 0 as a loader does.
    fn load(&mut self, name: &str, collection: Collection) {
        let key = self.layout.hasher.key(name.as_bytes());
        let database = self.shard.database_mut(0);
        database.insert_entry(&key, Entry::of_collection(key.bytes, collection, None, 0));
        database.shrink_loaded(&key);
        self.layout.library.learn_now();
    }

    /// Reads a key of database 0 as a command does, and notes `access`.
    fn read(&mut self, name: &str, access: u32) -> Vec<u8> {
        let key = self.layout.hasher.key(name.as_bytes());
        let mut found = self.shard.database_mut(0).found(&key).unwrap();
        found.set_access(access);
        found.into_read(&key, &mut None).string().unwrap().to_vec()
    }
}

#[test]
fn new_keys_shrink_at_once_and_a_walk_converts_the_earlier_ones() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "order", 0..ENOUGH, order);
    let early = keyspace.plain_keys(0, "order");
    keyspace.fill(0, "order", ENOUGH..ENOUGH + 1000, order);
    assert_eq!((keyspace.lessons, keyspace.plain_keys(0, "order")), (1, early));
    assert!(keyspace.library().take_wish_for_walk().is_some());
    keyspace.walk(false, true);
    assert_eq!(keyspace.plain_keys(0, "order"), 0);
    assert_eq!(keyspace.library().take_wish_for_walk(), None, "it rests");
    assert!(keyspace.library().figures().saved_bytes > (ENOUGH + 1000) * 130);
    assert_eq!(keyspace.read("order:5", 0), order(5));
}

#[test]
fn a_table_serves_no_other_prefix_or_database() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "order", 0..ENOUGH, order);
    keyspace.fill(0, "guest", 0..100, order);
    keyspace.fill(1, "filler", 0..3000, noise);
    keyspace.fill(1, "order", 0..100, order);
    keyspace.walk(false, true);
    assert_eq!(
        [(0, "order"), (0, "guest"), (1, "order")].map(|(it, prefix)| keyspace.plain_keys(it, prefix)),
        [0, 100, 100]
    );
    keyspace.shard.swap_databases(0, 1);
    keyspace.fill(0, "order", 100..200, order);
    assert_eq!(keyspace.plain_keys(0, "order"), 200);
}

#[test]
fn a_table_ends_with_its_data() {
    for flushes in [true, false] {
        let mut keyspace = Keyspace::new();
        keyspace.fill(0, "order", 0..ENOUGH, order);
        assert_eq!(keyspace.library().figures().tables, 1);
        if flushes {
            keyspace.shard.flush_database(0);
        } else {
            for name in (0..ENOUGH).map(|number| format!("order:{number}")) {
                keyspace.shard.database_mut(0).found(&keyspace.layout.hasher.key(name.as_bytes())).unwrap().remove();
            }
            keyspace.library().tidy();
            keyspace.library().tidy();
        }
        assert_eq!(keyspace.library().figures(), super::LibraryFigures::default());
    }
}

#[test]
fn noise_is_sampled_ever_more_seldom() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "blob", 0..50_000, noise);
    assert_eq!((keyspace.lessons, keyspace.library().figures().tables), (2, 0));
}

#[test]
fn what_only_neighbouring_keys_share_is_seldom_learned() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "blob", 0..100_000, |number| noise(number / 100));
    assert_eq!(keyspace.lessons, 2);
}

#[test]
fn data_that_changes_its_nature_is_learned_anew() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "item", 0..ENOUGH, order);
    keyspace.fill(0, "item", ENOUGH..4 * ENOUGH, page);
    let before = keyspace.shard.bytes();
    keyspace.fill(0, "item", 4 * ENOUGH..5 * ENOUGH, page);
    let each = (keyspace.shard.bytes() - before) / ENOUGH;
    assert!(each < 60, "{each} bytes for a key");
    keyspace.walk(false, true);
    assert_eq!([keyspace.read("item:6999", 0), keyspace.read("item:7000", 0)], [order(6999), page(7000)]);
}

#[test]
fn a_key_is_plain_while_it_is_in_heavy_use_and_there_is_room() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "order", 0..ENOUGH, order);
    keyspace.walk(false, true);
    let plain_after_reads = |keyspace: &mut Keyspace, keys: usize| {
        for number in 0..6000 {
            keyspace.read(&format!("order:{}", number % keys), 1);
        }
        keyspace.plain_keys(0, "order")
    };
    assert_eq!(plain_after_reads(&mut keyspace, 10), 0, "there is no room");
    keyspace.library().set_warm_bytes_max(5000);
    assert_eq!(plain_after_reads(&mut keyspace, 10), 10);
    keyspace.read("order:3", 2);
    keyspace.walk(true, true);
    assert_eq!(keyspace.plain_keys(0, "order"), 1);
    assert!(plain_after_reads(&mut keyspace, 6000) <= 3, "a scan makes hardly a key plain");
    assert!((20..30).contains(&plain_after_reads(&mut keyspace, 300)));
    keyspace.walk(true, false);
    keyspace.walk(true, false);
    assert_eq!((keyspace.plain_keys(0, "order"), keyspace.library().warm_bytes()), (0, 0));
}

#[test]
fn reads_do_not_expand_keys_for_good_whose_kind_has_given_up_its_table() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "item", 0..ENOUGH, order);
    keyspace.walk(false, true);
    keyspace.fill(0, "item", ENOUGH..ENOUGH + 2000, noise);
    keyspace.library().set_warm_bytes_max(5000);
    for number in 0..ENOUGH {
        keyspace.read(&format!("item:{}", number % 100), 1);
    }
    assert!(keyspace.plain_keys(0, "item") > 2000);
    keyspace.walk(true, false);
    assert_eq!(keyspace.plain_keys(0, "item"), 2000);
}

#[test]
fn small_kinds_do_not_keep_a_large_one_from_learning_during_a_load() {
    let mut keyspace = Keyspace::new();
    let _loading = super::Loading::begin(keyspace.library());
    keyspace.fill(0, "filler", 0..3000, noise);
    for kind in 0..10 {
        keyspace.fill(0, &format!("small{kind}"), 0..3000, order);
    }
    keyspace.fill(0, "large", 0..10_000, order);
    keyspace.library().learn_now();
    keyspace.fill(0, "large", 10_000..14_000, order);
    assert!(keyspace.plain_keys(0, "large") <= 10_001);
    keyspace.shard.shrink_early_keys();
    assert_eq!(keyspace.plain_keys(0, "large"), 0);
}

#[test]
fn unlike_lists_shrink_during_their_load_with_a_table_for_each_sort() {
    // A short list has about the bytes of one sample.
    for (lists, length) in [(9, 10_000), (60, 1500)] {
        let mut keyspace = Keyspace::new();
        let _loading = super::Loading::begin(keyspace.library());
        for (number, value_of) in (0..lists).zip([order, page, reading].into_iter().cycle()) {
            let values: Vec<Vec<u8>> = (number * length..).take(length).map(value_of).collect();
            let list = List::of_items(values.iter().map(Item::from), ListLimit::default());
            keyspace.load(&format!("queue:{number}"), Collection::List(list));
        }
        let figures = keyspace.library().figures();
        let bytes = keyspace.shard.bytes();
        assert!(
            figures.saved_bytes > 2 * bytes && figures.tables <= 4,
            "{lists} lists take {bytes} bytes: {figures:?}"
        );
    }
}

/// One of many sorts of records, which share few words.
fn record_of_sort(sort: usize, number: usize) -> Vec<u8> {
    let words = noise(sort).into_iter().map(|byte| b'a' + byte % 26);
    words.chain(format!(" number {}", number * 7919).bytes()).collect()
}

impl Keyspace {
    /// Returns the bytes before and after.
    fn refit(&mut self) -> (usize, usize) {
        let shards = std::slice::from_mut(&mut self.shard);
        let before = self.layout.library.bytes_with(shards);
        self.layout.library.refit(shards);
        shards[0].audit().unwrap();
        (before, self.layout.library.bytes_with(shards))
    }
}

#[test]
fn a_refit_serves_more_sorts_of_lists_than_a_load_has_tables_for() {
    let mut keyspace = Keyspace::new();
    let _loading = super::Loading::begin(keyspace.library());
    let values_of = |sort| Vec::from_iter((0..2500).map(|number| record_of_sort(sort, number)));
    for sort in 0..16 {
        let list = List::of_items(values_of(sort).iter().map(Item::from), ListLimit::default());
        keyspace.load(&format!("queue:{sort}"), Collection::List(list));
    }
    let (before, after) = keyspace.refit();
    assert!(after < before / 2 && after < 16 * 2500 * 50, "{before} bytes have become {after}");
    let key = keyspace.layout.hasher.key(b"queue:11");
    let stored = keyspace.shard.database(0).get(&key).unwrap().plain_collection().unwrap();
    let Collection::List(list) = &*stored else { panic!("it is a list") };
    let mut elements = Vec::new();
    list.for_each_from(0, ListEnd::Back, list.len(), |item| elements.push(item.to_vec()));
    assert_eq!(elements, values_of(11));
}

#[test]
fn a_refit_gives_each_of_many_small_kinds_its_table_and_leaves_noise_alone() {
    let mut keyspace = Keyspace::new();
    let _loading = super::Loading::begin(keyspace.library());
    keyspace.fill(1, "blob", 0..5000, noise);
    for kind in 0..12 {
        keyspace.fill(0, &format!("small{kind}"), 0..4500, order);
    }
    keyspace.refit();
    assert_eq!((keyspace.plain_keys(0, "small"), keyspace.plain_keys(1, "blob")), (0, 5000));
    keyspace.fill(0, "small11", 4500..4600, order);
    assert!(keyspace.plain_keys(0, "small") <= 1, "new keys get those tables too");
    assert_eq!(keyspace.read("small11:7", 0), order(7));
    let (before, after) = keyspace.refit();
    assert_eq!(before, after);
}

#[test]
fn a_refit_that_gains_nothing_leaves_no_table_behind() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "order", 0..ENOUGH, order);
    keyspace.library().set_mode(Shrinking::Eager);
    keyspace.refit();
    keyspace.refit();
    keyspace.shard.flush_database(0);
    assert_eq!(keyspace.library().figures(), super::LibraryFigures::default());
}

#[test]
fn a_kind_of_long_values_gets_its_table_within_two_megabytes() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "filler", 0..3000, noise);
    keyspace.fill(0, "page", 0..43, |number| (number..number + 300).flat_map(order).collect());
    assert_eq!(keyspace.library().figures().tables, 1);
}

#[test]
fn a_table_that_fails_at_once_calls_for_no_walk() {
    let mut keyspace = Keyspace::new();
    keyspace.library().take_wish_for_walk();
    keyspace.fill(0, "item", 0..ENOUGH, order);
    keyspace.fill(0, "item", ENOUGH..ENOUGH + 2000, noise);
    assert_eq!((keyspace.lessons, keyspace.library().take_wish_for_walk()), (1, None));
}

#[test]
fn a_walk_for_a_table_ends_when_the_table_fails() {
    let mut keyspace = Keyspace::new();
    keyspace.library().take_wish_for_walk();
    keyspace.fill(0, "item", 0..ENOUGH, order);
    let mut cursor = ShrinkCursor::new(ShrinkWork { cools: false, visit: keyspace.library().take_wish_for_walk() });
    assert!((0..10).all(|_| keyspace.shard.shrink(&mut cursor)));
    keyspace.fill(0, "item", ENOUGH..ENOUGH + 2000, noise);
    assert!(!(0..3).all(|_| keyspace.shard.shrink(&mut cursor)));
}

#[test]
fn many_small_kinds_take_few_samples_during_a_load() {
    let mut keyspace = Keyspace::new();
    let _loading = super::Loading::begin(keyspace.library());
    for kind in 0..30 {
        keyspace.fill(0, &format!("small{kind}"), 0..4500, order);
    }
    keyspace.library().learn_now();
    assert!((1..=8).contains(&keyspace.library().figures().tables));
}

#[test]
fn large_values_with_prefixes_of_their_own_keep_no_kind_from_learning() {
    let mut keyspace = Keyspace::new();
    for user in 0..600 {
        keyspace.fill(0, &user.to_string(), 0..1, |number| noise(number).repeat(80));
    }
    for _ in 0..10 {
        keyspace.walk(false, true);
    }
    keyspace.fill(0, "order", 0..ENOUGH, order);
    keyspace.walk(false, true);
    assert_eq!(keyspace.plain_keys(0, "order"), 0);
}

#[test]
fn a_table_serves_again_after_each_burst_of_noise() {
    let mut keyspace = Keyspace::new();
    keyspace.fill(0, "item", 0..ENOUGH, order);
    keyspace.walk(false, true);
    for round in 1..=4 {
        let start = 2 * round * ENOUGH;
        keyspace.fill(0, "item", start..start + 2000, noise);
        let before = keyspace.plain_keys(0, "item");
        keyspace.fill(0, "item", start + ENOUGH..start + 2 * ENOUGH, order);
        assert!(keyspace.plain_keys(0, "item") - before < ENOUGH / 4, "round {round}");
    }
}

#[test]
fn a_removal_from_all_nodes_of_a_list_expands_few_at_a_time() {
    let mut keyspace = Keyspace::new();
    let values: Vec<Vec<u8>> = (0..30_000).map(|number| order(if number % 20 == 0 { 0 } else { number })).collect();
    keyspace.load("queue", Collection::List(List::of_items(values.iter().map(Item::from), ListLimit::default())));
    keyspace.walk(false, true);
    let key = keyspace.layout.hasher.key(b"queue");
    let stored = keyspace.shard.database(0).get(&key).unwrap().plain_collection().unwrap();
    let Collection::List(list) = &*stored else { panic!("it is a list") };
    let mut list = list.clone();
    let before = list.bytes();
    assert_eq!(list.remove_equal(Item::from(&order(0)), ListEnd::Front, usize::MAX, ListLimit::default()), 1500);
    assert!(list.bytes() < before + (512 << 10), "{before} bytes became {}", list.bytes());
}
