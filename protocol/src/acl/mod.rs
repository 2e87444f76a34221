//! Access control lists: users, the rules that define them, and the check of a request against them.
//!
//! ```text
//! user app on #9f86d0... ~app:* &news:* db=0 -@all +@read (%W~inbox:* +lpush)
//!          `- sign-in -' `------- first selector -------' `- next selector -'
//! ```
//!
//! A request is allowed if one selector allows all of it: its database, command, keys and channels.

mod commands;
mod denial;
mod file;
mod limits;
mod password;
mod pattern;
mod prefix_counter;
mod readable;
mod request;
mod rule;
mod selector;
mod user;
mod users;

#[cfg(test)]
mod tests;

pub use denial::{Denial, DenialReason};
pub use limits::{UserLimits, UserSeat};
pub use password::{PasswordHash, password_digest};
pub use prefix_counter::{PrefixCounter, PrefixCounters};
pub use readable::ReadableKeys;
pub use request::AclRequest;
pub use rule::{AclError, RuleFault, without_password};
pub use selector::ChannelDefault;
pub use user::AclUser;
pub use users::{AclUsers, DEFAULT_USER, MEMBER_LOGIN, MEMBER_USER, PEER_LOGIN, PEER_USER};
