//! `cluster/users`: the users of this node's configuration or ACL file, as far as they have been in force.
//!
//! A user that the group keeps overrides those files, so that a restart undoes no command. By this file, a start tells a line that is
//! merely older than a command from a line that was edited afterwards. It refuses an edit that would have no effect.
//!
//! `cluster/users-loaded` has the users of the last ACL file that was in force and that no ACL SAVE had written. A deployment may put that
//! file back after an ACL SAVE, which is no edit.

use super::GroupError;
use super::state_file::replace;
use simurgh_cluster::group::UserChanges;
use simurgh_kernel::{blocking, process, time};
use simurgh_node::Node;
use simurgh_protocol::acl::{AclUser, AclUsers, ChannelDefault, DEFAULT_USER};
use simurgh_protocol::config::{ConfigKey, ConfigSource};
use simurgh_protocol::secret::Secret;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub(super) const USERS_FILE: &str = "cluster/users";
const LOADED_FILE: &str = "cluster/users-loaded";
/// A start waits this long and two timeouts of the group for the changes that the node has missed.
const CATCH_UP: Duration = Duration::from_secs(3);
const WRITE_RETRY: Duration = Duration::from_secs(1);

/// The rules of a user. Both parts are empty if it does not exist.
#[derive(Default, PartialEq)]
struct UserRules {
    /// `on`, `nopass` and the hashes of passwords. Each of these counts by itself.
    logins: BTreeSet<Vec<u8>>,
    /// The other rules, whose order matters.
    rights: Vec<Vec<u8>>,
}

impl UserRules {
    fn of(users: &AclUsers, name: &[u8]) -> Self {
        let mut rules = Self::default();
        for word in users.get(name).into_iter().flat_map(|user| words_of(user)) {
            match &word[..] {
                b"on" | b"nopass" | [b'#', ..] => _ = rules.logins.insert(word),
                b"off" | b"sanitize-payload" | b"skip-sanitize-payload" => {}
                _ => rules.rights.push(word),
            }
        }
        rules
    }
}

fn words_of(user: &AclUser) -> Vec<Vec<u8>> {
    user.line().split(|byte| *byte == b' ').skip(2).map(<[u8]>::to_vec).collect()
}

/// What has happened to the users of this node's files.
struct Edit<'a> {
    before: &'a AclUsers,
    after: &'a AclUsers,
}

impl Edit<'_> {
    /// Whether `users` have all that the edit has given this user, and nothing that it has taken away.
    fn is_in_force(&self, name: &[u8], users: &AclUsers) -> bool {
        // CONFIG REWRITE may write a deleted user as one that is switched off.
        if users.get(name).is_none() && self.after.get(name).is_none_or(|user| !user.is_enabled()) {
            return true;
        }
        let before = UserRules::of(self.before, name);
        let after = UserRules::of(self.after, name);
        let present = UserRules::of(users, name);
        let mut changed = before.logins.symmetric_difference(&after.logins);
        changed.all(|login| after.logins.contains(login) == present.logins.contains(login))
            && (after.rights == before.rights || after.rights == present.rights)
    }
}

/// Edits of kept users that the node's saved state lacks. The group may have made the same changes while the node was away.
pub(super) struct OpenEdits {
    before: AclUsers,
    declared: AclUsers,
    names: Vec<Vec<u8>>,
}

impl OpenEdits {
    /// Compares the `declared` users of this start with those of the last run. The users that the group has `kept` are in force.
    pub async fn find(node: &Node, declared: AclUsers, kept: &UserChanges) -> Option<Self> {
        let before = read(node).await;
        let is_new = before.is_none();
        // Without the file, any line may have been edited.
        let before = before.unwrap_or_else(|| node.configuration().current().settings.users.clone());
        let names = kept.keys().filter(|name| !is_new || declared.get(name).is_some()).cloned().collect();
        let edits = Self { before, declared, names };
        let names = edits.overridden(node)?;
        if is_new || is_put_back(node, &edits.declared).await {
            tracing::warn!(
                "The group's rules for these users are in force, and this node's files have other ones: {names}. ACL LIST shows them"
            );
            return None;
        }
        // The next start must find the same edits, unless the group has them.
        *node.group().declared_users.lock() = Some(edits.before.clone());
        Some(edits)
    }

    /// Lists the users whose edits are not in force, if there are any.
    fn overridden(&self, node: &Node) -> Option<String> {
        let live = node.configuration().current();
        let edit = Edit { before: &self.before, after: &self.declared };
        let overridden = self.names.iter().filter(|name| !edit.is_in_force(name, &live.settings.users));
        let names: Vec<_> = overridden.map(|name| format!("'{}'", name.escape_ascii())).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }

    /// Refuses the start unless the edits are in force by now.
    pub fn judge(self, node: &Node) -> Result<(), GroupError> {
        if let Some(names) = self.overridden(node) {
            return Err(GroupError::EditedUsers(names));
        }
        node.group().note_stored_users(self.declared);
        Ok(())
    }

    /// Gives the group's actor time to catch up.
    pub async fn await_group(&self, node: &Node) {
        tracing::info!("Users have changed in this node's files. The start waits for the same change from the group");
        let patience = CATCH_UP + 2 * Duration::from_millis(node.configuration().current().config.group_timeout_ms);
        let _ = time::timeout(patience, node.group().until(|| self.overridden(node).is_none())).await;
    }
}

/// Whether the ACL file is the one from before an ACL SAVE. A saved file that has lost a line may have the same users, but is an edit.
async fn is_put_back(node: &Node, declared: &AclUsers) -> bool {
    read_acl_file(node).await.is_some_and(|file| !file.is_saved)
        && node.store().disk().read(LOADED_FILE).await.is_ok_and(|loaded| loaded == declared.to_file())
}

/// Remembers the users of the ACL `file`, once all of it is in force.
async fn note_loaded(node: &Node, file: &AclFile, declared: &[u8]) {
    if !file.is_saved
        && file.users.to_file() == declared
        && !node.store().disk().read(LOADED_FILE).await.is_ok_and(|loaded| loaded == declared)
    {
        // The writer of the state reports a disk that fails.
        let _ = replace(node.store().disk().as_ref(), LOADED_FILE, declared.to_vec()).await;
    }
}

async fn read(node: &Node) -> Option<AclUsers> {
    let text = node.store().disk().read(USERS_FILE).await.ok()?;
    AclUsers::new(b"").with_file(USERS_FILE, &text, ChannelDefault::None).ok()
}

/// Writes the file at the start, and whenever the node's files have caught up with a command.
pub(super) async fn keep_writing(node: Arc<Node>) {
    // The folder exists once the state is saved.
    node.group().until(|| node.group().view().is_some_and(|view| view.map.is_some())).await;
    let in_force = || node.configuration().current().settings.users.clone();
    let mut written = read(&node).await.map(|users| users.to_file());
    let mut earlier = in_force();
    loop {
        let declared = node.group().declared_users.lock().get_or_insert_with(in_force).clone();
        let text = declared.to_file();
        if let Some(file) = read_acl_file(&node).await {
            note_loaded(&node, &file, &text).await;
        }
        if written.as_ref() != Some(&text) {
            // The writer of the state reports a disk that fails.
            if replace(node.store().disk().as_ref(), USERS_FILE, text.clone()).await.is_err() {
                time::sleep(WRITE_RETRY).await;
                continue;
            }
            written = Some(text);
        }
        node.group().users_changed.notified().await;
        let present = in_force();
        if let Some(file) = read_acl_file(&node).await
            && let Some(declared) = &mut *node.group().declared_users.lock()
        {
            adopt_edits(declared, &file.users, &earlier);
            adopt_edits(declared, &file.users, &present);
        }
        earlier = present;
    }
}

struct AclFile {
    users: AclUsers,
    /// Its text is what ACL SAVE would write for these users.
    is_saved: bool,
}

/// The file may have changed without this node, whose group has then got an ACL LOAD or ACL SAVE elsewhere.
async fn read_acl_file(node: &Node) -> Option<AclFile> {
    let path = node.configuration().current().settings.filled(ConfigKey::AclFile)?;
    let path = PathBuf::from(OsString::from_vec(path));
    let text = blocking::run(move || process::read_file(&path).map(Secret::from)).await.ok()?;
    let mut settings = node.configuration().current().settings.clone();
    settings.load_users(&text).ok()?;
    let is_saved = settings.acl_file_text()[..] == text[..];
    if *settings.origin(ConfigKey::RequirePass) == ConfigSource::Client {
        // That password is in no file.
        copy_user(&mut settings.users, node.group().declared_users.lock().as_ref()?, DEFAULT_USER);
    }
    Some(AclFile { users: settings.users, is_saved })
}

/// Takes those lines of the `file` whose edits are in force in `users`.
fn adopt_edits(declared: &mut AclUsers, file: &AclUsers, users: &AclUsers) {
    let before = declared.clone();
    let edit = Edit { before: &before, after: file };
    for name in before.iter().chain(file.iter()).map(|user| user.name()) {
        if before.get(name) != file.get(name) && edit.is_in_force(name, users) {
            copy_user(declared, file, name);
        }
    }
}

fn copy_user(target: &mut AclUsers, source: &AclUsers, name: &[u8]) {
    let Some(user) = source.get(name) else {
        target.remove(name);
        return;
    };
    let words = words_of(user);
    let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    // After a failure the older line stays, which can only refuse a start.
    let _ = target.declare(name, &words, ChannelDefault::None);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each argument has the rules of one user, or nothing if the user does not exist.
    fn is_in_force(before: &str, after: &str, kept: &str) -> bool {
        let [before, after, kept] = [before, after, kept].map(|rules| {
            let text = if rules.is_empty() { String::new() } else { format!("user app {rules}") };
            AclUsers::new(b"").with_file("file", text.as_bytes(), ChannelDefault::None).unwrap()
        });
        Edit { before: &before, after: &after }.is_in_force(b"app", &kept)
    }

    #[test]
    fn a_line_that_is_older_than_a_command_is_no_edit() {
        assert!(is_in_force("on >old +get", "on >old +get", "on >new +set"));
        assert!(is_in_force("on >old", "on >old", ""));
        assert!(is_in_force("", "", "on >new"));
    }

    #[test]
    fn an_edit_is_in_force_if_the_group_has_made_the_same_change() {
        assert!(is_in_force("on >old +get", "on >new +get", "on >new >other +get +set"));
        assert!(is_in_force("on >old +get", "on >old +set", "on >new +set"));
        assert!(is_in_force("on >old", "", ""));
        assert!(is_in_force("", "off", ""));
    }

    #[test]
    fn any_other_edit_is_not() {
        for after in ["on >new +get", "on >old >new +get", "off >old +get", "on nopass +get", "on >old", ""] {
            assert!(!is_in_force("on >old +get", after, "on >old +get +ping"), "{after}");
        }
        assert!(!is_in_force("on >old", "on >new", "on >old >new"));
        assert!(!is_in_force("", "on >new", ""));
    }
}
