//! The ACL user of an HTTP request: from Basic authentication, else from the client certificate, else `default`.

use super::request::HttpRequest;
use super::response::HttpResponse;
use base64ct::{Base64, Encoding};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::access::admission::{Way, admission};
use simurgh_node::access::log::logged_name;
use simurgh_node::side_port::SidePortDenial;
use simurgh_protocol::acl::{AclUser, DEFAULT_USER};
use simurgh_protocol::command::Command;
use simurgh_protocol::secret::Secret;
use std::sync::Arc;

/// Admits a request that reveals as much as `command`. It counts as one command towards the user's rate limit.
pub(super) fn authorize(node: &Node, request: &HttpRequest, command: Command) -> Result<(), HttpResponse> {
    let offered = request.header("authorization").map(basic_credentials);
    let user = authenticate(node, request, Way::Metrics, offered).ok_or_else(challenge)?;
    admit(node, request, &user, Some(command))
}

/// Admits a request of the console's page, and returns its user. The credentials have a header of their own and a refusal
/// is no challenge, so that the browser shows no prompt and a proxy keeps `Authorization` for itself.
pub(super) fn authorize_console(
    node: &Node,
    request: &HttpRequest,
    command: Option<Command>,
) -> Result<Arc<AclUser>, HttpResponse> {
    let offered = request.header("console-authorization").map(console_credentials);
    let user = authenticate(node, request, Way::Console, offered);
    let user =
        user.ok_or_else(|| HttpResponse::text(403, "This page needs an enabled user in Console-Authorization"))?;
    admit(node, request, &user, command)?;
    Ok(user)
}

fn admit(node: &Node, request: &HttpRequest, user: &AclUser, command: Option<Command>) -> Result<(), HttpResponse> {
    if let Some(denied) = command.filter(|&command| !user.allows_command(command)) {
        let name = denied.spec().name;
        node.stats().acl_access_denied_cmd.add(1);
        record_denial(node, request, "command", name, user.name());
        return Err(HttpResponse::text(403, format_args!("This page needs a user with the permission +{name}")));
    }
    let now_ns = time::monotonic_ns();
    user.limits.check_rates(now_ns).map_err(|error| {
        node.stats().acl_limit_refusals.add(1);
        HttpResponse::text(429, error)
    })?;
    user.limits.charge(0, now_ns);
    Ok(())
}

fn challenge() -> HttpResponse {
    HttpResponse::text(401, "This page needs the name and password of an enabled user")
        .with_header("WWW-Authenticate", r#"Basic realm="Simurgh", charset="UTF-8""#)
}

/// `offered` is `None` without a header, and `Some(None)` if the header is malformed.
fn authenticate(
    node: &Node,
    request: &HttpRequest,
    way: Way,
    offered: Option<Option<(Vec<u8>, Secret)>>,
) -> Option<Arc<AclUser>> {
    let live = node.configuration().current();
    let admission = admission(&live, request.peer.coming_by(way));
    let Some(credentials) = offered else { return admission.user().cloned() };
    let (name, password) = credentials?;
    let users = &live.settings.users;
    let user = users.authenticate(&name, &password).filter(|user| admission.allows_login_as(user));
    if user.is_none() {
        node.stats().acl_access_denied_auth.add(1);
        record_denial(node, request, "auth", "HTTP", logged_name(users, &name, &password));
    }
    user.cloned()
}

/// The name and the password. An empty name means `default`, as in a `redis://` URL.
fn basic_credentials(header: &str) -> Option<(Vec<u8>, Secret)> {
    let (_, encoded) = header.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let mut buffer = Secret::from(vec![0; encoded.len()]);
    let mut parts = Base64::decode(encoded.trim(), &mut buffer).ok()?.splitn(2, |&byte| byte == b':');
    let name = parts.next().filter(|name| !name.is_empty()).unwrap_or(DEFAULT_USER);
    Some((name.to_vec(), parts.next()?.to_vec().into()))
}

/// The name and the password as two words in Base64. Unlike Basic authentication, this allows a colon in the name.
fn console_credentials(header: &str) -> Option<(Vec<u8>, Secret)> {
    let (name, password) = header.split_once(' ').unwrap_or((header, ""));
    Some((Base64::decode_vec(name).ok()?, Base64::decode_vec(password).ok()?.into()))
}

/// Adds a refusal to ACL LOG and the audit trail.
fn record_denial(node: &Node, request: &HttpRequest, reason: &'static str, object: &str, user: &[u8]) {
    let (remote, local) = (&request.peer.address.remote, &request.peer.address.local);
    SidePortDenial { protocol: "http", remote, local, reason, object, user }.record(node);
}
