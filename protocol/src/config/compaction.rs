//! The value of `ts-compaction-policy`, such as `max:1M:1h;avg:1h:30d`.

const RULES_MAX: usize = 1024;
const AGGREGATORS: &str = "MIN MAX SUM AVG COUNT FIRST LAST RANGE STD.P STD.S VAR.P VAR.S TWA COUNTNAN COUNTALL";
const UNITS: [(char, u64); 5] = [('d', 86_400_000), ('h', 3_600_000), ('M', 60_000), ('s', 1000), ('m', 1)];

/// A rule that a new time series gets. Its times are in milliseconds, and have 63 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionRule {
    /// In capitals.
    pub aggregator: &'static str,
    /// The length of a bucket, above 0.
    pub duration: u64,
    /// The retention of the destination.
    pub retention: u64,
    /// A time at which a bucket begins.
    pub alignment: u64,
}

impl CompactionRule {
    /// Reads a whole policy. Returns `None` if it is malformed.
    pub fn parse_all(policy: &[u8]) -> Option<Vec<Self>> {
        let texts = str::from_utf8(policy).ok()?.split(';').filter(|text| !text.is_empty());
        let rules: Vec<Self> = texts.take(RULES_MAX + 1).map(Self::parse).collect::<Option<_>>()?;
        (rules.len() <= RULES_MAX).then_some(rules)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.splitn(4, ':');
        let name = fields.next()?;
        Some(Self {
            aggregator: AGGREGATORS.split(' ').find(|known| known.eq_ignore_ascii_case(name))?,
            duration: parse_span(fields.next()?).filter(|duration| *duration > 0)?,
            retention: parse_span(fields.next()?)?,
            alignment: fields.next().map_or(Some(0), parse_span)?,
        })
    }
}

/// Only 0 needs no unit.
fn parse_span(text: &str) -> Option<u64> {
    if text == "0" {
        return Some(0);
    }
    let (digits, unit_ms) = UNITS.iter().find_map(|(unit, ms)| Some((text.strip_suffix(*unit)?, *ms)))?;
    digits.parse::<u64>().ok()?.checked_mul(unit_ms).filter(|span| i64::try_from(*span).is_ok())
}
