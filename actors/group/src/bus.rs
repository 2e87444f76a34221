//! The connections between the nodes of a group. Each carries messages one way, from the node that has dialled.
//! `simurgh_cluster::group::wire` has the bytes.

mod admission;
mod encryption;
mod handshake;

pub(super) use admission::Recognition;
use bytes::{Bytes, BytesMut};
use encryption::Encryption;
use simurgh_cluster::group::wire::{Agreement, WireError};
use simurgh_cluster::group::{GroupEvent, NODES_MAX, NodeAddress, relay};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::{Address, Listener, NetStream, ReadExt, WriteExt, split};
use simurgh_kernel::sync::{Semaphore, mpsc, oneshot};
use simurgh_kernel::time::monotonic_ms;
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_store::control::group::GroupMessage;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

const INCOMING_MAX: usize = 2 * NODES_MAX;
const READ_BYTES: usize = 4096;
const PATIENCE_MIN: Duration = Duration::from_secs(1);
/// The byte that tells a sender that its messages arrive is sent at most once in this time.
const ANSWER_PAUSE_MS: i64 = 150;
/// How long a silent connection is read once more before it is closed.
const LAST_LOOK: Duration = Duration::from_millis(100);
/// A line about a connection is logged once in this time.
const COMPLAINT_MS: i64 = 60_000;
const COMPLAINTS_MAX: usize = 64;

#[derive(Debug, thiserror::Error)]
pub(super) enum BusError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Wire(#[from] WireError),
    #[error("{0}")]
    Refused(&'static str),
    #[error("it closed the connection. Its log says why; group-secret may be missing or differ")]
    Closed,
    #[error("TLS has failed: {0}")]
    Tls(String),
    #[error("it does not answer")]
    Silent,
}

/// What the actor publishes for the handshakes of the bus.
pub(super) struct Credentials {
    /// Tells this process from earlier ones of the same node.
    pub run: u64,
    pub recognition: Recognition,
}

/// What the connections of a node share.
pub(super) struct Bus {
    pub node: Arc<Node>,
    credentials: Arc<Lock<Credentials>>,
    pub timeout: Duration,
    incoming: Arc<Semaphore>,
    /// The lines that were logged, with the time.
    complaints: Lock<BTreeMap<String, i64>>,
}

/// A connection that this node has opened, after the handshake.
pub(super) struct Dialled {
    pub stream: NetStream,
    /// The run of the process that has answered.
    pub run: u64,
    agreement: Agreement,
    /// This node's setting at that time.
    pub encryption: Encryption,
}

pub(super) async fn send(stream: &mut (impl WriteExt + Unpin), bytes: &[u8]) -> std::io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

impl Bus {
    pub fn new(node: Arc<Node>, credentials: Arc<Lock<Credentials>>) -> Arc<Self> {
        let live = node.configuration().current();
        Arc::new(Self {
            node,
            credentials,
            timeout: Duration::from_millis(live.config.group_timeout_ms),
            incoming: Arc::new(Semaphore::new(INCOMING_MAX)),
            complaints: Lock::default(),
        })
    }

    /// How long a peer may take for one step.
    pub fn patience(&self) -> Duration {
        self.timeout.max(PATIENCE_MIN)
    }

    pub async fn within<T, E: Into<BusError>>(&self, work: impl Future<Output = Result<T, E>>) -> Result<T, BusError> {
        let outcome = time::timeout(self.patience(), work).await;
        outcome.map_err(|_| BusError::Silent)?.map_err(Into::into)
    }

    /// `cluster-node-timeout` as it is in force.
    pub fn node_timeout(&self) -> Duration {
        let failover_ms = self.node.configuration().current().config.cluster.as_ref().map_or(0, |it| it.failover_ms);
        Duration::from_millis(failover_ms).max(self.timeout).max(PATIENCE_MIN)
    }

    pub fn complain(&self, line: String) {
        let (mut complaints, now_ms) = (self.complaints.lock(), monotonic_ms());
        complaints.retain(|_, logged_ms| now_ms - *logged_ms < COMPLAINT_MS);
        if complaints.len() < COMPLAINTS_MAX
            && !complaints.contains_key(&line)
            && !self.node.store().shutdown().is_asked()
        {
            tracing::warn!("{line}");
            complaints.insert(line, now_ms);
        }
    }

    /// Serves a socket of the group's port for as long as the node runs.
    pub async fn accept(self: Arc<Self>, listener: Arc<Listener>) {
        loop {
            let Ok((socket, address)) = listener.accept().await else {
                time::sleep(self.timeout / 10).await;
                continue;
            };
            let (Ok(permit), Ok(stream)) = (self.incoming.clone().try_acquire_owned(), socket.open()) else { continue };
            let bus = self.clone();
            core::spawn(async move {
                let Err(error) = bus.listen(stream, &address.remote).await;
                // A peer that has gone is reported by the view.
                if !matches!(error, BusError::Io(_) | BusError::Silent) {
                    let host = address.remote.host();
                    bus.complain(format!("A connection from {host} to the group's port is closed: {error}"));
                }
                drop(permit);
            });
        }
    }

    async fn listen(&self, stream: NetStream, remote: &Address) -> Result<Infallible, BusError> {
        let encryption = Encryption::of(&self.node);
        let (mut stream, agreement, standing) = self.within(self.admit(stream, remote, encryption)).await?;
        let (mut input, mut answer_due_ms) = (BytesMut::new(), 0);
        loop {
            input.reserve(READ_BYTES.max(input.len() / 2));
            let read = match self.within(stream.read_buf(&mut input)).await {
                // After a pause of this process, its timers fire before it has looked at its sockets.
                Err(BusError::Silent) => {
                    time::timeout(LAST_LOOK, stream.read_buf(&mut input)).await.unwrap_or(Ok(0))?
                }
                read => read?,
            };
            if read == 0 || self.is_outdated(encryption) {
                return Err(BusError::Silent);
            }
            if monotonic_ms() >= answer_due_ms {
                answer_due_ms = monotonic_ms() + ANSWER_PAUSE_MS;
                self.within(send(&mut stream, &[0])).await?;
            }
            while relay::is_next(&input)
                && let Some(message) = relay::decode(&mut input)?
            {
                super::relay::deliver(&self.node, &message);
            }
            while !relay::is_next(&input)
                && let Some(envelope) = agreement.decode(&mut input)?
            {
                self.check_sender(standing, &envelope)?;
                let (answer, verdict) = oneshot::channel();
                self.node.group().send(GroupMessage::Received(envelope, answer));
                verdict.await.map_err(|_| BusError::Silent)?.map_err(BusError::Refused)?;
            }
        }
    }

    /// Whether CONFIG SET has switched `tls-cluster` on since a connection began with `encryption`. It is then made again.
    pub fn is_outdated(&self, encryption: Encryption) -> bool {
        matches!(encryption, Encryption::Never | Encryption::IfAsked) && Encryption::of(&self.node) == Encryption::Asked
    }

    /// Sends frames to one address until their channel is closed.
    pub async fn dial(self: Arc<Self>, address: NodeAddress, mut frames: mpsc::Receiver<Bytes>) {
        let began_ms = monotonic_ms();
        while !frames.is_closed() {
            match self.within(self.introduce(&address)).await {
                Ok(dialled) => _ = self.talk(dialled, &address, &mut frames).await,
                // At first the peer may merely be starting too.
                Err(BusError::Io(_)) if monotonic_ms() - began_ms < self.timeout.as_millis() as i64 => {}
                Err(error) => self.complain(format!(
                    "Cannot reach the node {address} on its group port {}: {error}",
                    address.group_port
                )),
            }
            time::sleep(self.timeout / 20).await;
        }
    }

    async fn talk(
        &self,
        Dialled { stream, run, agreement, encryption }: Dialled,
        address: &NodeAddress,
        frames: &mut mpsc::Receiver<Bytes>,
    ) -> std::io::Result<()> {
        // An old beacon would pass for a sign of life.
        while frames.try_recv().is_ok() {}
        let local_host = stream.local_address()?.host();
        self.node.group().tell(GroupEvent::Connected { address: address.clone(), run, local_host });
        let remote = stream.remote_address()?.host();
        let is_current = || !self.is_outdated(encryption) && !self.node.addresses().has_left(&address.host, &remote);
        let (mut reader, mut writer) = split(stream);
        // TCP alone would take minutes to notice that nothing arrives.
        let unanswered = async { while matches!(self.within(reader.read(&mut [0; 64])).await, Ok(1..)) {} };
        let sending = async {
            while let Some(frame) = frames.recv().await.filter(|_| is_current()) {
                // The frames of one step share a packet, so the peer wakes once.
                let mut packet = Vec::new();
                for frame in std::iter::once(frame).chain(std::iter::from_fn(|| frames.try_recv().ok())) {
                    match agreement.adapt(frame) {
                        Ok(frame) => packet.extend_from_slice(&frame),
                        Err(error) => self.complain(format!("Cannot talk to the node {address}: {error}")),
                    }
                    if packet.len() >= READ_BYTES {
                        break;
                    }
                }
                send(&mut writer, &packet).await?;
            }
            Ok(())
        };
        unless(unanswered, sending).await.unwrap_or(Ok(()))
    }
}
