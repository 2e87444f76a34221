//! Refuses peers that are not admitted, and requests that another website makes through an operator's browser.

use super::request::HttpRequest;
use super::response::HttpResponse;
use simurgh_kernel::net::Address;
use simurgh_node::Node;
use simurgh_node::access::admission::{Admission, Way, admission};
use simurgh_node::access::audit_line::AuditLine;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_store::control::group::GroupHandle;
use std::net::IpAddr;

const UNKNOWN_HOST: &str =
    "The Host header is not a known name of this server. Add it to http-hosts, or use the IP address";
const CROSS_SITE: &str = "Requests from other websites are refused";

pub(super) fn check(node: &Node, request: &HttpRequest, way: Way) -> Result<(), HttpResponse> {
    let (live, remote) = (node.configuration().current(), &request.peer.address.remote);
    let host = request.header("host").unwrap_or_default();
    if let Admission::Refused(reason) = admission(&live, request.peer.coming_by(way)) {
        Err(reject(node, remote, 403, reason))
    } else if !is_own_host(host, &own_names(node.group(), &live.settings)) {
        Err(reject(node, remote, 421, UNKNOWN_HOST))
    } else if is_cross_site(request, host) {
        Err(reject(node, remote, 403, CROSS_SITE))
    } else {
        Ok(())
    }
}

/// `http-hosts`, and the names under which the node tells others to reach it.
fn own_names(group: &GroupHandle, settings: &ConfigValues) -> Vec<String> {
    let mut names = settings.words(ConfigKey::HttpHosts);
    for key in [ConfigKey::ReplicaAnnounceIp, ConfigKey::ClusterAnnounceHostname] {
        names.extend(settings.filled(key).map(String::from_utf8_lossy_owned));
    }
    names.extend(group.view().and_then(|view| Some(view.node(view.own_id)?.entry.address.host.clone())));
    names
}

/// A website can point its own name at this server (DNS rebinding), but the browser then sends that name.
fn is_own_host(host: &str, allowed: &[String]) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(name, _)| name);
    let address = name.strip_circumfix('[', ']').unwrap_or(name);
    // An absolute name ends with a dot.
    let relative = name.strip_suffix('.').unwrap_or(name);
    address.parse::<IpAddr>().is_ok()
        || name.eq_ignore_ascii_case("localhost")
        || allowed.iter().any(|other| other == "*" || other.trim_end_matches('.').eq_ignore_ascii_case(relative))
}

/// Following a link is allowed, because the linking page cannot read the result. The origin's scheme is not compared,
/// because a proxy may end TLS.
fn is_cross_site(request: &HttpRequest, host: &str) -> bool {
    let is_own = |origin: &str| origin.split_once("://").is_some_and(|(_, other)| other.eq_ignore_ascii_case(host));
    let is_foreign = !matches!(request.header("sec-fetch-site"), None | Some("same-origin" | "none"));
    !request.header("origin").is_none_or(is_own) || (is_foreign && request.header("sec-fetch-dest") != Some("document"))
}

pub(super) fn reject(node: &Node, remote: &Address, status: u16, reason: &str) -> HttpResponse {
    record_rejection(node, remote, reason);
    HttpResponse::text(status, reason)
}

pub(super) fn record_rejection(node: &Node, remote: &Address, reason: &str) {
    node.stats().http_rejections.add(1);
    tracing::debug!("refused HTTP from {remote}: {reason}");
    if let Some(trail) = node.audit() {
        trail.record(AuditLine::rejected(remote, reason).text("protocol", "http"));
    }
}
