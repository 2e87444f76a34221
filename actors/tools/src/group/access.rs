//! Reaches the nodes of a group with one login, and waits for changes.

use crate::group_view::{GroupNode, GroupView};
use crate::remote::{RemoteServer, within};
use crate::url::ServerUrl;
use crate::waiting::retry;
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_protocol::config::HostPort;
use std::sync::Arc;
use std::time::Duration;

const POLL_PAUSE: Duration = Duration::from_millis(100);
/// A frozen node accepts connections and never answers.
const VIEW_TIMEOUT: Duration = Duration::from_secs(5);

pub struct GroupAccess {
    /// As the operator has typed it.
    url: ServerUrl,
    tls: Option<Arc<TlsClient>>,
    /// The limit for each step.
    pub timeout: Duration,
}

/// Fails if the server is not in a group.
pub async fn view_of(server: &mut RemoteServer) -> Result<GroupView> {
    let info = server.info().await?;
    let address = &server.url.address;
    ensure!(info.is_in_group() || info.number("loading") == 0, "{address} is still loading its data");
    GroupView::of(&info).with_context(|| format!("{address} is not in a group"))
}

impl GroupAccess {
    pub fn new(url: ServerUrl, tls: Option<TlsClient>, timeout: Duration) -> Self {
        Self { url, tls: tls.map(Arc::new), timeout }
    }

    /// The address on the command line.
    pub fn entry(&self) -> &HostPort {
        &self.url.address
    }

    /// The same access, by way of another node.
    pub fn at(&self, address: &HostPort) -> Self {
        Self {
            url: ServerUrl { address: address.clone(), ..self.url.clone() },
            tls: self.tls.clone(),
            timeout: self.timeout,
        }
    }

    /// The same certificates and time-out, for other servers with their own login.
    pub fn to(&self, url: ServerUrl) -> Self {
        Self { url, tls: self.tls.clone(), timeout: self.timeout }
    }

    pub async fn connect(&self, address: &HostPort) -> Result<RemoteServer> {
        let url = ServerUrl { address: address.clone(), ..self.url.clone() };
        within(self.timeout, address, RemoteServer::connect(url, self.tls.as_deref())).await
    }

    /// Uses a new connection each time, because a node closes its clients when it stops being the primary.
    pub async fn view(&self, address: &HostPort) -> Result<GroupView> {
        within(VIEW_TIMEOUT, address, async { view_of(&mut self.connect(address).await?).await }).await
    }

    /// Fails if another server answers: from this machine, a node's address may lead elsewhere.
    pub async fn view_from(&self, node: &GroupNode) -> Result<GroupView> {
        let view = self.view(&node.address).await?;
        ensure!(view.own_name == node.name, "the node at {} is {}, not {}", node.address, view.own_name, node.name);
        Ok(view)
    }

    /// Repeats `check` until it succeeds. After the timeout, the error is `failure` with the last reason.
    pub async fn wait_for<T>(&self, failure: &str, check: impl AsyncFnMut() -> Result<T>) -> Result<T> {
        let outcome = retry(self.timeout, POLL_PAUSE, check).await;
        outcome.map_err(|reason| anyhow!("{failure} within {:?}: {reason:#}", self.timeout))
    }
}
