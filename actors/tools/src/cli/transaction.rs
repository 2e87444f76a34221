//! What the client knows of the transaction on its connection.
//!
//! A new connection has no MULTI and no WATCH. If the rest of a transaction were sent there, it would run unguarded.

use super::is_command;
use simurgh_protocol::resp::decode::Value;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Transaction {
    #[default]
    Absent,
    Watching,
    /// After MULTI, with nothing queued or watched. It can begin anew on another node.
    Empty,
    Open,
    /// The connection was lost in the middle. Commands are refused until the transaction's end.
    Broken,
}

impl Transaction {
    pub fn is_in_multi(self) -> bool {
        matches!(self, Self::Empty | Self::Open)
    }

    /// Whether the next command may go to another node.
    pub fn can_move(self) -> bool {
        matches!(self, Self::Absent | Self::Empty)
    }

    /// The state after the command `words` got `reply`.
    pub fn after(self, words: &[Vec<u8>], reply: &Value) -> Self {
        let is = |name| is_command(words, name);
        let succeeded = !matches!(reply, Value::Error(_));
        match self {
            _ if is("reset") && succeeded => Self::Absent,
            Self::Empty | Self::Open if is("exec") || (is("discard") && succeeded) => Self::Absent,
            Self::Empty | Self::Open => Self::Open,
            Self::Absent if is("multi") && succeeded => Self::Empty,
            Self::Watching if is("multi") && succeeded => Self::Open,
            Self::Absent if is("watch") && succeeded => Self::Watching,
            Self::Watching if is("unwatch") && succeeded => Self::Absent,
            Self::Absent | Self::Watching | Self::Broken => self,
        }
    }

    /// The state after the connection was lost.
    pub fn after_loss(self) -> Self {
        if self == Self::Absent { self } else { Self::Broken }
    }

    /// Whether the command `words` ends a broken transaction.
    pub fn is_ended_by(words: &[Vec<u8>]) -> bool {
        ["exec", "discard", "unwatch", "reset"].iter().any(|name| is_command(words, name))
    }
}
