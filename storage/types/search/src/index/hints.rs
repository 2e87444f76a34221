//! Saves the graphs of VECTOR fields, and gives them back to an index that was built anew. A hint names documents by their keys.

use super::Index;
use crate::collections::Key;
use simurgh_vectors::field::{Adoption, HintError, HintWriter};
use std::sync::Arc;

/// Writes the graph of one field as it is now. It holds a clone of the index.
pub struct HintSaver {
    index: Index,
    field: usize,
    writer: HintWriter,
}

impl HintSaver {
    /// The name of the field.
    #[must_use]
    pub fn field(&self) -> &[u8] {
        &self.index.definition.fields[self.field].name
    }

    /// Appends the next part, for about so many steps. Returns whether more is to come.
    pub fn write_some(&mut self, steps: usize, out: &mut Vec<u8>) -> bool {
        self.writer.write_some(steps, &|doc| self.index.documents.get(&doc).map(|document| document.key.to_vec()), out)
    }
}

/// The adoption of a hint. Until it ends or is dropped, its field links nothing and is searched exactly.
pub struct HintAdoption {
    field: usize,
    adoption: Adoption,
}

impl Index {
    /// One for each field that has a graph.
    #[must_use]
    pub fn hint_savers(&self) -> Vec<HintSaver> {
        let writer = |field| HintWriter::new(self.values(field).vectors()?);
        (0..self.fields.len())
            .filter_map(|field| Some(HintSaver { writer: writer(field)?, index: self.clone(), field }))
            .collect()
    }

    /// Call it before the first [`Self::maintain`]. Then put all documents, and call [`Self::adopt_some`] until it returns false.
    pub fn begin_adoption(&mut self, field: &[u8], hint: Vec<u8>) -> Result<HintAdoption, HintError> {
        let (field, _) = self.definition.field(field).ok_or(HintError::OtherIndex)?;
        let vectors = Arc::make_mut(&mut self.fields)[field].values.vectors_mut().ok_or(HintError::OtherIndex)?;
        Ok(HintAdoption { field, adoption: Adoption::begin(vectors, hint)? })
    }

    /// Goes on for about so many steps, and returns whether work is left. After an error all vectors of the field are pending.
    pub fn adopt_some(&mut self, adoption: &mut HintAdoption, steps: usize) -> Result<bool, HintError> {
        let field = Arc::make_mut(&mut self.fields).get_mut(adoption.field);
        let vectors = field.and_then(|field| field.values.vectors_mut()).ok_or(HintError::OtherIndex)?;
        adoption.adoption.adopt_some(vectors, steps, &|key| self.keys.get(&Key::new(key)).copied())
    }
}
