//! Attributes: `=>{$weight: 2; $slop: 1}`.

use super::lexer::Kind;
use super::parser::Parser;
use super::{Node, NodeKind};
use crate::arguments::{float, is, keyword};
use crate::error::{Result, refusal, refuse, shown};
use simurgh_protocol::number::parse_i64;

impl<'a> Parser<'a> {
    /// Reads a list of names and values, from its arrow on.
    pub(super) fn attributes(&mut self) -> Result<Vec<(&'a [u8], Vec<u8>)>> {
        self.expect(Kind::Arrow)?;
        self.expect(Kind::Sign(b'{'))?;
        let mut attributes = Vec::new();
        while !self.accept(b'}') {
            let name = self.expect(Kind::Parameter)?;
            self.expect(Kind::Sign(b':'))?;
            attributes.push((name, self.value()?));
            if self.token.kind != Kind::Sign(b'}') {
                self.expect(Kind::Sign(b';'))?;
            }
        }
        Ok(attributes)
    }

    pub(super) fn apply_attributes(&mut self, node: Option<&mut Node>) -> Result<()> {
        let attributes = self.attributes()?;
        let Some(node) = node else { return Ok(()) };
        attributes.iter().try_for_each(|(name, value)| self.apply_attribute(node, name, value))
    }

    fn apply_attribute(&self, node: &mut Node, name: &[u8], value: &[u8]) -> Result<()> {
        let invalid = || refusal!("Invalid value ({}) for `{}`", shown(value), shown(name));
        match (keyword(name).as_str(), &mut node.kind) {
            ("WEIGHT", _) => {
                node.weight = float(value).filter(|weight| (0.0..f64::INFINITY).contains(weight)).ok_or_else(invalid)?
            }
            ("SLOP", _) => {
                node.slop = u32::try_from(parse_i64(value).filter(|slop| *slop >= -1).ok_or_else(invalid)?).ok()
            }
            ("INORDER", _) => node.in_order = Some(boolean(value).ok_or_else(invalid)?),
            ("PHONETIC", _) => node.is_phonetic = Some(boolean(value).ok_or_else(invalid)?),
            ("YIELD_DISTANCE_AS", NodeKind::Near(query, _)) => query.yield_as(value, self.syntax.definition)?,
            ("EPSILON", NodeKind::Near(query, _)) => query.set_epsilon(value)?,
            _ => refuse!("Invalid attribute {}", shown(name)),
        }
        Ok(())
    }
}

fn boolean(value: &[u8]) -> Option<bool> {
    [("true", true), ("1", true), ("false", false), ("0", false)]
        .into_iter()
        .find(|(name, _)| is(value, name))
        .map(|(_, flag)| flag)
}
