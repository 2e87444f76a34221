//! The words of REDUCE.

use simurgh_protocol::number::parse_f64;

use super::words::{MALFORMED, Words, bad_arguments, property_name};
use crate::error::{Result, invalid, quote};
use crate::steps::Reduction;
use crate::value::Text;

const SAMPLE_MAX: usize = 1000;

/// A property to sort by.
#[derive(Debug, Clone)]
pub(super) struct Order {
    pub(super) property: Text,
    pub(super) descending: bool,
}

/// A reducer whose properties are still names.
#[derive(Debug, Clone)]
pub(super) struct Reduce {
    pub(super) reduction: Reduction,
    pub(super) property: Option<Text>,
    pub(super) by: Option<Order>,
    pub(super) alias: Text,
}

impl Reduce {
    /// Reads what follows the word REDUCE.
    pub(super) fn parse(words: &mut Words<'_>) -> Result<Self> {
        let name = quote(words.argument("REDUCE")?);
        let mut arguments = words.list(&name)?;
        let all = arguments.0;
        let alias = if words.skip("AS") { words.argument("AS")?.into() } else { default_alias(&name, all) };
        let property = arguments.take().map(property_name);
        let reduction = parse_reduction(&name, property.is_some(), &mut arguments)?;
        let is_ordered = matches!(reduction, Reduction::First) && arguments.skip("BY");
        let by = if is_ordered { Some(parse_order(&name, &mut arguments)?) } else { None };
        if let Some(extra) = arguments.0.first() {
            let position = all.len() - arguments.0.len();
            return Err(invalid!("Unknown argument `{}` at position {position} for {name}", quote(extra)));
        }
        Ok(Self { reduction, property, by, alias })
    }
}

fn default_alias(name: &str, arguments: &[&[u8]]) -> Text {
    let arguments: Vec<&[u8]> = arguments.iter().map(|word| word.strip_prefix(b"@").unwrap_or(word)).collect();
    [b"__generated_alias", name.as_bytes(), &arguments.join(&b',')].concat().to_ascii_lowercase().as_slice().into()
}

fn parse_reduction(name: &str, has_property: bool, arguments: &mut Words<'_>) -> Result<Reduction> {
    let missing = || invalid!("Missing arguments for {name}");
    let reduction = match name.to_ascii_uppercase().as_str() {
        "COUNT" if has_property => return Err(invalid!("Count accepts 0 values only")),
        "COUNT" => return Ok(Reduction::Count),
        "COUNT_DISTINCT" => Reduction::CountDistinct,
        "COUNT_DISTINCTISH" => Reduction::CountDistinctish,
        "SUM" => Reduction::Sum,
        "MIN" => Reduction::Min,
        "MAX" => Reduction::Max,
        "AVG" => Reduction::Average,
        "STDDEV" => Reduction::Deviation,
        "TOLIST" => Reduction::List,
        "FIRST_VALUE" => Reduction::First,
        "QUANTILE" | "RANDOM_SAMPLE" if !has_property => return Err(missing()),
        "QUANTILE" => parse_quantile(name, arguments)?,
        "RANDOM_SAMPLE" => parse_sample(arguments)?,
        _ => return Err(invalid!("No such reducer: {name}")),
    };
    if has_property { Ok(reduction) } else { Err(missing()) }
}

fn parse_quantile(name: &str, arguments: &mut Words<'_>) -> Result<Reduction> {
    let fraction = arguments.take().and_then(parse_f64).ok_or_else(|| bad_arguments(name, MALFORMED))?;
    if !(0.0..=1.0).contains(&fraction) {
        return Err(invalid!("Percentage must be between 0.0 and 1.0"));
    }
    // The result is exact, which meets any resolution.
    if !arguments.0.is_empty() && !(1..=SAMPLE_MAX).contains(&arguments.count("<resolution>")?) {
        return Err(invalid!("Invalid resolution"));
    }
    Ok(Reduction::Quantile(fraction))
}

fn parse_sample(arguments: &mut Words<'_>) -> Result<Reduction> {
    let size = arguments.count("<sample size>")?;
    if size > SAMPLE_MAX { Err(invalid!("Sample size too large")) } else { Ok(Reduction::Sample(size)) }
}

fn parse_order(name: &str, arguments: &mut Words<'_>) -> Result<Order> {
    let property = arguments.take().map(property_name).ok_or_else(|| invalid!("Missing arguments for {name}"))?;
    let descending = !arguments.skip("ASC") && arguments.skip("DESC");
    Ok(Order { property, descending })
}
