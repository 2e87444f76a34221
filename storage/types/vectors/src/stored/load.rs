//! Reads a stored set, which may be hostile. Memory grows only with what has been read, and never by a count.

use super::{HAS_ATTRIBUTES, HAS_PROJECTION, LINKS_MAX, NODE_VERSION, NODE_VERSION_SHIFT};
use crate::VectorSet;
use crate::codes::{Codes, DIMENSION_MAX, OwnedCode, Quantization};
use crate::graph::{Graph, GraphRestorer, NodeId};
use crate::projection::Projection;
use crate::set::{ELEMENTS_MAX, M_RANGE};
use simurgh_extension::{Extension, LoadError, PieceReader, ValueInput};
use std::ops::RangeInclusive;

/// Above any level that Redis or we give to a node.
const LEVEL_MAX: usize = 32;
/// Redis takes an M of 0 as this.
const M_DEFAULT: usize = 16;

fn require(is_valid: bool) -> Result<(), LoadError> {
    if is_valid { Ok(()) } else { Err(LoadError::Invalid) }
}

fn within(number: u64, range: RangeInclusive<usize>) -> Result<usize, LoadError> {
    usize::try_from(number).ok().filter(|number| range.contains(number)).ok_or(LoadError::Invalid)
}

pub(super) fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut input = PieceReader(input);
    let dimension = within(input.unsigned()?, 1..=DIMENSION_MAX)?;
    let count = within(input.unsigned()?, 0..=ELEMENTS_MAX)?;
    let (settings, flags) = (input.unsigned()?, input.unsigned()?);
    let quantizations = [Quantization::Floats, Quantization::Bytes, Quantization::Bits];
    let quantization = quantizations[within(settings & 0xff, 0..=2)?];
    let m = if settings >> 8 == 0 { M_DEFAULT } else { within(settings >> 8, M_RANGE)? };
    require(flags & !(HAS_PROJECTION | HAS_ATTRIBUTES) == 0)?;
    let projection = (flags & HAS_PROJECTION != 0).then(|| read_projection(&mut input, dimension)).transpose()?;
    let mut loader = Loader {
        set: VectorSet::of_parts(Codes::new(quantization, dimension), Graph::new(m), projection),
        has_attributes: flags & HAS_ATTRIBUTES != 0,
        graph: GraphRestorer::new(m),
        ids: Vec::new(),
        lists: Vec::new(),
        neighbours: Vec::new(),
    };
    for _ in 0..count {
        loader.read_element(&mut input)?;
    }
    Ok(Box::new(loader.finish()?))
}

/// The matrix is kept as it is, since it need not be the one that a new set gets.
fn read_projection(input: &mut PieceReader<'_>, outputs: usize) -> Result<Projection, LoadError> {
    let inputs = within(input.unsigned()?, 1..=DIMENSION_MAX)?;
    let matrix = input.string()?;
    require(matrix.len() as u64 == 4 * inputs as u64 * outputs as u64)?;
    let mut projection = Projection::empty(inputs);
    matrix.chunks(4 * inputs).for_each(|row| projection.rows.push(row));
    Ok(projection)
}

/// The links of one node in one layer.
struct StoredList {
    node: NodeId,
    layer: u8,
    length: u16,
}

/// Links name their nodes by ids, and may point ahead. So they wait until all elements are read.
struct Loader {
    set: VectorSet,
    has_attributes: bool,
    graph: GraphRestorer,
    ids: Vec<(u64, NodeId)>,
    lists: Vec<StoredList>,
    /// The ids in all lists, one list after the other.
    neighbours: Vec<u64>,
}

impl Loader {
    fn read_element(&mut self, input: &mut PieceReader<'_>) -> Result<(), LoadError> {
        let name = input.string()?;
        require(self.set.node_of(&name).is_none())?;
        let node = self.set.push_name(&name);
        if self.has_attributes {
            self.set.set_attributes_of(node, &input.string()?);
        }
        let (quantization, dimension) = (self.set.contents.codes.quantization, self.set.contents.codes.dimension);
        let components = input.string()?.into_owned();
        require(components.len() == quantization.code_bytes(dimension))?;
        let scale = self.read_numbers(input, node)?;
        // Redis leaves an arbitrary range in the other kinds of vector.
        let range = if quantization == Quantization::Bytes { f32::from_bits((scale >> 32) as u32) } else { 0.0 };
        self.set
            .contents_mut()
            .codes
            .push(OwnedCode::from_parts(range, f32::from_bits(scale as u32), &components).code());
        Ok(())
    }

    /// Returns the last number, which holds the range and the norm.
    fn read_numbers(&mut self, input: &mut PieceReader<'_>, node: NodeId) -> Result<u64, LoadError> {
        let mut left = input.unsigned()?;
        let mut next = || {
            left = left.checked_sub(1).ok_or(LoadError::Invalid)?;
            input.unsigned()
        };
        self.ids.push((next()?, node));
        let word = next()?;
        let version = word >> NODE_VERSION_SHIFT;
        let level = within(word & ((1 << NODE_VERSION_SHIFT) - 1), 0..=LEVEL_MAX)? as u8;
        require(version <= NODE_VERSION)?;
        self.graph.add_node(level);
        for layer in 0..=level {
            let (length, room) = (next()?, next()?);
            require(length <= room && room <= LINKS_MAX)?;
            self.lists.push(StoredList { node, layer, length: length as u16 });
            for _ in 0..length {
                self.neighbours.push(next()?);
            }
            // The longest link follows from the vectors.
            if version > 0 {
                next()?;
            }
        }
        let scale = next()?;
        require(left == 0)?;
        Ok(scale)
    }

    fn finish(mut self) -> Result<VectorSet, LoadError> {
        self.ids.sort_unstable();
        require(self.ids.windows(2).all(|pair| pair[0].0 != pair[1].0))?;
        let mut neighbours = self.neighbours.iter();
        for list in &self.lists {
            let nodes = neighbours.by_ref().take(list.length.into()).map(|id| node_with(&self.ids, *id));
            let nodes: Vec<NodeId> = nodes.collect::<Option<_>>().ok_or(LoadError::Invalid)?;
            require(self.graph.set_links(&self.set.contents.codes, list.node, list.layer.into(), &nodes).is_ok())?;
        }
        self.set.contents_mut().graph = self.graph.finish().map_err(|_| LoadError::Invalid)?;
        Ok(self.set)
    }
}

/// Our own ids count from 1 without gaps, and need no search.
fn node_with(sorted_ids: &[(u64, NodeId)], id: u64) -> Option<NodeId> {
    let guess = sorted_ids.get(id.wrapping_sub(1) as usize).filter(|(found, _)| *found == id);
    let search = || Some(&sorted_ids[sorted_ids.binary_search_by_key(&id, |(id, _)| *id).ok()?]);
    guess.or_else(search).map(|(_, node)| *node)
}
