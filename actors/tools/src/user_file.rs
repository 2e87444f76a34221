//! The users of a backup. A group keeps its users in its state and not in its configuration, so they would be lost with its folders.
//!
//! The file has the format of `aclfile`. `simurgh import` gives its users to a running server.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use crate::cluster::figures::counted;
use crate::folder::{cannot, shell_word};
use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::{field, items_of};
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_cluster::group::{STATE_FILE, SavedState};
use simurgh_protocol::acl::{AclUser, AclUsers, ChannelDefault};
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::text::settings_text;
use simurgh_store::verdict::Accepted;
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

const NAME: &str = "users.acl";

/// Users, with the hashes of their passwords.
pub struct UserFile(Vec<Arc<AclUser>>);

impl UserFile {
    pub fn is_named(path: &Path) -> bool {
        path.extension().is_some_and(|extension| extension == "acl")
    }

    pub fn read(path: &Path) -> Result<Self> {
        Self::parse(&path.to_string_lossy(), &fs::read(path).with_context(|| cannot("read", path))?)
    }

    /// The users that the member with this data folder knows from its group, or those of a backup. Any other folder has none.
    pub fn of_folder(folder: &Path) -> Result<Self> {
        let path = folder.join(STATE_FILE);
        let bytes = match fs::read(&path) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                let path = folder.join(NAME);
                return if path.exists() { Self::read(&path) } else { Ok(Self(Vec::new())) };
            }
            read => read.with_context(|| cannot("read", &path))?,
        };
        let state = SavedState::decode(&bytes).map_err(|fault| anyhow!("{} {fault}", path.display()))?;
        let line = |(name, rules): (&Vec<u8>, &Option<Vec<u8>>)| match rules {
            Some(rules) => Some([&b"user "[..], name, rules].concat()),
            None => line_of_deleted(name),
        };
        let lines: Vec<_> = state.users().iter().filter_map(line).collect();
        Self::parse(STATE_FILE, &lines.join(&b'\n'))
    }

    /// The users of a cluster's node. Warns if the node refuses to name the deleted ones.
    pub async fn of_cluster(server: &mut RemoteServer, out: &mut dyn Write) -> Result<Self> {
        let listed = server.ask(&["ACL", "LIST"]).await?;
        let inventory = server.exchange(&["CLUSTER", "INVENTORY"]).await?;
        let deleted = field(&inventory, "deleted_users");
        if *deleted == Value::Null {
            let address = &server.url.address;
            writeln!(out, "warning: {address} does not name its deleted users. Remove them from the configuration.")?;
        }
        let mut lines: Vec<_> = items_of(&listed).iter().map(bytes_of).collect();
        for name in items_of(deleted).iter().map(bytes_of) {
            // A user may have been deleted between the two replies.
            let is_listed = lines.iter().any(|line| line.split(|byte| *byte == b' ').nth(1) == Some(&name));
            lines.extend(line_of_deleted(&name).filter(|_| !is_listed));
        }
        let mut users = Self::parse("ACL LIST", &lines.join(&b'\n'))?;
        let untouched = AclUsers::new(b"").default_user().line();
        users.0.retain(|user| user.line() != untouched);
        Ok(users)
    }

    fn parse(origin: &str, text: &[u8]) -> Result<Self> {
        let implied = AclUsers::new(b"");
        let text = settings_text(text).with_context(|| format!("cannot read {origin}"))?;
        let users = implied.clone().with_file(origin, &text, ChannelDefault::None);
        let users = users.map_err(|lines| anyhow!(lines))?;
        // The implied `default` has no password, and must never replace a server's own.
        Ok(Self(users.iter().filter(|user| !Arc::ptr_eq(user, implied.default_user())).cloned().collect()))
    }

    /// Gives a server the users that it lacks. If `replaces`, it also gets those that it has.
    pub async fn import(
        &self,
        server: &mut RemoteServer,
        replaces: bool,
        is_dry_run: bool,
        out: &mut dyn Write,
    ) -> Result<()> {
        let (listed, own) = (server.ask(&["ACL", "USERS"]).await?, server.ask(&["ACL", "WHOAMI"]).await?);
        let is_in_group = server.info().await?.is_in_group();
        let exists = |user: &AclUser| items_of(&listed).iter().any(|name| bytes_of(name) == user.name());
        let (mut sent, kept): (Vec<_>, Vec<_>) = self.0.iter().partition(|user| replaces || !exists(user));
        // The tool's own user may lose the right to change the others.
        sent.sort_by_key(|user| user.name() == bytes_of(&own));
        for user in sent.iter().filter(|_| !is_dry_run) {
            let line = user.line();
            let rules = line.split(|byte| *byte == b' ').skip(2);
            let words: Vec<&[u8]> = [b"ACL", &b"SETUSER"[..], user.name(), b"reset"].into_iter().chain(rules).collect();
            let name = user.name().escape_ascii();
            server.ask(&words).await.with_context(|| format!("the users from {name} on were not imported"))?;
        }
        writeln!(out, "{} {}.", if is_dry_run { "Would import" } else { "Imported" }, counted(sent.len(), "user"))?;
        if !kept.is_empty() {
            let names: Vec<_> = kept.iter().map(|user| user.name().escape_ascii().to_string()).collect();
            writeln!(out, "The target keeps its own {}. --replace overwrites them.", names.join(", "))?;
        }
        if !is_in_group && !sent.is_empty() && !is_dry_run {
            writeln!(out, "Only this server has them. Send ACL SAVE or CONFIG REWRITE to keep them over a restart.")?;
        }
        Ok(())
    }
}

/// A deleted user is switched off, because a configuration that still declares it would bring it back.
/// Returns `None` for a name that no user can have: ACL DELUSER takes any name, and a group remembers it.
fn line_of_deleted(name: &[u8]) -> Option<Vec<u8>> {
    let is_possible = AclUser::new(name, ChannelDefault::None).is_ok();
    is_possible.then(|| [b"user ", name, b" off"].concat())
}

fn bytes_of(reply: &Value) -> Vec<u8> {
    if let Value::Bulk(bytes) = reply { bytes.to_vec() } else { text_of(reply).into_bytes() }
}

/// The users for a backup. If they could not be read, it goes on without them only if the person accepts that.
pub fn for_backup(users: Result<UserFile>, accepted: Accepted, out: &mut dyn Write) -> Result<UserFile> {
    users.or_else(|error| {
        ensure!(accepted == Accepted::All, "the users cannot be read: {error:#}. Mend that, or add --accept-loss");
        writeln!(out, "warning: the backup has no users: {error:#}")?;
        Ok(UserFile(Vec::new()))
    })
}

/// Adds the users to a backup, for its owner alone.
pub fn add_to_backup(folder: &Path, users: &UserFile) -> Result<()> {
    if users.0.is_empty() {
        return Ok(());
    }
    let path = folder.join(NAME);
    let text: Vec<u8> = users.0.iter().flat_map(|user| user.line().into_iter().chain(*b"\n")).collect();
    let created = File::options().write(true).create_new(true).mode(0o600).open(&path);
    let written = created.and_then(|mut file| file.write_all(&text).and_then(|()| file.sync_all()));
    written.and_then(|()| File::open(folder)?.sync_all()).with_context(|| cannot("write", &path))
}

/// How to bring the users of a backup back, if it has some.
pub fn advice(backup: &Path) -> Option<String> {
    let path = Some(backup.join(NAME)).filter(|path| path.exists())?;
    let word = shell_word(&path.to_string_lossy());
    Some(format!("The backup also has users. To give them to a server: simurgh import {word} ADDRESS --replace"))
}
