//! A vector set as a value of the keyspace, in the stored form of Redis 8.
//!
//! All pieces are unsigned numbers or strings:
//!
//! | part | pieces |
//! | --- | --- |
//! | head | dimension, count, quantization + 256 × M, flags |
//! | with [`HAS_PROJECTION`] | the input's dimension, the matrix as a string |
//! | each element | name, attributes with [`HAS_ATTRIBUTES`], vector, the count of its numbers |
//! | its numbers | id, level + 2²⁴ × version, each layer from the bottom, 2³² × the range's bits + the norm's bits |
//! | a layer | the count of links, the room for links, their ids, and from version 1 on the longest link |
//! | the longest link | 2³² × the bits of its distance + its position |

mod load;
mod save;

use crate::VectorSet;
use simurgh_extension::{Extension, ExtensionType, Frozen, StoredForm};
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::data_types;
use xxhash_rust::xxh3::Xxh3;

const HAS_PROJECTION: u64 = 1;
const HAS_ATTRIBUTES: u64 = 2;
/// The version of an element's numbers that is written, and where it stands beside the level.
const NODE_VERSION: u64 = 1;
const NODE_VERSION_SHIFT: u32 = 24;
/// Redis refuses a node with more room than this.
const LINKS_MAX: u64 = 16_384;

pub static TYPE: ExtensionType =
    ExtensionType { row: data_types::VECTOR_SET, encoding: "raw", form: StoredForm::module(0), load: load::load };

impl Extension for VectorSet {
    fn extension_type(&self) -> &'static ExtensionType {
        &TYPE
    }

    fn bytes(&self) -> usize {
        self.memory()
    }

    fn free_effort(&self) -> usize {
        2 * self.len() + self.attributed + self.memory() / (16 << 10)
    }

    fn is_void(&self) -> bool {
        self.is_empty()
    }

    fn request_steps(&self, command: DataCommand, args: &Args<'_>) -> usize {
        self.steps(command, args).unwrap_or(0)
    }

    /// Leaves out the links and the order of nodes, which differ between Redis and its replica.
    fn digest(&self) -> Option<u128> {
        let shape = self.shape();
        let numbers = [shape.dimension, shape.projected_from.unwrap_or(0), shape.quantization as usize, shape.m];
        let mut digest = hash_of(&[numbers.map(|number| (number as u64).to_le_bytes()).as_flattened()]);
        for node in 0..self.contents.elements.len() {
            let (element, code) = (self.contents.element(node), self.contents.codes.get(node));
            let scale = [code.range(), code.norm()].map(f32::to_le_bytes);
            let attributes = element.attributes().unwrap_or_default();
            digest ^= hash_of(&[element.name(), attributes, code.components(), scale.as_flattened()]);
        }
        Some(digest)
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(self.deep_copy())
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        Box::new(save::FrozenSet::of(self))
    }
}

fn hash_of(parts: &[&[u8]]) -> u128 {
    let mut hash = Xxh3::new();
    for part in parts {
        hash.update(&(part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.digest128()
}
