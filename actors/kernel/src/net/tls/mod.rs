//! TLS by rustls. A [`TlsContext`] holds certificates and choices, and turns a TCP stream into an encrypted one.
//!
//! A context never changes. New certificates make a new context, and established connections do not notice.

use std::path::PathBuf;

#[cfg(not(madsim))]
mod bundle;
#[cfg(not(madsim))]
mod certificate;
#[cfg(not(madsim))]
mod ciphers;
#[cfg(not(madsim))]
mod client;
#[cfg(not(madsim))]
mod context;
#[cfg(not(madsim))]
mod files;
#[cfg(not(madsim))]
mod identity;
#[cfg(not(madsim))]
mod keys;
#[cfg(not(madsim))]
mod pem;
#[cfg(not(madsim))]
mod refusal;
#[cfg(not(madsim))]
mod signatures;
#[cfg(madsim)]
mod simulated;
#[cfg(not(madsim))]
pub(super) mod stream;
#[cfg(not(madsim))]
mod trust;
#[cfg(not(madsim))]
mod verifier;

#[cfg(not(madsim))]
pub use client::{TlsClient, TlsClientSettings};
#[cfg(not(madsim))]
pub use context::TlsContext;
#[cfg(madsim)]
pub use simulated::TlsContext;
#[cfg(not(madsim))]
pub use verifier::ServerCheck;

/// What a context is made from.
#[derive(Clone)]
pub struct TlsSettings {
    /// Presented to clients.
    pub server: IdentityFiles,
    /// Presented on outgoing connections; `None` presents the server's.
    pub client: Option<IdentityFiles>,
    /// A PEM file of trusted certificates.
    pub authority_file: Option<PathBuf>,
    /// A folder of such files.
    pub authority_folder: Option<PathBuf>,
    /// Whether clients must present a certificate.
    pub client_certificates: ClientCertificates,
    /// Versions with blanks between them, such as `TLSv1.2 TLSv1.3`; empty for both.
    pub protocols: String,
    /// The ciphers of TLS 1.2 as an OpenSSL cipher list; empty for all.
    pub ciphers: String,
    /// The ciphers of TLS 1.3 with colons between them; empty for all.
    pub cipher_suites: String,
    /// Whether the server's order of ciphers wins over the client's.
    pub prefers_server_ciphers: bool,
    /// How many sessions can be resumed; 0 switches resumption off.
    pub sessions_max: usize,
    /// For how long a session can be resumed.
    pub session_seconds: u32,
}

/// A certificate chain and its private key, in PEM files.
#[derive(Clone)]
pub struct IdentityFiles {
    /// The own certificate first, then intermediate ones.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
    /// The passphrase of an encrypted key.
    pub passphrase: Vec<u8>,
}

impl Drop for IdentityFiles {
    fn drop(&mut self) {
        simurgh_protocol::secret::wipe(&mut self.passphrase);
    }
}

/// Whether clients must present a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientCertificates {
    /// They are not asked.
    No,
    /// They may connect without one, but not with an invalid one.
    Optional,
    /// They need a valid one.
    Required,
}

/// What a certificate says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFacts {
    /// In uppercase hexadecimal digits.
    pub serial: String,
    /// Its last valid moment, in seconds since 1970.
    pub expires_at: u64,
    /// The first common name (CN) of the subject.
    pub common_name: Option<Vec<u8>>,
    /// The URIs among the subject's alternative names.
    pub uris: Vec<Vec<u8>>,
}

/// The certificates of a context.
#[derive(Clone, Debug, Default)]
pub struct LoadedCertificates {
    /// Presented to clients.
    pub server: Option<CertificateFacts>,
    /// Presented on outgoing connections, if that is another one.
    pub client: Option<CertificateFacts>,
    /// The trusted certificate that expires first.
    pub authority: Option<CertificateFacts>,
}

/// Faults that do not prevent a context but will make handshakes fail. Each text names a file, the cause and the remedy.
#[derive(Clone, Debug, Default)]
pub struct TlsWarnings {
    /// About the certificate that is presented to clients.
    pub incoming: Vec<String>,
    /// About the certificate that is presented on outgoing connections.
    pub outgoing: Vec<String>,
    /// About the trusted certificates.
    pub authorities: Vec<String>,
}

/// Why a context cannot be made or a peer is refused, in words for the operator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(pub String);

impl TlsError {
    /// The cause of a failed handshake or read, if TLS refused it. Returns `None` for a fault of the network.
    pub fn within(error: &std::io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}
