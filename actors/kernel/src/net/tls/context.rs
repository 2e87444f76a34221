//! The rustls configurations for incoming and outgoing connections.

use super::files::{CertificateFiles, read_identity};
use super::stream::TlsStream;
use super::{CertificateFacts, ClientCertificates, LoadedCertificates, TlsError, TlsSettings, certificate, ciphers};
use crate::net::NetStream;
use crate::time;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{self, CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{
    NoServerSessionStorage, ParsedCertificate, ServerSessionMemoryCache, StoresServerSessions, WebPkiClientVerifier,
};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore, ServerConfig, ServerConnection,
    SignatureScheme,
};
use std::io;
use std::sync::Arc;

/// The session cache allocates its table at once, so its size has a bound.
const SESSIONS_MAX: usize = 1 << 18;

/// Certificates, keys and choices, ready for handshakes.
#[derive(Debug)]
pub struct TlsContext {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    files: CertificateFiles,
    certificates: LoadedCertificates,
}

impl TlsContext {
    /// Reads the files. Fails unless each key belongs to its certificate.
    pub fn load(settings: &TlsSettings) -> Result<Self, TlsError> {
        Self::new(settings, CertificateFiles::read(settings)?)
    }

    /// A new context if the files have changed since this one was made from `settings`.
    pub fn reload(&self, settings: &TlsSettings) -> Result<Option<Self>, TlsError> {
        let files = CertificateFiles::read(settings)?;
        (files != self.files).then(|| Self::new(settings, files)).transpose()
    }

    #[allow(
        deprecated,
        reason = "ring lacks post-quantum key exchange, but builds in seconds where aws-lc takes minutes"
    )]
    fn new(settings: &TlsSettings, files: CertificateFiles) -> Result<Self, TlsError> {
        let provider =
            Arc::new(CryptoProvider { cipher_suites: ciphers::choose(settings)?, ..crypto::ring::default_provider() });
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(files.authorities.iter().cloned());
        let roots = Arc::new(roots);
        let incoming = read_identity(&settings.server, &files.server)?;
        let outgoing =
            settings.client.as_ref().map_or(Ok(incoming.clone()), |own| read_identity(own, &files.client))?;
        let facts = |one: &CertificateDer<'_>| certificate::facts(one);
        Ok(Self {
            server: Arc::new(server_config(settings, provider.clone(), roots.clone(), incoming)?),
            client: Arc::new(client_config(provider, roots, outgoing)?),
            certificates: LoadedCertificates {
                server: files.server.first().and_then(facts),
                client: files.client.first().and_then(facts),
                authority: files.authorities.iter().filter_map(facts).min_by_key(|facts| facts.expires_at),
            },
            files,
        })
    }

    /// The certificates in use.
    pub fn certificates(&self) -> &LoadedCertificates {
        &self.certificates
    }

    /// Answers the handshake on an accepted TCP stream. Also returns the client's verified certificate, if it sent one.
    pub async fn accept(&self, stream: NetStream) -> io::Result<(NetStream, Option<CertificateFacts>)> {
        let session = ServerConnection::new(self.server.clone()).map_err(io::Error::other)?;
        let stream = TlsStream::new(stream, session.into())?.handshake().await?;
        let peer = stream.peer_certificate().and_then(certificate::facts);
        Ok((NetStream::Tls(stream), peer))
    }

    /// Performs the handshake on a TCP stream to `host`.
    pub async fn connect(&self, stream: NetStream, host: &str) -> io::Result<NetStream> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let session = ClientConnection::new(self.client.clone(), name).map_err(io::Error::other)?;
        Ok(NetStream::Tls(TlsStream::new(stream, session.into())?.handshake().await?))
    }
}

fn unusable(error: impl std::error::Error) -> TlsError {
    TlsError(error.to_string())
}

fn server_config(
    settings: &TlsSettings,
    provider: Arc<CryptoProvider>,
    roots: Arc<RootCertStore>,
    identity: CertifiedKey,
) -> Result<ServerConfig, TlsError> {
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider.clone()).clear_root_hint_subjects();
    let verifier = match settings.client_certificates {
        ClientCertificates::No => WebPkiClientVerifier::no_client_auth(),
        ClientCertificates::Optional => verifier.allow_unauthenticated().build().map_err(unusable)?,
        ClientCertificates::Required => verifier.build().map_err(unusable)?,
    };
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(unusable)?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
    config.ignore_client_order = settings.prefers_server_ciphers;
    config.session_storage = match settings.sessions_max.min(SESSIONS_MAX) {
        0 => Arc::new(NoServerSessionStorage {}),
        // The cache keeps one place free.
        count => Arc::new(ExpiringSessions {
            cache: ServerSessionMemoryCache::new(count + 1),
            seconds: settings.session_seconds,
        }),
    };
    Ok(config)
}

fn client_config(
    provider: Arc<CryptoProvider>,
    roots: Arc<RootCertStore>,
    identity: CertifiedKey,
) -> Result<ClientConfig, TlsError> {
    let verifier = ChainVerifier { roots, algorithms: provider.signature_verification_algorithms };
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))))
}

/// Sessions that can be resumed for a limited time. Each is stored behind its deadline.
#[derive(Debug)]
struct ExpiringSessions {
    cache: Arc<ServerSessionMemoryCache>,
    seconds: u32,
}

fn unless_expired(stored: &[u8]) -> Option<Vec<u8>> {
    let (deadline_ns, session) = stored.split_first_chunk()?;
    (time::monotonic_ns() < u64::from_le_bytes(*deadline_ns)).then(|| session.to_vec())
}

impl StoresServerSessions for ExpiringSessions {
    fn put(&self, id: Vec<u8>, session: Vec<u8>) -> bool {
        let deadline_ns = time::monotonic_ns() + u64::from(self.seconds) * 1_000_000_000;
        self.cache.put(id, [&deadline_ns.to_le_bytes()[..], &session].concat())
    }

    fn get(&self, id: &[u8]) -> Option<Vec<u8>> {
        unless_expired(&self.cache.get(id)?)
    }

    fn take(&self, id: &[u8]) -> Option<Vec<u8>> {
        unless_expired(&self.cache.take(id)?)
    }

    fn can_cache(&self) -> bool {
        true
    }
}

/// Accepts a server whose certificate a trusted authority has signed, under any name. Redis does the same, and
/// deployments rely on it: after a failover, nodes are told addresses and not names.
#[derive(Debug)]
struct ChainVerifier {
    roots: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for ChainVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let own = ParsedCertificate::try_from(own)?;
        verify_server_cert_signed_by_trust_anchor(&own, &self.roots, intermediates, now, self.algorithms.all)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        signer: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls12_signature(message, signer, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        signer: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        crypto::verify_tls13_signature(message, signer, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
