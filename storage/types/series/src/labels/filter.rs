//! A filter: conditions on labels, all of which must hold.

use super::Labels;
use simurgh_protocol::CommandError;

/// Each candidate is tested against all conditions, and each shard looks up all values of one.
const CONDITIONS_MAX: usize = 256;
const VALUES_MAX: usize = 16_384;

const MALFORMED: CommandError = CommandError::Text("ERR TSDB: failed parsing labels");
const TOO_LARGE: CommandError = CommandError::Text("ERR TSDB: a filter has at most 256 expressions and 16384 values");

/// The expressions after FILTER.
#[derive(Clone, Debug)]
pub struct Filter {
    conditions: Vec<Condition>,
}

#[derive(Clone, Debug)]
struct Condition {
    name: Box<[u8]>,
    /// Sorted and distinct. `None` stands for any value.
    values: Option<Vec<Box<[u8]>>>,
    /// Whether the series must have such a label, or must lack it.
    is_required: bool,
}

impl Filter {
    /// Passes every series that has labels.
    pub(crate) const ANY: Self = Self { conditions: Vec::new() };

    /// Reads `name=value`, `name=(a,b)` and `name=`, and the same with `!=`. One of them must require a value.
    pub fn parse(expressions: &mut dyn Iterator<Item = &[u8]>) -> Result<Self, CommandError> {
        let (mut conditions, mut values) = (Vec::new(), 0);
        for expression in expressions {
            values += 1 + expression.iter().filter(|byte| **byte == b',').count();
            if conditions.len() == CONDITIONS_MAX || values > VALUES_MAX {
                return Err(TOO_LARGE);
            }
            conditions.push(Condition::parse(expression).ok_or(MALFORMED)?);
        }
        let filter = Self { conditions };
        if filter.required().next().is_none() {
            return Err(CommandError::Text("ERR TSDB: please provide at least one matcher"));
        }
        Ok(filter)
    }

    /// Whether a series with these labels passes.
    pub fn matches(&self, labels: &Labels) -> bool {
        self.conditions.iter().all(|it| labels.iter().any(|(name, value)| it.covers(name, value)) == it.is_required)
    }

    /// The names that a match must have, each with the values of which it must have one.
    pub(super) fn required(&self) -> impl Iterator<Item = (&[u8], &[Box<[u8]>])> {
        let required = self.conditions.iter().filter(|condition| condition.is_required);
        required.filter_map(|condition| Some((&*condition.name, condition.values.as_deref()?)))
    }
}

impl Condition {
    fn parse(expression: &[u8]) -> Option<Self> {
        let (left, right) = expression.split_at(expression.iter().position(|byte| *byte == b'=')?);
        let (name, is_negated) = left.strip_suffix(b"!").map_or((left, false), |name| (name, true));
        let values = match &right[1..] {
            [] => None,
            [b'(', list @ ..] => Some(parse_list(list.strip_suffix(b")")?)?),
            value => Some(vec![value.into()]),
        };
        // `name=` says that the label is missing, and `name!=` that it is there.
        let is_required = is_negated == values.is_none();
        (!name.is_empty()).then(|| Self { name: name.into(), values, is_required })
    }

    fn covers(&self, name: &[u8], value: &[u8]) -> bool {
        let has_value = |values: &Vec<Box<[u8]>>| values.binary_search_by(|known| (**known).cmp(value)).is_ok();
        *self.name == *name && self.values.as_ref().is_none_or(has_value)
    }
}

fn parse_list(list: &[u8]) -> Option<Vec<Box<[u8]>>> {
    if list.is_empty() {
        return Some(Vec::new());
    }
    let mut values = Vec::from_iter(list.split(|byte| *byte == b',').map(Box::<[u8]>::from));
    values.sort_unstable();
    values.dedup();
    (!values[0].is_empty()).then_some(values)
}
