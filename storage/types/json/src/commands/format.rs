//! The option FORMAT, with which JSON.GET and JSON.ARRPOP answer in the types of RESP3.

use super::answers::is_resp3;
use super::get::{write, write_resp};
use crate::error::JsonError;
use crate::text::Layout;
use crate::value::Value;
use simurgh_protocol::{CommandError, Reply};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Text,
    /// EXPAND1: strings, arrays and objects stay JSON text.
    Shallow,
    /// EXPAND.
    Expanded,
}

impl Format {
    /// The two commands have different names for [`Format::Text`].
    pub fn named(word: &[u8], name_of_text: &str, reply: &Reply) -> Result<Self, CommandError> {
        let format = match word {
            b"EXPAND1" => Self::Shallow,
            b"EXPAND" => Self::Expanded,
            _ if word == name_of_text.as_bytes() => Self::Text,
            _ => return Err(CommandError::Text("ERR wrong reply format")),
        };
        if is_resp3(reply) {
            Ok(format)
        } else {
            Err(CommandError::Text("ERR FORMAT argument is not supported on RESP2"))
        }
    }

    /// Whether this value is answered as JSON text.
    pub fn keeps_text(self, value: Value<'_>) -> bool {
        match self {
            Self::Text => true,
            Self::Shallow => matches!(value, Value::String(_) | Value::Array(_) | Value::Object(_)),
            Self::Expanded => false,
        }
    }

    /// Answers one match.
    pub fn answer(self, reply: &mut Reply, value: Value<'_>, layout: Layout<'_>) -> Result<(), JsonError> {
        if self.keeps_text(value) {
            let text = write(value, layout, reply, value.weight(), |writer| writer.value(value))?;
            reply.bulk(&text);
        } else {
            expand(reply, value);
        }
        Ok(())
    }
}

pub(super) fn expand(reply: &mut Reply, value: Value<'_>) {
    match value {
        Value::Null | Value::Number(_) | Value::String(_) => write_resp(reply, value),
        Value::Boolean(flag) => reply.boolean(flag),
        Value::Array(array) => {
            reply.array(array.len());
            array.values().for_each(|element| expand(reply, element));
        }
        Value::Object(object) => {
            reply.map(object.len());
            for (name, member) in object.items() {
                reply.bulk(name);
                expand(reply, member);
            }
        }
    }
}
