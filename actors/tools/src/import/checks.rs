//! Finds in each primary what would stop an import halfway, without writing anything.

use super::Purpose;
use super::contents::Contents;
use super::layout::TargetLayout;
use super::link::{connect_durably, printable};
use super::room::whole_bytes_max;
use super::slices::trial_commands;
use super::tally::shown;
use crate::cluster::figures::{ranges_text, size_text};
use crate::group::access::GroupAccess;
use crate::redirect::SlotRedirect;
use crate::remote::{RemoteInfo, RemoteServer, text_of};
use crate::reply_fields::{field, items_of};
use crate::together::together;
use anyhow::{Result, bail, ensure};
use simurgh_kernel::random;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_storage::paged::ElementType;
use simurgh_storage::rdb::dump::dump_loaded;
use simurgh_storage::rdb::kind::type_name;
use simurgh_storage::rdb::value::LoadedValue;

/// RESTORE with this absolute expiry and without REPLACE passes every check of a write, and stores nothing.
pub const LONG_AGO: &[u8] = b"1";
const PROBE_PREFIX_BYTES_MAX: usize = 200;

/// The payload of an empty string.
pub fn smallest_payload() -> Vec<u8> {
    let mut payload = Vec::new();
    dump_loaded(&mut payload, LoadedValue::String(b"".into()));
    payload
}

pub struct CheckedPrimary {
    pub server: RemoteServer,
    pub info: RemoteInfo,
    pub slots: SlotSet,
    /// Whether the user may lack the right to some keys, so that each must be tried.
    pub may_restrict_keys: bool,
}

pub async fn check_target(
    access: &GroupAccess,
    layout: &TargetLayout,
    contents: &Contents,
    purpose: &Purpose,
) -> Result<Vec<CheckedPrimary>> {
    let unowned = layout.chart.unowned();
    ensure!(!contents.demand.has_keys_in(&unowned), "no group owns the slots {}", ranges_text(&unowned));
    let primaries = layout.chart.primaries().filter(|(_, slots)| purpose.concerns(slots));
    together(primaries.map(|(address, slots)| CheckedPrimary::of(access, address, slots, contents))).await
}

impl CheckedPrimary {
    async fn of(access: &GroupAccess, address: &HostPort, slots: &SlotSet, contents: &Contents) -> Result<Self> {
        let (server, info) = connect_durably(access, address).await?;
        let mut primary = Self { server, info, slots: slots.clone(), may_restrict_keys: false };
        if let Some(first_key) = contents.first_key.as_ref().filter(|_| contents.demand.has_keys_in(slots)) {
            for &database in contents.databases.iter().rev() {
                primary.check_database(database).await?;
            }
            primary.check_asking().await?;
            let whole_bytes_max = whole_bytes_max(std::slice::from_ref(&primary));
            let string_bytes = contents.largest_by_type.get("string").copied().unwrap_or(0);
            let bytes = contents.largest_bytes.min(whole_bytes_max.max(contents.longest_word).max(string_bytes));
            check_request_size(&mut primary.server, bytes).await?;
            primary.may_restrict_keys = !primary.may_write_all_keys().await?;
            let key = probe_key(first_key, slots);
            primary.check_values(&key, contents).await?;
            for (name, _) in contents.largest_by_type.iter().filter(|(_, bytes)| **bytes > whole_bytes_max) {
                primary.check_slices(&key, name).await?;
            }
        }
        Ok(primary)
    }

    async fn check_database(&mut self, database: u32) -> Result<()> {
        let Value::Error(text) = self.server.exchange(&["SELECT", &database.to_string()]).await? else { return Ok(()) };
        let (address, reason) = (&self.server.url.address, printable(&text));
        if text.starts_with(b"NOPERM") {
            // A connection begins in database 0, so a file with no other needs no right to SELECT.
            ensure!(database == 0, "{address} refused database {database}: {reason}");
            return Ok(());
        }
        let setting = if self.info.is_in_cluster() { "cluster-databases" } else { "databases" };
        bail!("{address} lacks database {database}: {reason}. It needs {setting} {}", u64::from(database) + 1)
    }

    /// A slot may begin to move at any time, and its new keys then need ASKING.
    async fn check_asking(&mut self) -> Result<()> {
        if self.info.is_in_cluster() {
            self.server.ask(&["ASKING"]).await?;
        }
        Ok(())
    }

    async fn may_write_all_keys(&mut self) -> Result<bool> {
        let name = text_of(&self.server.exchange(&["ACL", "WHOAMI"]).await?);
        let user = self.server.exchange(&["ACL", "GETUSER", &name]).await?;
        Ok(text_of(field(&user, "keys")) == "~*" && items_of(field(&user, "selectors")).is_empty())
    }

    async fn check_values(&mut self, key: &[u8], contents: &Contents) -> Result<()> {
        let address = self.server.url.address.clone();
        if let Some(reason) = self.probe(key, &smallest_payload()).await? {
            ensure!(!reason.contains("payload version"), "{address} is too old. It must be Redis 7.0 or later");
            bail!("{address} takes no writes: {reason}");
        }
        for (&(kind, name), sample) in &contents.samples {
            // A server with an engine reads all of these types, and may take a large value only in slices.
            if self.info.has_engine() && ElementType::named(name).is_some() {
                continue;
            }
            if let Some(reason) = self.probe(key, &sample.payload).await? {
                let (key, form) = (shown(&sample.key), type_name(kind).unwrap_or(name));
                bail!(
                    "{address} cannot read the type of the key {key} ({form}, TYPE {name}): {reason}. Choose the \
                     other keys with `simurgh import --pattern`"
                );
            }
        }
        Ok(())
    }

    /// A transaction checks the right to each command that it queues. A user without the right to `MULTI` is not checked.
    async fn check_slices(&mut self, key: &[u8], type_name: &str) -> Result<()> {
        if let Value::Error(_) = self.server.exchange(&["MULTI"]).await? {
            return Ok(());
        }
        for command in trial_commands(type_name) {
            let words =
                Vec::from_iter(command.split(' ').map(|word| if word == "KEY" { key } else { word.as_bytes() }));
            if let Value::Error(text) = self.server.exchange(&words).await?
                && text.starts_with(b"NOPERM")
                && text.ends_with(b"command")
            {
                bail!("{} cannot take a large {type_name} in slices: {}", self.server.url.address, printable(&text));
            }
        }
        self.server.ask(&["DISCARD"]).await.map(drop)
    }

    /// The reason for which the primary refuses a payload. A refusal of the made-up key is left to the trial of each key.
    async fn probe(&mut self, key: &[u8], payload: &[u8]) -> Result<Option<String>> {
        let reply = self.server.exchange(&[b"RESTORE", key, LONG_AGO, payload, b"ABSTTL"]).await?;
        let Value::Error(text) = reply else { return Ok(None) };
        let is_moving = SlotRedirect::of(&text, "").is_some() || text.starts_with(b"TRYAGAIN");
        self.may_restrict_keys |= text.starts_with(b"NOPERM");
        Ok((!is_moving && !text.starts_with(b"NOPERM")).then(|| printable(&text)))
    }
}

/// Fails if the server's settings forbid an argument of so many bytes.
async fn check_request_size(server: &mut RemoteServer, bytes: usize) -> Result<()> {
    for setting in ["proto-max-bulk-len", "client-query-buffer-limit"] {
        let limit = server.numeric_setting(setting).await?;
        let (size, address) = (size_text(bytes as u64), &server.url.address);
        ensure!(limit.is_none_or(|limit| bytes <= limit), "the largest value has {size}. Raise {setting} on {address}");
    }
    Ok(())
}

/// A new key in one of `slots`. It begins like `example`, because a user may have the right only to such keys.
fn probe_key(example: &[u8], slots: &SlotSet) -> Vec<u8> {
    let prefix: Vec<u8> =
        example.iter().copied().take_while(|&byte| byte != b'{').take(PROBE_PREFIX_BYTES_MAX).collect();
    let unique = random::entropy_u64();
    let mut keys = (0_u64..).map(|number| [&prefix, format!(":import-probe:{unique}:{number}").as_bytes()].concat());
    keys.find(|key| slots.contains(HashSlot::of_key(key))).expect("the primary has a slot")
}
