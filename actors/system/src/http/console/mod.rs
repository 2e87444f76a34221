//! The console in the browser. The page is an ordinary client whose RESP travels over a WebSocket, so it needs no access rules
//! of its own.
//!
//! | file | job |
//! | --- | --- |
//! | `assets`, `page/` | the page, embedded in the binary |
//! | `websocket` | the handshake and the frames |
//! | `relay` | copies bytes between a WebSocket and a client connection |

mod assets;
mod relay;
mod websocket;

pub(super) use relay::relay;

use super::guard::reject;
use super::request::HttpRequest;
use super::response::HttpResponse;
use crate::node::Node;

const OFF: &str = "The console is off for this address; see http-console. Other pages are /metrics, /livez and /readyz";

/// Answers `/` and the paths below `/console/`. After status 101, the caller passes the connection to [`relay`].
pub(super) fn respond(node: &Node, request: &HttpRequest) -> HttpResponse {
    let remote = &request.peer.address.remote;
    if !node.configuration.current().config.http_console.allows(remote.is_local()) {
        return reject(node, remote, 403, OFF);
    }
    match request.path.as_str() {
        "/console/socket" => websocket::handshake(request),
        path => assets::serve(path),
    }
}
