//! INFO tls and users, and the refusals in INFO stats.

use super::{InfoSource, Lines};
use simurgh_node::Node;
use std::sync::atomic::Ordering::Relaxed;

pub(super) fn tls(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let loaded = source.node.tls().current().map(|tls| tls.context.certificates().clone()).unwrap_or_default();
    let now = u64::try_from(source.now_ms / 1000).unwrap_or(0);
    for (role, facts) in [("server", loaded.server), ("client", loaded.client), ("ca", loaded.authority)] {
        let (serial, expires_at) = facts.map_or(("none".to_owned(), 0), |facts| (facts.serial, facts.expires_at));
        lines.field(&format!("tls_{role}_cert_serial"), serial);
        lines.field(&format!("tls_{role}_cert_expires_in_seconds"), expires_at.saturating_sub(now));
    }
}

/// One line for each user that has limits.
pub(super) fn users(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let live = source.node.configuration().current();
    let lacks_stored = source.node.store().engine().is_some() && live.prefixes.iter().any(|it| it.stored().is_none());
    lines.field("memory_counting", u8::from(lacks_stored || !live.are_prefixes_counted.load(Relaxed)));
    for (number, user) in live.settings.users.iter().filter(|user| user.limits.is_set()).enumerate() {
        let name = String::from_utf8_lossy(user.name()).replace([',', '='], "_");
        let (limits, usage) = (user.limits.rules().join(","), user.limits.usage().join(","));
        lines.field(&format!("user{number}"), format_args!("name={name},{limits},{usage}"));
    }
}

pub(super) fn refusals(node: &Node, lines: &mut Lines) {
    let stats = node.stats();
    lines.field("acl_access_denied_auth", stats.acl_access_denied_auth.get());
    lines.field("acl_access_denied_cmd", stats.acl_access_denied_cmd.get());
    lines.field("acl_access_denied_key", stats.acl_access_denied_key.get());
    lines.field("acl_access_denied_channel", stats.acl_access_denied_channel.get());
    lines.field("acl_access_denied_tls_cert", stats.acl_access_denied_tls_cert.get());
    lines.field("acl_access_denied_db", stats.acl_access_denied_db.get());
    lines.field("acl_limit_refusals", stats.acl_limit_refusals.get());
    if let Some(status) = node.audit().map(|trail| trail.status()) {
        lines.field("audit_dropped_lines", status.dropped_lines);
        lines.field("audit_queued_bytes", status.queued_bytes);
        lines.field("audit_last_write_status", if status.is_failing { "err" } else { "ok" });
    }
}
