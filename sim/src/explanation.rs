//! The events that have led to a failure. A user's workload and the simulator's own get the same report.

use std::cell::OnceCell;

use simurgh_judges::picture::{Operation, Picture};

use crate::timeline::CLIENTS;

const CALLS_SHOWN: usize = 12;
const FAULTS_SHOWN: usize = 20;

thread_local! {
    static FOUND_NS: OnceCell<u64> = const { OnceCell::new() };
}

/// A judge has found something. What happens after the first finding explains nothing.
pub fn note_finding(now_ns: u64) {
    FOUND_NS.with(|found| _ = found.set(now_ns));
}

/// Prints the faults, and the last calls on the keys or values that the failure names, or of the clients that it names.
pub fn print(failure: &str, picture: &Picture) {
    let names = subjects(failure, picture);
    let is_named = |call: &&Operation| names.is_empty() || names.iter().any(|name| mentions(call, name));
    let end_ns = FOUND_NS.with(|found| found.get().copied()).unwrap_or(u64::MAX);
    let calls =
        picture.operations.iter().rev().filter(|call| call.begin_ns <= end_ns).filter(is_named).take(CALLS_SHOWN);
    let mut events: Vec<_> = calls.map(|call| (call.begin_ns, &call.client, describe(call))).collect();
    let faults =
        picture.faults.iter().rev().filter(|fault| fault.what != "life" && fault.at_ns <= end_ns).take(FAULTS_SHOWN);
    events.extend(faults.map(|fault| (fault.at_ns, &fault.node, in_plain_words(&fault.what))));
    events.reverse();
    events.sort_by_key(|(at_ns, ..)| *at_ns);
    if !events.is_empty() {
        let keys = if names.is_empty() { String::new() } else { format!(" on {}", names.join(", ")) };
        println!("\nThe faults, and the last calls{keys}:");
    }
    for (at_ns, who, what) in events {
        println!("{:>9} ms  {who:<10} {what}", at_ns / 1_000_000);
    }
}

/// Values come before keys, because all calls of a queue have the same key, and few have the job that was lost.
fn subjects<'a>(failure: &'a str, picture: &'a Picture) -> Vec<&'a str> {
    let keys: Vec<&str> = picture.keys.iter().map(String::as_str).collect();
    let mut values: Vec<&str> = failure.split('`').skip(1).step_by(2).collect();
    values.retain(|name| !keys.contains(name) && picture.operations.iter().any(|call| mentions(call, name)));
    let words = failure.split(' ').map(|word| word.trim_end_matches([',', ':', '.']));
    let named = |has: fn(&Operation, &str) -> bool| {
        Vec::from_iter(words.clone().filter(|word| picture.operations.iter().any(|call| has(call, word))))
    };
    let plain_keys = named(|call, word| call.keys.iter().any(|key| key == word));
    let clients = named(|call, word| call.client == word);
    [values, keys, plain_keys, clients].into_iter().find(|names| !names.is_empty()).unwrap_or_default()
}

fn mentions(call: &Operation, name: &str) -> bool {
    call.client == name
        || call.keys.iter().any(|key| key == name)
        || call.request.split(' ').any(|word| word == name)
        || call.reply.contains(&format!("\"{name}\""))
}

fn describe(call: &Operation) -> String {
    let reply = if call.end_ns.is_some() { &call.reply } else { "no reply" };
    format!("{:.160} -> {reply:.80} ({})", call.request, call.node)
}

/// A fault for a reader who does not know the simulator.
pub fn in_plain_words(fault: &str) -> String {
    const WORDS: [(&str, &str); 11] = [
        ("Kill", "goes down"),
        ("Power", "loses power"),
        ("Wipe", "loses its disk"),
        ("SIGSTOP", "freezes"),
        ("Cut from", "is cut off from"),
        ("CutIn from", "hears nothing from"),
        ("CutOut from", "cannot reach"),
        ("Flap from", "has a flapping link to"),
        ("; deaf: true, mute: true", ""),
        ("; deaf: true, mute: false", ", but can send"),
        ("; deaf: false, mute: true", ", but can receive"),
    ];
    let short = fault.split(": DiskFaults").next().unwrap_or(fault).replace(&CLIENTS.to_string(), "the clients");
    WORDS.iter().fold(short, |text, (ours, plain)| text.replace(ours, plain))
}
