//! The HTTP port. It has a thread of its own, so health checks are answered while every core is busy.
//!
//! | file | job |
//! | --- | --- |
//! | `listener`, `connection` | accept connections, read requests and write responses, within limits |
//! | `idle` | the connections that make room when the port is full |
//! | `request`, `response` | the messages |
//! | `routes` | the handler of each path |
//! | `guard`, `auth` | protected mode and requests from other websites; Basic authentication |
//! | `health`, `metrics` | `/livez` and `/readyz`; `/metrics` |
//! | `console` | the page at `/`, and its WebSocket |

mod auth;
mod connection;
mod console;
mod guard;
mod health;
mod idle;
mod listener;
mod metrics;
mod request;
mod response;
mod routes;

use crate::heartbeat;
use idle::IdleConnections;
use simurgh_kernel::core::Core;
use simurgh_kernel::net::Listener;
use simurgh_kernel::sync::Semaphore;
use simurgh_node::Node;
use simurgh_protocol::config::{ConfigKey, ConsoleAccess};
use simurgh_store::services;
use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

/// The state that all HTTP connections share.
pub(crate) struct HttpServer {
    pub node: Arc<Node>,
    /// The monotonic time at which the thread that accepts clients last ran a task.
    listener_heartbeat: Weak<AtomicU64>,
    idle: IdleConnections,
    /// One permit for each connection that `http-maxclients` allows.
    seats: Arc<Semaphore>,
    /// WebSockets stay open, so they may take only half of `seats`. The rest is left for health checks and metrics.
    console_seats: Semaphore,
    history: console::History,
}

/// Serves HTTP on `listeners` until the returned core is stopped. Starts nothing if there are none.
/// `accepting` is the core that accepts the other clients.
pub(crate) fn start(node: &Arc<Node>, accepting: &Core, listeners: Vec<Listener>) -> io::Result<Option<Core>> {
    if listeners.is_empty() {
        return Ok(None);
    }
    let seats = Semaphore::new(node.configuration().current().settings.number(ConfigKey::HttpMaxClients));
    let console_seats = Semaphore::new(seats.available_permits() / 2);
    let server = Arc::new(HttpServer {
        node: node.clone(),
        listener_heartbeat: heartbeat::start(node, accepting, health::HEARTBEAT),
        idle: IdleConnections::default(),
        seats: Arc::new(seats),
        console_seats,
        history: console::History::default(),
    });
    let core = Core::start("http", 0)?;
    let supervisor = node.store().supervisor();
    if node.configuration().current().config.http_console != ConsoleAccess::Nobody {
        core.spawn(supervisor.restarting(services::CONSOLE_HISTORY, server.clone(), console::record_history));
    }
    for listener in listeners {
        core.spawn(supervisor.restarting(services::HTTP, (server.clone(), Arc::new(listener)), listener::accept_all));
    }
    Ok(Some(core))
}
