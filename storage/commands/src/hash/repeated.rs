//! HPEXPIREAT and HSETEX as other servers accept and record them, which a replica and a replay must apply.
//!
//! Redis 8.8 takes options on both sides of the fields. Both it and Valkey take an option twice, and Valkey takes two conditions.

use super::field_list::FieldTimeForm;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use std::ops::Range;

/// Where the parts of such a command are, as indexes of its arguments.
pub(super) struct RepeatedLayout {
    /// The names of the options, in order. A time follows its name.
    pub options: Vec<usize>,
    pub fields: Range<usize>,
}

impl RepeatedLayout {
    /// Reads the arguments from `index` on. Each field takes `width` of them.
    pub fn read(args: &Args<'_>, mut index: usize, width: usize) -> Result<Self, CommandError> {
        let (mut options, mut fields) = (Vec::new(), None);
        while index < args.len() {
            if args.is(index, "FIELDS") && fields.is_none() {
                let count = args.get(index + 1).and_then(parse_i64).and_then(|count| usize::try_from(count).ok());
                let length = count.filter(|count| (1..args.len()).contains(count)).ok_or(CommandError::Syntax)? * width;
                fields = Some(index + 2..index + 2 + length);
                index += 2 + length;
            } else {
                options.push(index);
                index += 1 + usize::from(FieldTimeForm::read(args, index).is_some());
            }
        }
        let fields = fields.filter(|_| index == args.len()).ok_or(CommandError::Syntax)?;
        Ok(Self { options, fields })
    }
}
