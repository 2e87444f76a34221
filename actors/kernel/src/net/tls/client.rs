//! TLS for a program that only connects, and so may lack a certificate of its own.

use super::certificate::Purpose;
use super::context::{client_config, connect, provider};
use super::files::{LoadedIdentity, read_authorities};
use super::identity::Identity;
use super::trust::TrustStore;
use super::verifier::{ServerCheck, ServerVerifier};
use super::{IdentityFiles, TlsError};
use crate::net::NetStream;
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::UnixTime;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// What a [`TlsClient`] is made from.
pub struct TlsClientSettings {
    /// Presented to servers that ask for a certificate.
    pub identity: Option<IdentityFiles>,
    /// A PEM file of trusted certificates.
    pub authority_file: Option<PathBuf>,
    /// A folder of such files.
    pub authority_folder: Option<PathBuf>,
    /// What a server's certificate must prove.
    pub check: ServerCheck,
    /// The name that is sent to the server (SNI) and checked, in place of the host's.
    pub server_name: Option<String>,
}

/// Encrypts outgoing connections.
#[derive(Debug)]
pub struct TlsClient {
    config: Arc<ClientConfig>,
    trust: Arc<TrustStore>,
    server_name: Option<String>,
    warnings: Vec<String>,
}

impl TlsClient {
    /// Reads the files. Fails unless the key belongs to its certificate.
    pub fn load(settings: &TlsClientSettings) -> Result<Self, TlsError> {
        let authorities = read_authorities(settings.authority_file.as_deref(), settings.authority_folder.as_deref())?;
        let trust = Arc::new(TrustStore::new(&authorities)?);
        let now = UnixTime::now();
        let read = |files| Identity::new(&LoadedIdentity::read(files)?, &trust, now);
        let identity = settings.identity.as_ref().map(read).transpose()?;
        let verifier = ServerVerifier { trust: trust.clone(), check: settings.check };
        let warnings = identity.iter().flat_map(|own| own.warnings(Purpose::Client, now)).collect();
        let mut config = client_config(provider(None), verifier, identity.as_ref())?;
        if settings.check == ServerCheck::Nothing {
            // The certificate of a resumed session is always verified.
            config.resumption = Resumption::disabled();
        }
        Ok(Self { config: Arc::new(config), trust, server_name: settings.server_name.clone(), warnings })
    }

    /// Why servers will refuse the own certificate, as far as that is known.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Performs the handshake on a TCP stream to `host`.
    pub async fn connect(&self, stream: NetStream, host: &str) -> io::Result<NetStream> {
        connect(self.config.clone(), &self.trust, stream, self.server_name.as_deref().unwrap_or(host)).await
    }
}
