//! One string to which every node's client appends. Whatever a reply tells about it is committed, so it stays true for ever.

use simurgh_protocol::resp::decode::Value;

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

    /// Takes the reply to an APPEND of `entry`, or to a GET. It must show at least `least` bytes. Returns false if it tells nothing.
    pub fn hear(&mut self, reply: Option<Value>, entry: &str, least: usize) -> Result<bool, String> {
        let (bytes, end) = match &reply {
            Some(Value::Integer(length)) => (entry.as_bytes(), *length as usize),
            Some(Value::Bulk(text)) => (&text[..], text.len()),
            Some(Value::Null) => (&[][..], 0),
            _ => return Ok(false),
        };
        self.learn(bytes, end)?;
        if end < least {
            Err(format!("a reply shows {end} bytes, although {least} were known before"))
        } else {
            Ok(true)
        }
    }

    /// Notes that the string has `bytes` right before `end`. Fails if another reply has told otherwise.
    fn learn(&mut self, bytes: &[u8], end: usize) -> Result<(), String> {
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
