//! Who may use an index: a user whose patterns cover all its prefixes.

use simurgh_node::client::Client;
use simurgh_protocol::acl::AclUser;
use simurgh_protocol::command::Command;
use simurgh_protocol::{Args, CommandError};
use simurgh_search::{Change, Definition, SearchError};
use simurgh_storage::feed::INDEXED_DATABASE;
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
        let found = client.node.configuration().renames.lookup_recorded(args.at(0), args.get(1));
        let command = found.command().expect("a handler runs only for a known command");
        let identity = &client.session.identity;
        Self { command, user: identity.user.clone().filter(|_| identity.is_restricted) }
    }

    /// The request with its command's own name, whatever `rename-command` has made of it.
    pub fn words<'a>(&self, args: &Args<'a>) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        [self.command.spec().name.as_bytes()].into_iter().chain(args.from(1))
    }

    fn allows(&self, database: usize, prefixes: &[Vec<u8>], deletes: bool) -> bool {
        self.user.as_ref().is_none_or(|user| user.allows_prefixes(self.command, database, prefixes, deletes))
    }

    pub fn check(&self, definition: &Definition, deletes: bool) -> Result<(), Failure> {
        let is_allowed = self.allows(INDEXED_DATABASE, definition.prefixes(), deletes);
        if is_allowed { Ok(()) } else { Err(Failure::Denied(definition.name().into())) }
    }

    /// Checks the index that a change of the catalog is about, and the one whose name or alias it takes.
    pub fn check_change(&self, change: &Change) -> Result<(), Failure> {
        let deletes = change.deletes_documents || change.deletes_documents_later;
        change.index.iter().try_for_each(|definition| self.check(definition, deletes))?;
        change.displaced.iter().try_for_each(|definition| self.check(definition, false))
    }

    /// For the commands that nodes send each other. They act for any user, so their own user must have all keys.
    pub fn check_peer(client: &Client, args: &Args<'_>, database: usize, deletes: bool) -> Result<(), CommandError> {
        let is_allowed = Self::of(client, args).allows(database, &[Vec::new()], deletes);
        if is_allowed { Ok(()) } else { Err(Failure::Denied(b"*"[..].into()).report(client)) }
    }
}

/// Why a command of this crate has failed.
#[derive(Debug)]
pub(crate) enum Failure {
    Error(CommandError),
    /// The user may not use the index with this name.
    Denied(Box<[u8]>),
    /// The query may succeed with more memory.
    OutOfMemory,
}

impl Failure {
    /// The error reply. A denial also enters ACL LOG.
    pub fn report(self, client: &Client) -> CommandError {
        match self {
            Self::Error(error) => error,
            Self::OutOfMemory => CommandError::Owned(SearchError::OutOfMemory.to_string()),
            Self::Denied(index) => {
                client.node.stats().acl_access_denied_key.add(1);
                client.session.record_refusal("key", &index, client.session.user_name());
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

impl From<SearchError> for Failure {
    fn from(error: SearchError) -> Self {
        match error {
            SearchError::OutOfMemory => Self::OutOfMemory,
            SearchError::Interrupted | SearchError::Refused(_) => Self::Error(CommandError::Owned(error.to_string())),
        }
    }
}

impl From<simurgh_storage::cold::LoadError> for Failure {
    fn from(error: simurgh_storage::cold::LoadError) -> Self {
        Self::Error(error.into())
    }
}
