//! Who may use an index: a user whose patterns cover all its prefixes.

use simurgh_node::client::Client;
use simurgh_protocol::acl::AclUser;
use simurgh_protocol::command::{Command, Lookup};
use simurgh_protocol::{Args, CommandError};
use simurgh_search::Definition;
use std::sync::Arc;

const DENIED: &str = "NOPERM User does not have the required permissions to query the index";

/// A request's command and user. It outlives the handler, because an alias may name another index by the time a query runs.
#[derive(Clone)]
pub(crate) struct Access {
    pub command: Command,
    /// `None` if everything is allowed.
    user: Option<Arc<AclUser>>,
}

impl Access {
    pub fn of(client: &Client, args: &Args<'_>) -> Self {
        let Lookup::Found(command) = client.node.configuration.renames.lookup_recorded(args.at(0), args.get(1)) else {
            unreachable!("a handler runs only for a known command")
        };
        let identity = &client.session.identity;
        Self { command, user: identity.user.clone().filter(|_| identity.is_restricted) }
    }

    /// The request with its command's own name, whatever `rename-command` has made of it.
    pub fn words<'a>(&self, args: &Args<'a>) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        [self.command.spec().name.as_bytes()].into_iter().chain(args.from(1))
    }

    pub fn allows(&self, definition: &Definition, deletes: bool) -> bool {
        self.user.as_ref().is_none_or(|user| user.allows_index(self.command, definition.prefixes(), deletes))
    }

    pub fn check(&self, definition: &Definition, deletes: bool) -> Result<(), Failure> {
        if self.allows(definition, deletes) { Ok(()) } else { Err(Failure::Denied(definition.name().into())) }
    }
}

/// Why a command of this crate has failed.
#[derive(Debug)]
pub(crate) enum Failure {
    Error(CommandError),
    /// The user may not use the index with this name.
    Denied(Box<[u8]>),
}

impl Failure {
    /// The error reply. A denial also enters ACL LOG.
    pub fn report(self, client: &Client) -> CommandError {
        match self {
            Self::Error(error) => error,
            Self::Denied(index) => {
                client.node.stats.acl_access_denied_key.add(1);
                client.record_refusal("key", &index, client.user_name());
                CommandError::Text(DENIED)
            }
        }
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        Self::Error(error)
    }
}

impl From<simurgh_search::SearchError> for Failure {
    fn from(error: simurgh_search::SearchError) -> Self {
        Self::Error(CommandError::Owned(error.to_string()))
    }
}

impl From<simurgh_storage::cold::LoadError> for Failure {
    fn from(error: simurgh_storage::cold::LoadError) -> Self {
        Self::Error(error.into())
    }
}
