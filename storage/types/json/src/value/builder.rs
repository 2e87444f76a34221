//! The one way to make a value. It packs what fits, and cuts a container that does not fit into parts.

use super::floats::FloatForm;
use super::large::Large;
use super::node::Node;
use super::packed::{self, BODY_BYTES_MAX, FLOAT_BYTES, HEADER_BYTES, Kind, PackedItems, front, split_item};
use super::tree::{Content, Part};
use super::view::{Container, Value};
use crate::error::JsonError;
use crate::number::Number;
use crate::precision::Rounding;
use std::ops::Range;
use triomphe::Arc;

/// The usual length of a run. A change scans and copies one run, so a longer one saves memory and costs time.
pub(super) const RUN_BYTES: usize = 768;
/// The same for floats with their tags. They are found without a scan, and shrink when they are packed.
const FLOAT_RUN_BYTES: usize = 256 * FLOAT_BYTES;

pub(crate) struct Builder {
    bytes: Vec<u8>,
    /// The values that are not packed, by the numbers in their links.
    links: Vec<Node>,
    /// Room for sorting the members of an object: the places in `bytes` of each name, and of the whole member.
    members: Vec<(Range<usize>, Range<usize>)>,
}

/// A container whose items are being written.
#[derive(Clone, Copy)]
pub(crate) struct Open {
    kind: Kind,
    start: usize,
    links_before: usize,
}

impl Open {
    fn body(self) -> usize {
        self.start + HEADER_BYTES
    }
}

impl Builder {
    pub fn with_capacity(bytes: usize) -> Self {
        Self { bytes: Vec::with_capacity(bytes), links: Vec::new(), members: Vec::new() }
    }

    /// The one value that has been written.
    pub fn finish(self) -> Node {
        self.node_of(&self.bytes)
    }

    pub fn value(&mut self, value: Value<'_>) {
        match value {
            Value::Null => self.bytes.push(packed::NULL),
            Value::Boolean(flag) => self.bytes.push(if flag { packed::TRUE } else { packed::FALSE }),
            Value::Number(Number::Integer(number)) => self.integer(number),
            Value::Number(Number::Unsigned(number)) => self.tagged(packed::UNSIGNED, &number.to_le_bytes()),
            Value::Number(Number::Float(number)) => self.tagged(packed::FLOAT, &number.to_le_bytes()),
            Value::String(string) => self.string(string),
            Value::Array(container) | Value::Object(container) => match container {
                Container::Packed(packed) => self.bytes.extend_from_slice(packed.0),
                Container::Large(large) => self.link(Node::Large(large.clone())),
            },
        }
    }

    pub fn node(&mut self, node: &Node) {
        match node {
            Node::Packed(bytes) => self.bytes.extend_from_slice(bytes),
            Node::Text(_) | Node::Large(_) => self.link(node.clone()),
        }
    }

    /// Begins an item. An array keeps no names.
    pub fn name(&mut self, open: Open, name: &[u8]) {
        if open.kind == Kind::Array {
            return;
        }
        match u8::try_from(name.len()) {
            Ok(length) if length < packed::LONG_NAME => self.bytes.push(length),
            _ => self.tagged(packed::LONG_NAME, &(name.len() as u32).to_le_bytes()),
        }
        self.bytes.extend_from_slice(name);
    }

    pub(super) fn copy(&mut self, items: PackedItems<'_>) {
        match items.floats {
            None => self.bytes.extend_from_slice(items.body),
            Some(_) => items.for_each(|(_, value)| self.value(value)),
        }
    }

    #[inline]
    fn tagged(&mut self, tag: u8, bytes: &[u8]) {
        self.bytes.push(tag);
        self.bytes.extend_from_slice(bytes);
    }

    fn integer(&mut self, number: i64) {
        if (0..i64::from(packed::SHORT_STRING - packed::SMALL_INTEGER)).contains(&number) {
            return self.bytes.push(packed::SMALL_INTEGER + number as u8);
        }
        let spare_bytes = ((number ^ (number >> 63)).leading_zeros() as u8 - 1) / 8;
        self.tagged(packed::INTEGER + 7 - spare_bytes, &number.to_be_bytes()[spare_bytes.into()..]);
    }

    fn string(&mut self, string: &[u8]) {
        if string.len() > BODY_BYTES_MAX {
            return self.link(Node::Text(Arc::new(string.to_vec())));
        }
        if string.len() <= usize::from(u8::MAX - packed::SHORT_STRING) {
            return self.tagged(packed::SHORT_STRING + string.len() as u8, string);
        }
        self.tagged(packed::STRING, &(string.len() as u16).to_le_bytes());
        self.bytes.extend_from_slice(string);
    }

    fn link(&mut self, node: Node) {
        self.tagged(packed::LINK, &(self.links.len() as u32).to_le_bytes());
        self.links.push(node);
    }

    fn node_of(&self, value: &[u8]) -> Node {
        match value[0] {
            packed::LINK => self.links[u32::from_le_bytes(front(&value[1..])) as usize].clone(),
            _ => Node::Packed(value.into()),
        }
    }

    pub fn open(&mut self, kind: Kind) -> Open {
        let open = Open { kind, start: self.bytes.len(), links_before: self.links.len() };
        self.bytes.extend_from_slice(&[0; HEADER_BYTES]);
        open
    }

    pub fn close(&mut self, open: Open, count: usize) {
        if self.links.len() == open.links_before && seal(&mut self.bytes, open.start, open.kind, count) {
            return;
        }
        let large = Large::new(open.kind, self.close_as_parts(open, count));
        self.link(Node::Large(Arc::new(large)));
    }

    /// Takes the items out, as runs of even lengths and as single items.
    pub(super) fn close_as_parts(&mut self, open: Open, count: usize) -> Vec<Part> {
        let is_one_run =
            count > 0 && self.links.len() == open.links_before && self.bytes.len() - open.body() <= RUN_BYTES;
        let parts =
            if is_one_run { vec![run_of(open.kind, &self.bytes[open.body()..], count)] } else { self.cut(open) };
        self.bytes.truncate(open.start);
        self.links.truncate(open.links_before);
        parts
    }

    fn cut(&self, open: Open) -> Vec<Part> {
        let body = &self.bytes[open.body()..];
        let most = if is_all_floats(open.kind, body) { FLOAT_RUN_BYTES } else { RUN_BYTES };
        let even = body.len().div_ceil(body.len().div_ceil(most).max(1));
        let (mut parts, mut rest) = (Vec::new(), body);
        while !rest.is_empty() {
            parts.push(self.take_part(open.kind, &mut rest, even));
        }
        parts
    }

    fn take_part(&self, kind: Kind, rest: &mut &[u8], run_bytes: usize) -> Part {
        let (body, mut count) = (*rest, 0);
        while !rest.is_empty() && body.len() - rest.len() < run_bytes {
            let (name, value, after) = split_item(kind, rest);
            let stands_alone = value[0] == packed::LINK || rest.len() - after.len() > RUN_BYTES;
            if stands_alone && count > 0 {
                break;
            }
            *rest = after;
            if stands_alone {
                return Part::new(1, Content::Single { name: name.into(), node: self.node_of(value) });
            }
            count += 1;
        }
        run_of(kind, &body[..body.len() - rest.len()], count)
    }

    /// Leaves one member of each name, in the place of the first and with the value of the last. Returns the number of members.
    pub fn drop_repeated_names(&mut self, open: Open) -> usize {
        self.sort_members(open);
        let Self { bytes, members, .. } = self;
        let groups = members.chunk_by(|left, right| bytes[left.0.clone()] == bytes[right.0.clone()]);
        if groups.clone().count() == members.len() {
            return members.len();
        }
        let mut kept: Vec<_> =
            groups.map(|group| (group[0].1.start, &bytes[group[group.len() - 1].1.clone()])).collect();
        kept.sort_unstable();
        let (count, body) = (kept.len(), kept.iter().flat_map(|(_, member)| *member).copied().collect::<Vec<u8>>());
        bytes.truncate(open.body());
        bytes.extend_from_slice(&body);
        count
    }

    /// Brings equal names together. Most pairs differ in length, which is quicker to compare.
    fn sort_members(&mut self, open: Open) {
        let Self { bytes, members, .. } = self;
        members.clear();
        let mut start = open.body();
        while start < bytes.len() {
            let (name, value, rest) = split_item(Kind::Object, &bytes[start..]);
            let end = bytes.len() - rest.len();
            members.push((end - value.len() - name.len()..end - value.len(), start..end));
            start = end;
        }
        members.sort_unstable_by_key(|(name, _)| (name.len(), &bytes[name.clone()], name.start));
    }

    /// If an array holds nothing but numbers, turns each into a rounded float.
    pub fn round_numbers(&mut self, open: Open, count: usize, rounding: Rounding) -> Result<(), JsonError> {
        if self.links.len() > open.links_before {
            return Ok(());
        }
        let items = PackedItems { body: &self.bytes[open.body()..], left: count, ..PackedItems::NONE };
        let Some(numbers) = items.map(|(_, value)| value.number()).collect::<Option<Vec<_>>>() else { return Ok(()) };
        self.bytes.truncate(open.body());
        for number in numbers {
            self.value(Value::Number(Number::Float(rounding.apply(number.to_f64())?)));
        }
        Ok(())
    }
}

fn run_of(kind: Kind, body: &[u8], count: usize) -> Part {
    let mut run = [&[0; HEADER_BYTES], body].concat();
    assert!(seal(&mut run, 0, kind, count), "a run is shorter than the longest packed value");
    Part::new(count, Content::Run(run[..].into()))
}

fn is_all_floats(kind: Kind, body: &[u8]) -> bool {
    kind == Kind::Array && !body.is_empty() && body.iter().step_by(FLOAT_BYTES).all(|tag| *tag == packed::FLOAT)
}

/// Completes the container from `start` to the end of `bytes`. Returns false and changes nothing if it is too long to be packed.
fn seal(bytes: &mut Vec<u8>, start: usize, kind: Kind, count: usize) -> bool {
    let body = start + HEADER_BYTES;
    let mut tag = if kind == Kind::Array { packed::ARRAY } else { packed::OBJECT };
    if count <= BODY_BYTES_MAX / FloatForm::ALL[0].width() && is_all_floats(kind, &bytes[body..]) {
        let (form, floats) = pack_floats(&bytes[body..]);
        if floats.len() > BODY_BYTES_MAX {
            return false;
        }
        bytes.truncate(body);
        bytes.extend_from_slice(&floats);
        tag = packed::FLOATS + form as u8;
    }
    let length = bytes.len() - body;
    if length <= BODY_BYTES_MAX {
        bytes[start..body].copy_from_slice(&packed::header(tag, count, length));
    }
    length <= BODY_BYTES_MAX
}

/// The narrowest form that keeps all these floats, and the floats in it.
fn pack_floats(tagged: &[u8]) -> (FloatForm, Vec<u8>) {
    let mut packed = Vec::with_capacity(tagged.len());
    let form = FloatForm::ALL.into_iter().find(|form| {
        packed.clear();
        tagged.as_chunks::<FLOAT_BYTES>().0.iter().all(|float| {
            let Some(bits) = form.encode(f64::from_le_bytes(front(&float[1..]))) else { return false };
            // A copy of a fixed length needs no call.
            packed.extend_from_slice(&bits.to_le_bytes());
            packed.truncate(packed.len() - 8 + form.width());
            true
        })
    });
    (form.expect("a double keeps every float"), packed)
}
