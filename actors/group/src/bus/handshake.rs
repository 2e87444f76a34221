//! The start of a connection: both sides greet, and prove a secret.

use super::admission::{Standing, Stranger};
use super::encryption::Encryption;
use super::{Bus, BusError, Dialled, send};
use simurgh_cluster::group::wire::{Agreement, CHALLENGE_BYTES, Greeting, Handshake, PROOF_BYTES, Side};
use simurgh_cluster::group::{NodeAddress, VersionRange};
use simurgh_kernel::net::{Address, NetStream, ReadExt};
use simurgh_kernel::random;
use simurgh_protocol::config::HostPort;

fn greeting(encryption: Encryption) -> Greeting {
    let mut challenge = [0; CHALLENGE_BYTES];
    random::fill(&mut challenge);
    let greeting = Greeting::new(VersionRange::OFFERED, challenge);
    if encryption == Encryption::Asked { greeting.offering_tls() } else { greeting }
}

pub(super) async fn read_array<const N: usize>(stream: &mut NetStream) -> std::io::Result<[u8; N]> {
    let mut bytes = [0; N];
    stream.read_exact(&mut bytes).await.map(|_| bytes)
}

impl Bus {
    /// The acceptor's side.
    pub(super) async fn admit(
        &self,
        stream: NetStream,
        remote: &Address,
        encryption: Encryption,
    ) -> Result<(NetStream, Agreement, Standing), BusError> {
        let _ = stream.set_nodelay(true);
        let mut stream = self.secure_incoming(stream, remote, encryption).await?;
        let peer = Stranger::at(&stream, &self.node, encryption)?;
        let secrets = self.accepted_secrets(peer)?;
        let acceptor = greeting(encryption);
        send(&mut stream, acceptor.bytes()).await?;
        let dialer = Greeting::parse(read_array(&mut stream).await?)?;
        let agreement = Agreement::new(acceptor.versions(), dialer.versions())?;
        if !stream.is_tls() {
            encryption.check_plain()?;
        }
        let proof = read_array::<PROOF_BYTES>(&mut stream).await?;
        let mut handshakes =
            secrets.iter().map(|(secret, standing)| (Handshake { secret, dialer, acceptor }, *standing));
        let proved = handshakes.find(|(handshake, _)| handshake.check(Side::Dialer, &proof).is_ok());
        let (handshake, standing) = proved.ok_or_else(|| peer.mismatch(&self.node))?;
        let run = self.credentials.lock().run;
        send(&mut stream, &[&handshake.proof(Side::Acceptor)[..], &run.to_le_bytes()].concat()).await?;
        Ok((stream, agreement, standing))
    }

    /// The dialer's side. Each secret that it tries takes a connection.
    pub async fn introduce(&self, address: &NodeAddress) -> Result<Dialled, BusError> {
        let peer = HostPort { host: address.host.clone(), port: address.group_port };
        let encryption = Encryption::of(&self.node);
        let mut refused = 0;
        loop {
            let (stream, acceptor) = self.await_greeting(&peer, encryption).await?;
            let secrets = self.offered_secrets(Stranger::at(&stream, &self.node, encryption)?)?;
            let secret = secrets.get(refused).ok_or(BusError::Closed)?;
            match prove(stream, Handshake { secret, dialer: greeting(encryption), acceptor }, encryption).await {
                Err(BusError::Closed) if refused + 1 < secrets.len() => refused += 1,
                outcome => return outcome,
            }
        }
    }
}

async fn prove(mut stream: NetStream, handshake: Handshake<'_>, encryption: Encryption) -> Result<Dialled, BusError> {
    send(&mut stream, &[handshake.dialer.bytes(), &handshake.proof(Side::Dialer)].concat()).await?;
    // The peer has this node's greeting by now, so both ends can log the versions.
    let agreement = Agreement::new(handshake.dialer.versions(), handshake.acceptor.versions())?;
    handshake.check(Side::Acceptor, &read_array(&mut stream).await.map_err(|_| BusError::Closed)?)?;
    let run = u64::from_le_bytes(read_array(&mut stream).await?);
    Ok(Dialled { stream, run, agreement, encryption })
}
