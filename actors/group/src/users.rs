//! The users that all nodes of a group share. A user travels as the rules that ACL LIST shows, so with hashed passwords.

use simurgh_cluster::group::UserChanges;
use simurgh_node::Node;
use simurgh_protocol::acl::{AclUser, AclUsers, DEFAULT_USER};
use std::convert::Infallible;

fn rules_of(user: &AclUser) -> Vec<u8> {
    user.line().split_off(b"user ".len() + user.name().len())
}

/// The users that a new group takes over from its first node. `default` stays with each node's `requirepass`.
pub fn own_users(users: &AclUsers) -> UserChanges {
    let others = users.iter().filter(|user| user.name() != DEFAULT_USER);
    others.map(|user| (user.name().to_vec(), Some(rules_of(user)))).collect()
}

/// The users that a command has `named`, which may differ on other nodes. If it names none, those that differ between two versions.
pub fn changed_users(before: &AclUsers, now: &AclUsers, named: &[&[u8]]) -> UserChanges {
    if !named.is_empty() {
        return named.iter().map(|name| (name.to_vec(), now.get(name).map(|user| rules_of(user)))).collect();
    }
    let differs = |user: &AclUser| before.get(user.name()).is_none_or(|old| rules_of(old) != rules_of(user));
    let set = now.iter().filter(|user| differs(user)).map(|user| (user.name().to_vec(), Some(rules_of(user))));
    let deleted = before.iter().filter(|user| now.get(user.name()).is_none()).map(|user| (user.name().to_vec(), None));
    set.chain(deleted).collect()
}

/// Changes this node's users as the group has decided.
pub(super) fn put_in_force(node: &Node, changes: &UserChanges) {
    let Ok(()) = node.change_users::<(), Infallible>(None, |settings| {
        for (name, rules) in changes {
            let Some(rules) = rules else {
                settings.users.remove(name);
                continue;
            };
            let words = rules.split(|byte| *byte == b' ').filter(|word| !word.is_empty());
            let words: Vec<&[u8]> = [&b"reset"[..]].into_iter().chain(words).collect();
            let channels = settings.channel_default();
            if let Err(error) = settings.users.change(name, &words, channels) {
                // Keeping the old rules could leave a right that was taken away.
                let _ = settings.users.change(name, &[b"off"], channels);
                tracing::error!("The group's user {} is switched off on this node: {error}", name.escape_ascii());
            }
        }
        Ok(())
    });
    node.group().users_changed.notify_one();
}
