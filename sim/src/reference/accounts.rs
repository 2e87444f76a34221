//! The accounts of all open stories. A key's name tells which one a command concerns.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use simurgh_kernel::sim_hooks;
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_system::facts::{Demoted, Executed, GroupFact, Recorded, Removed};

use super::account::Account;
use super::tenure::{end_tenure, note_served};
use crate::request;
use crate::verdict::Verdict;
use crate::world::{Finding, SimWorld};

const PREFIX: &str = "story:";

thread_local! {
    static ACCOUNTS: RefCell<BTreeMap<usize, Account>> = RefCell::default();
    static OPENED: Cell<usize> = const { Cell::new(0) };
}

/// Opens an account for keys with this hash tag, which may be empty. Returns its number, and what its keys begin with.
pub fn open(world: &SimWorld, tag: &str) -> (usize, String) {
    let number = OPENED.replace(OPENED.get() + 1);
    let prefix = format!("{PREFIX}{number}:{tag}");
    ACCOUNTS.with_borrow_mut(|accounts| accounts.insert(number, Account::new(world, &prefix)));
    (number, prefix)
}

/// Its keys are no longer judged.
pub fn close(number: usize) {
    ACCOUNTS.with_borrow_mut(|accounts| accounts.remove(&number));
}

/// Lends an open account. `act` must not touch a node, which would report to the accounts.
pub fn with<R>(number: usize, act: impl FnOnce(&mut Account) -> R) -> R {
    ACCOUNTS.with_borrow_mut(|accounts| act(accounts.get_mut(&number).expect("a story outlives its clients")))
}

/// The same for all of them, up to the first finding.
pub fn each(world: &SimWorld, mut act: impl FnMut(usize, &mut Account) -> Verdict) {
    let verdict =
        ACCOUNTS.with_borrow_mut(|all| all.iter_mut().try_for_each(|(number, account)| act(*number, account)));
    verdict.unwrap_or_else(|what| world.find(Finding::Broken, what));
}

fn number_of(key: &[u8]) -> Option<usize> {
    str::from_utf8(key.strip_prefix(PREFIX.as_bytes())?).ok()?.split_once(':')?.0.parse().ok()
}

fn tell(world: &SimWorld, key: &[u8], act: impl FnOnce(&mut Account) -> Verdict) {
    let verdict = ACCOUNTS.with_borrow_mut(|accounts| accounts.get_mut(&number_of(key)?).map(act));
    if let Some(Err(what)) = verdict {
        world.find(Finding::Broken, what);
    }
}

/// Follows the nodes of the world from now on.
pub fn watch(world: &SimWorld) {
    let (world, mut epochs) = (world.clone(), BTreeMap::new());
    sim_hooks::add_judge(move |fact| {
        let Some(node) = world.nodes.iter().position(|node| node.machine.is_current()) else { return };
        if let Some(executed) = fact.downcast_ref() {
            note_executed(&world, node, executed);
        } else if let Some(removed) = fact.downcast_ref() {
            note_removed(&world, node, removed);
        } else if let Some(recorded) = fact.downcast_ref() {
            note_recorded(&world, node, recorded);
        } else if let Some(GroupFact::Serves { epoch, group, slots }) = fact.downcast_ref() {
            // A primary that was frozen goes on in its old epoch for a moment.
            let newest = epochs.entry(*group).or_insert(*epoch);
            if *epoch >= *newest {
                *newest = *epoch;
                note_served(node, slots.clone());
            }
        } else if fact.is::<Demoted>() {
            end_tenure(node);
        }
    });
}

fn note_executed(world: &SimWorld, node: usize, executed: &Executed) {
    let spec = Command::Data(executed.command).spec();
    if spec.flags.contains(CommandFlags::WRITE) && !spec.has_keys() {
        each(world, |_, account| account.run_on_all_keys(node, executed));
    } else if executed.words.iter().any(|word| word.starts_with(PREFIX.as_bytes()))
        && let Some(key) = request::keys_of(&executed.words).first()
    {
        tell(world, key, |account| account.run(node, executed));
    }
}

fn note_removed(world: &SimWorld, node: usize, removed: &Removed) {
    for (database, records) in &removed.records {
        for words in request::records(records).iter().filter(|words| words.len() > 1) {
            tell(world, &words[1], |account| account.remove(node, *database, words, removed.policy));
        }
    }
}

/// Tells each account of each *atom* that names its keys: a transaction, or a record outside any.
fn note_recorded(world: &SimWorld, node: usize, Recorded { records, position }: &Recorded) {
    if !records.windows(PREFIX.len()).any(|part| part == PREFIX.as_bytes()) {
        return;
    }
    let mut is_in_transaction = false;
    let mut named = BTreeMap::new();
    for words in request::records(records) {
        if words[0] == b"MULTI" || words[0] == b"EXEC" {
            is_in_transaction = words[0] == b"MULTI";
        }
        let is_write = !["DEL", "UNLINK", "HDEL"].iter().any(|name| words[0] == name.as_bytes());
        for (number, key) in request::keys_of(&words).into_iter().filter_map(|key| Some((number_of(key)?, key))) {
            named.entry(number).or_insert_with(|| (key.to_vec(), false)).1 |= is_write;
        }
        if !is_in_transaction {
            for (key, has_write) in std::mem::take(&mut named).into_values() {
                tell(world, &key, |account| account.record_atom(node, &key, *position, has_write));
            }
        }
    }
}
