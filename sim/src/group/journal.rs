//! One string to which every node's client appends. Whatever a reply tells about it is committed, so it stays true for ever.

/// What replies have told.
#[derive(Debug, Default)]
pub struct Journal {
    /// `None` where an acknowledged write lies behind bytes that nobody has read yet.
    known: Vec<Option<u8>>,
}

impl Journal {
    /// The least length that a linearizable read which begins now must find.
    pub fn length(&self) -> usize {
        self.known.len()
    }

    /// Notes that the string has `bytes` right before `end`. Fails if another reply has told otherwise.
    pub fn learn(&mut self, bytes: &[u8], end: usize) -> Result<(), String> {
        let start = end.checked_sub(bytes.len()).ok_or("an APPEND answers less than it has appended")?;
        self.known.resize(self.known.len().max(end), None);
        for (known, byte) in self.known[start..end].iter_mut().zip(bytes) {
            if *known.get_or_insert(*byte) != *byte {
                return Err(format!("the journal had other bytes before {end} than `{}`", bytes.escape_ascii()));
            }
        }
        Ok(())
    }
}
