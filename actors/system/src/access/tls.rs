//! The TLS certificates in force. CONFIG SET and changed files replace them for new connections.

use crate::configuration::Configuration;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::net::tls::{
    CertificateFacts, ClientCertificates, IdentityFiles, TlsContext, TlsError, TlsSettings,
};
use simurgh_kernel::time;
use simurgh_protocol::acl::AclUser;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A context with the settings that it was made from.
pub(crate) struct LoadedTls {
    pub context: TlsContext,
    settings: TlsSettings,
}

impl LoadedTls {
    /// Reads the files that the configuration names. `None` if no connection uses TLS.
    pub fn load(values: &ConfigValues) -> Result<Option<Self>, TlsError> {
        let serves_tls = values.number::<u16>(ConfigKey::TlsPort) != 0 || values.on(ConfigKey::HttpTls);
        if !serves_tls && !values.on(ConfigKey::TlsReplication) {
            return Ok(None);
        }
        let settings = settings_of(values)?;
        let verifies = settings.client_certificates != ClientCertificates::No || values.on(ConfigKey::TlsReplication);
        if verifies && settings.authority_file.is_none() && settings.authority_folder.is_none() {
            return Err(TlsError(
                "tls-auth-clients and tls-replication need trusted certificates; set tls-ca-cert-file".into(),
            ));
        }
        Ok(Some(Self { context: TlsContext::load(&settings)?, settings }))
    }
}

/// The names in a client's certificate that may name a user. `None` if `tls-auth-clients-user` is off.
pub(crate) fn certified_names<'a>(values: &ConfigValues, certificate: &'a CertificateFacts) -> Option<&'a [Vec<u8>]> {
    match values.text(ConfigKey::TlsAuthClientsUser).as_slice() {
        b"CN" => Some(certificate.common_name.as_slice()),
        b"URI" => Some(&certificate.uris),
        _ => None,
    }
}

/// The first enabled user among those names.
pub(crate) fn certified_user<'a>(values: &'a ConfigValues, certificate: &CertificateFacts) -> Option<&'a Arc<AclUser>> {
    certified_names(values, certificate)?
        .iter()
        .filter_map(|name| values.users.get(name))
        .find(|user| user.is_enabled())
}

fn settings_of(values: &ConfigValues) -> Result<TlsSettings, TlsError> {
    let path = |key| values.filled(key).map(|name| PathBuf::from(OsString::from_vec(name)));
    let needed =
        |key: ConfigKey| path(key).ok_or_else(|| TlsError(format!("{} is empty; name a PEM file", key.row().name)));
    let identity = |certificate, key, passphrase| {
        Ok(IdentityFiles { certificate: needed(certificate)?, key: needed(key)?, passphrase: values.text(passphrase) })
    };
    let client = path(ConfigKey::TlsClientCertFile)
        .map(|_| identity(ConfigKey::TlsClientCertFile, ConfigKey::TlsClientKeyFile, ConfigKey::TlsClientKeyFilePass));
    Ok(TlsSettings {
        server: identity(ConfigKey::TlsCertFile, ConfigKey::TlsKeyFile, ConfigKey::TlsKeyFilePass)?,
        client: client.transpose()?,
        authority_file: path(ConfigKey::TlsCaCertFile),
        authority_folder: path(ConfigKey::TlsCaCertDir),
        client_certificates: match values.text(ConfigKey::TlsAuthClients).as_slice() {
            b"no" => ClientCertificates::No,
            b"optional" => ClientCertificates::Optional,
            _ => ClientCertificates::Required,
        },
        protocols: values.string(ConfigKey::TlsProtocols),
        ciphers: values.string(ConfigKey::TlsCiphers),
        cipher_suites: values.string(ConfigKey::TlsCiphersuites),
        prefers_server_ciphers: values.on(ConfigKey::TlsPreferServerCiphers),
        sessions_max: match values.number(ConfigKey::TlsSessionCacheSize) {
            _ if !values.on(ConfigKey::TlsSessionCaching) => 0,
            0 => usize::MAX,
            count => count,
        },
        session_seconds: values.number(ConfigKey::TlsSessionCacheTimeout),
    })
}

/// The TLS context of a node, if it has one.
#[derive(Default)]
pub(crate) struct NodeTls(Mutex<Option<Arc<LoadedTls>>>);

impl NodeTls {
    fn lock(&self) -> MutexGuard<'_, Option<Arc<LoadedTls>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn current(&self) -> io::Result<Arc<LoadedTls>> {
        self.lock().clone().ok_or_else(|| io::Error::other("TLS is switched off"))
    }

    pub fn replace(&self, loaded: Option<LoadedTls>) {
        *self.lock() = loaded.map(Arc::new);
    }

    /// Encrypts a new connection to the server at `host`.
    pub async fn secure_link(&self, stream: NetStream, host: &str) -> io::Result<NetStream> {
        self.current()?.context.connect(stream, host).await
    }

    /// Looks for changed files every `tls-auto-reload-interval` seconds, for as long as the node runs.
    pub async fn watch_files(&self, configuration: &Configuration) {
        let mut reported = None;
        for second in 1_u64.. {
            time::sleep(Duration::from_secs(1)).await;
            if !second.is_multiple_of(configuration.current().settings.number(ConfigKey::TlsAutoReloadInterval)) {
                continue;
            }
            let failure = self.reload().err();
            if let Some(error) = failure.as_ref().filter(|_| failure != reported) {
                tracing::warn!("cannot reload the TLS certificates, so the previous ones stay in use: {error}");
            }
            reported = failure;
        }
    }

    fn reload(&self) -> Result<(), TlsError> {
        let Ok(before) = self.current() else { return Ok(()) };
        let Some(context) = before.context.reload(&before.settings)? else {
            tracing::debug!("TLS materials unchanged");
            return Ok(());
        };
        // CONFIG SET may have replaced the context while the files were read.
        if let Some(current) = self.lock().as_mut().filter(|current| Arc::ptr_eq(current, &before)) {
            *current = Arc::new(LoadedTls { context, settings: before.settings.clone() });
            tracing::info!("TLS materials reloaded successfully");
        }
        Ok(())
    }
}
