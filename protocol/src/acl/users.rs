//! All users of a server, by name.

use super::password::PasswordHash;
use super::prefix_counter::PrefixCounters;
use super::rule::AclError;
use super::selector::ChannelDefault;
use super::user::AclUser;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

/// The user of a new connection. It cannot be removed.
pub const DEFAULT_USER: &[u8] = b"default";

/// The name under which a member of a group presents its ticket. No user's name has a space.
pub const MEMBER_LOGIN: &[u8] = b"group member";

/// The user of a link that has proved `group-secret`. It is in no table, so no change of users ends the link.
pub static MEMBER_USER: LazyLock<Arc<AclUser>> =
    LazyLock::new(|| Arc::new(AclUser::of_nodes(b"(member)", "on +ping +replconf +psync")));

/// The name under which a node of a cluster presents its ticket to another group.
pub const PEER_LOGIN: &[u8] = b"cluster peer";

/// The user of such a node's queries. It is in no table either.
pub static PEER_USER: LazyLock<Arc<AclUser>> =
    LazyLock::new(|| Arc::new(AclUser::of_nodes(b"(peer)", "on ~* +ft._part +ft._catalog +ft._dropdocs +ts._part")));

/// The users. Clones share the table until one of them changes.
#[derive(Clone, Debug, PartialEq)]
pub struct AclUsers(Arc<BTreeMap<Arc<[u8]>, Arc<AclUser>>>);

impl AclUsers {
    /// Only the default user, with all permissions and this value of `requirepass`.
    pub fn new(password: &[u8]) -> Self {
        let mut users = Self(Arc::default());
        users.change(DEFAULT_USER, &[b"on", b"~*", b"+@all"], ChannelDefault::All).expect("these rules are valid");
        users.set_default_password(password);
        users
    }

    /// The user of this name.
    pub fn get(&self, name: &[u8]) -> Option<&Arc<AclUser>> {
        self.0.get(name)
    }

    /// The user `default`.
    pub fn default_user(&self) -> &Arc<AclUser> {
        &self.0[DEFAULT_USER]
    }

    /// Whether a new connection is signed in without AUTH.
    pub fn is_open(&self) -> bool {
        self.default_user().is_enabled() && self.default_user().takes_any_password()
    }

    /// The present version of `user`. `None` once it has been removed, even if a new user has its name.
    pub fn successor_of(&self, user: &AclUser) -> Option<&Arc<AclUser>> {
        self.get(user.name())
            .filter(|present| present.is_same_as(user))
            .or_else(|| [&*MEMBER_USER, &*PEER_USER].into_iter().find(|of_nodes| of_nodes.is_same_as(user)))
    }

    /// All users, in the order of their names.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<AclUser>> {
        self.0.values()
    }

    /// The prefixes whose memory the keyspace has to count.
    pub fn prefix_counters(&self) -> PrefixCounters {
        let mut counters: Vec<_> = self.iter().flat_map(|user| user.limits.prefixes.iter().cloned()).collect();
        counters.sort_by(|one, other| one.prefix().cmp(other.prefix()));
        if counters.is_empty() { PrefixCounters::default() } else { counters.into() }
    }

    /// The user that these credentials sign in. The password is hashed for unknown names too, which take as long that way.
    pub fn authenticate(&self, name: &[u8], password: &[u8]) -> Option<&Arc<AclUser>> {
        let hash = std::hint::black_box(PasswordHash::of(password));
        self.get(name).filter(|user| user.accepts(hash))
    }

    /// ACL SETUSER: applies all rules, or none.
    pub fn change(&mut self, name: &[u8], rules: &[&[u8]], channels: ChannelDefault) -> Result<(), AclError> {
        let user = self.get(name).map_or_else(|| AclUser::new(name, channels), |user| Ok(AclUser::clone(user)))?;
        self.insert(user.with_rules(rules, channels)?);
        Ok(())
    }

    /// A `user` line: the rules start from a user that may do nothing.
    pub fn declare(&mut self, name: &[u8], rules: &[&[u8]], channels: ChannelDefault) -> Result<(), AclError> {
        self.insert(AclUser::new(name, channels)?.with_rules(rules, channels)?);
        Ok(())
    }

    /// Applies `requirepass`.
    pub fn set_default_password(&mut self, password: &[u8]) {
        self.insert(AclUser::clone(self.default_user()).with_password(password));
    }

    /// Removes a user other than `default`, and returns whether it existed.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        name != DEFAULT_USER && Arc::make_mut(&mut self.0).remove(name).is_some()
    }

    /// Replaces all users. Those whose names remain keep their connections.
    pub fn replace(&mut self, new: &Self) {
        Arc::make_mut(&mut self.0).retain(|name, _| new.0.contains_key(name));
        new.iter().for_each(|user| self.insert(AclUser::clone(user)));
    }

    fn insert(&mut self, mut user: AclUser) {
        if let Some(earlier) = self.get(user.name()) {
            user.limits.continue_from(&earlier.limits);
        }
        Arc::make_mut(&mut self.0).insert(user.name.clone(), Arc::new(user));
    }
}
