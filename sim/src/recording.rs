//! Records the requests, replies and faults of a timeline, for its report and its picture. A campaign keeps nothing.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;

use simurgh_judges::picture::{Fault, Operation, Picture};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use crate::world::node::name_of;
use crate::{request, trace};

/// The longest text of a request or a reply.
const TEXT_MAX: usize = 400;

#[derive(Default)]
struct Recording {
    operations: Vec<Operation>,
    faults: Vec<Fault>,
    /// Whether each request and reply is printed at once.
    is_traced: bool,
}

thread_local! {
    static RECORDING: RefCell<Option<Recording>> = const { RefCell::new(None) };
    /// The client whose task runs now.
    static CLIENT: Cell<(&'static str, u64)> = const { Cell::new(("director", 0)) };
}

/// Begins to record.
pub fn begin(is_traced: bool) {
    RECORDING.set(Some(Recording { is_traced, ..Recording::default() }));
}

/// Runs a client's task, so that its operations get a lane with this name and number.
pub async fn named<T>(name: &'static str, index: u64, task: impl Future<Output = T>) -> T {
    let mut task = pin!(task);
    poll_fn(|context| {
        let outer = CLIENT.replace((name, index));
        let polled = task.as_mut().poll(context);
        CLIENT.set(outer);
        polled
    })
    .await
}

/// Records a request. Returns its number, for [`answered`].
pub fn sent(node: SocketAddr, words: &[&[u8]]) -> Option<usize> {
    RECORDING.with_borrow_mut(|recording| {
        let Recording { operations, is_traced, .. } = recording.as_mut()?;
        let (name, index) = CLIENT.get();
        let client = format!("{name}-{index}");
        let mut keys: Vec<String> = request::keys(words).iter().map(|key| key.escape_ascii().to_string()).collect();
        if words[0].eq_ignore_ascii_case(b"EXEC") {
            let own = operations.iter().rev().filter(|operation| operation.client == client);
            let queued = own.take_while(|operation| !operation.request.eq_ignore_ascii_case("MULTI"));
            keys.extend(queued.flat_map(|operation| operation.keys.clone()));
        }
        operations.push(Operation {
            client,
            node: name_of(node),
            begin_ns: time::monotonic_ns(),
            end_ns: None,
            request: request::text(words).chars().take(TEXT_MAX).collect(),
            reply: String::new(),
            keys,
        });
        if let Some(sent) = operations.last().filter(|_| *is_traced) {
            trace::print(&sent.client, format_args!("to {}: {}", sent.node, sent.request));
        }
        Some(operations.len() - 1)
    })
}

/// Records the reply to a request.
pub fn answered(number: usize, reply: &Value) {
    RECORDING.with_borrow_mut(|recording| {
        if let Some(Recording { operations, is_traced, .. }) = recording
            && let Some(operation) = operations.get_mut(number)
        {
            operation.end_ns = Some(time::monotonic_ns());
            let text = match reply {
                Value::Error(text) => format!("-{}", text.escape_ascii()),
                Value::Simple(text) => text.escape_ascii().to_string(),
                other => format!("{other:?}"),
            };
            operation.reply = text.chars().take(TEXT_MAX).collect();
            if *is_traced {
                trace::print(&operation.client, format_args!("{:.40} -> {}", operation.request, operation.reply));
            }
        }
    });
}

/// Records something that happens to a node.
pub fn fault(node: String, what: &str, until_ns: Option<u64>) {
    RECORDING.with_borrow_mut(|recording| {
        if let Some(recording) = recording {
            recording.faults.push(Fault { node, at_ns: time::monotonic_ns(), until_ns, what: what.to_owned() });
        }
    });
}

/// Records that a node's life ends now, if it has one, and whether the next begins.
pub fn life(node: String, begins: bool) {
    RECORDING.with_borrow_mut(|recording| {
        let Some(Recording { faults, .. }) = recording else { return };
        let now_ns = time::monotonic_ns();
        if let Some(open) = faults.iter_mut().find(|fault| fault.node == node && fault.until_ns == Some(u64::MAX)) {
            open.until_ns = Some(now_ns);
        }
        faults.extend(begins.then(|| Fault { node, at_ns: now_ns, until_ns: Some(u64::MAX), what: "life".to_owned() }));
    });
}

/// Ends the recording. The picture shows the keys that a finding names between backticks, or else all keys.
pub fn picture(title: String, findings: Vec<String>) -> Option<Picture> {
    let Recording { mut operations, faults, .. } = RECORDING.take()?;
    let mut keys: Vec<String> = findings.iter().flat_map(|finding| named_keys(finding)).map(str::to_owned).collect();
    keys.retain(|key| operations.iter().any(|operation| operation.keys.contains(key)));
    // Requests without keys are always drawn, and these would only hide the others.
    operations.retain(|operation| !["PING", "MULTI"].contains(&operation.request.as_str()));
    keys.sort();
    keys.dedup();
    Some(Picture { title, findings, keys, operations, faults })
}

fn named_keys(finding: &str) -> impl Iterator<Item = &str> {
    // The server's own checks put a key between quotes.
    ['`', '\''].into_iter().flat_map(move |mark| finding.split(mark).skip(1).step_by(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_names_its_keys_between_backticks() {
        assert!(named_keys("`a b` and `c` differ at `d`").eq(["a b", "c", "d"]));
        assert_eq!(named_keys("no key").count(), 0);
    }
}
