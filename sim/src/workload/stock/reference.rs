//! S3: a node with an engine answers as a server without one does. That server is the *reference*, and gets the same commands.

use std::collections::BTreeSet;
use std::time::Duration;

use simurgh_protocol::resp::decode::Value;

use super::super::session::is_refusal;
use crate::client::{SimClient, text};
use crate::features::Feature;
use crate::options::{Course, TimelineOptions};
use crate::request::{self, Request};

/// The index of the reference's machine.
pub const REFERENCE: usize = 99;
const UNORDERED: [&str; 5] = ["HGETALL", "HVALS", "SMEMBERS", "SINTER", "SDIFF"];

/// Whether the timeline needs a reference. The directives of a swarm may change any reply.
pub fn has_reference(options: &TimelineOptions) -> bool {
    options.has_workload("stock") && options.adds(Feature::Engine) && options.course != Course::Swarm
}

pub struct Reference {
    client: SimClient,
    /// The items that the reference has as the nodes have them in the same state.
    in_step: BTreeSet<usize>,
}

/// The reply as it is compared. Of a random choice, only the size is certain.
fn shape(line: &str, reply: &Value) -> Vec<String> {
    let name = line.split(' ').next().unwrap_or_default();
    match reply {
        Value::Array(items) if name.contains("RAND") => vec![items.len().to_string()],
        Value::Array(items) if UNORDERED.contains(&name) => {
            let mut texts: Vec<String> = items.iter().map(text).collect();
            texts.sort_unstable();
            texts
        }
        // MIGRATE moves the moment of an expiry.
        _ if name == "SPOP" || name == "PEXPIRETIME" => Vec::new(),
        _ => vec![format!("{reply:?}")],
    }
}

impl Reference {
    pub fn new() -> Self {
        Self { client: SimClient::of(REFERENCE), in_step: BTreeSet::new() }
    }

    /// Repeats commands that the nodes have answered with `replies`. The first reads the item's state. Returns false if the item
    /// must be made anew, because a loss has parted the two.
    pub async fn repeat(&mut self, item: usize, lines: &[String], replies: &[Value]) -> Result<bool, String> {
        let same_effect = |(line, reply): (&String, &Value)| match (line.strip_prefix("SPOP "), reply) {
            (Some(rest), Value::Array(members)) => {
                let key = rest.split(' ').next().unwrap_or_default();
                request::parse(&members.iter().fold(format!("SREM {key} none"), |line, it| line + " " + &text(it)))
            }
            _ => request::parse(line),
        };
        let requests: Vec<Request> = lines.iter().zip(replies).map(same_effect).collect();
        let was_in_step = self.in_step.remove(&item);
        let expected = self.client.try_pipeline(&requests, Duration::from_secs(1)).await;
        let Some(expected) = expected.filter(|_| !replies.iter().any(is_refusal)) else { return Ok(false) };
        let is_made_anew = lines[1].starts_with("DEL ");
        if !is_made_anew && (!was_in_step || expected[0] != replies[0]) {
            return Ok(false);
        }
        self.in_step.insert(item);
        let mut pairs = lines.iter().zip(replies.iter().zip(&expected)).skip(if is_made_anew { 2 } else { 1 });
        match pairs.find(|(line, (reply, expected))| shape(line, reply) != shape(line, expected)) {
            Some((line, (reply, expected))) => {
                Err(format!("S3: {line} gives {reply:?}, but {expected:?} without an engine"))
            }
            None => Ok(true),
        }
    }
}
