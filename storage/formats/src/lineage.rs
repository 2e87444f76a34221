//! The id of a change stream, and the id of the stream that it continues.
//!
//! After a crash, new bytes may get offsets that replicas have already seen with other contents. So the stream takes a new id,
//! and remembers the old one with the first offset that the two do not share. A replica that is not beyond it can continue.

/// The id of a change stream: 40 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ReplicationId([u8; DIGITS]);

impl std::fmt::Display for ReplicationId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

impl std::fmt::Debug for ReplicationId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// Digits of an id.
const DIGITS: usize = 40;

impl ReplicationId {
    /// One that is made of random numbers.
    #[must_use]
    pub fn of(random: [u64; 3]) -> Self {
        let digits = format!("{:016x}{:016x}{:08x}", random[0], random[1], random[2] as u32);
        Self::parse(digits.as_bytes()).expect("16, 16 and 8 hexadecimal digits")
    }

    /// Forty hexadecimal digits.
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Self> {
        let is_hex = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        text.try_into().ok().filter(|_| text.iter().all(is_hex)).map(Self)
    }

    /// Its digits.
    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("digits are ASCII")
    }
}

/// A stream, and where it comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lineage {
    /// Its name.
    pub id: ReplicationId,
    /// The stream that it goes on from, and the first offset that is no part of that one (INFO's `second_repl_offset`).
    pub before: Option<(ReplicationId, u64)>,
}

impl Lineage {
    /// A stream that goes on from no other.
    #[must_use]
    pub fn new(id: ReplicationId) -> Self {
        Self { id, before: None }
    }

    /// A stream that goes on from what another one had up to `offset`.
    #[must_use]
    pub fn after(id: ReplicationId, other: ReplicationId, offset: u64) -> Self {
        Self { id, before: Some((other, offset.saturating_add(1))) }
    }

    /// The lineage after a restart at `position`: unchanged if the file `ended` there cleanly, otherwise under the
    /// `fresh` id.
    #[must_use]
    pub fn resumed(self, ended: Option<u64>, position: u64, fresh: ReplicationId) -> Self {
        match ended {
            Some(ended) if ended == position => self,
            // Records after that end come from another server.
            Some(ended) => Self::after(fresh, self.id, position.min(ended)),
            None => Self::after(fresh, self.id, position),
        }
    }

    /// Whether the stream `id`, up to `offset`, is this one or a part of its past.
    #[must_use]
    pub fn contains(&self, id: &ReplicationId, offset: u64) -> bool {
        self.id == *id || self.before.as_ref().is_some_and(|(before, end)| before == id && offset < *end)
    }

    /// As words of a manifest.
    pub(super) fn words(&self) -> String {
        let mut words = format!(" simurgh-replid {}", self.id.as_str());
        if let Some((id, offset)) = &self.before {
            words.push_str(&format!(" simurgh-replid2 {}:{offset}", id.as_str()));
        }
        words
    }

    /// The value of `simurgh-replid2`.
    pub(super) fn parse_before(word: &[u8]) -> Option<(ReplicationId, u64)> {
        let (id, offset) = word.split_at_checked(DIGITS)?;
        let digits = offset.strip_prefix(b":")?;
        let is_plain = digits.iter().all(u8::is_ascii_digit);
        let offset = std::str::from_utf8(digits).ok().filter(|_| is_plain)?.parse().ok()?;
        Some((ReplicationId::parse(id)?, offset))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u64) -> ReplicationId {
        ReplicationId::of([number, number, number])
    }

    #[test]
    fn an_id_is_forty_digits() {
        let text = "00000000000000070000000000000007".to_owned() + "00000007";
        assert_eq!(id(7).as_str(), text);
        assert_eq!(ReplicationId::parse(text.as_bytes()), Some(id(7)));
        for wrong in [&text[1..], &text.replace('7', "g"), &text.replace('7', "A"), &(text.clone() + "0"), ""] {
            assert_eq!(ReplicationId::parse(wrong.as_bytes()), None, "{wrong}");
        }
    }

    #[test]
    fn a_stream_keeps_its_name_only_where_it_ended_in_order() {
        let found = Lineage::after(id(1), id(0), 5);
        assert_eq!(found.resumed(Some(90), 90, id(2)), found);
        // Truncated, continued by another server, or not ended cleanly.
        assert_eq!(found.resumed(Some(90), 80, id(2)).before, Some((id(1), 81)));
        assert_eq!(found.resumed(Some(90), 99, id(2)).before, Some((id(1), 91)));
        assert_eq!(found.resumed(None, 90, id(2)), Lineage { id: id(2), before: Some((id(1), 91)) });
    }
}
