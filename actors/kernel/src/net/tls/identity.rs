//! The certificate chain and the key that this side presents.

use super::certificate::{Certificate, Purpose};
use super::files::LoadedIdentity;
use super::refusal::{check_dates, check_key_usage, check_purpose, check_signature_kind};
use super::trust::TrustStore;
use super::{CertificateFacts, TlsError, bundle, keys};
use rustls::pki_types::UnixTime;
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use std::path::PathBuf;
use std::sync::Arc;

/// A key with its certificate.
pub(super) struct Identity {
    /// The own certificate first. Never empty.
    chain: Vec<Certificate>,
    key: Arc<dyn SigningKey>,
    path: PathBuf,
}

impl Identity {
    /// Completes the chain from `trust`. Fails unless the key belongs to the first certificate.
    pub fn new(files: &LoadedIdentity, trust: &TrustStore, now: UnixTime) -> Result<Self, TlsError> {
        let mut chain: Vec<_> = bundle::parse(&files.certificate)?.into_iter().map(|entry| entry.certificate).collect();
        let key = keys::parse(&files.key.bytes, &files.passphrase).map_err(|cause| files.key.fault(cause))?;
        let path = files.certificate.path.clone();
        let Some(own) = chain.iter().find(|certificate| keys::belongs_to(&*key, certificate)) else {
            return Err(files.key.fault(format!("not the key of {}; change both files together", path.display())));
        };
        if own.der != chain[0].der {
            return Err(files.certificate.fault(format!("the key belongs to {own}; put that certificate first")));
        }
        trust.complete(&mut chain, now);
        Ok(Self { chain, key, path })
    }

    pub fn facts(&self) -> CertificateFacts {
        self.chain[0].facts()
    }

    pub fn resolver(&self) -> Arc<SingleCertAndKey> {
        let chain = self.chain.iter().map(|certificate| certificate.der.clone()).collect();
        Arc::new(CertifiedKey::new(chain, self.key.clone()).into())
    }

    /// Why peers will refuse this identity for `purpose`, as far as its own certificates show.
    pub fn warnings(&self, purpose: Purpose, now: UnixTime) -> Vec<String> {
        let mut checks = vec![check_key_usage(&self.chain[0], purpose)];
        for certificate in &self.chain {
            checks.extend([check_dates(certificate, now), check_purpose(certificate, purpose)]);
            if !certificate.is_self_issued() {
                checks.push(check_signature_kind(certificate));
            }
        }
        let refusals = checks.into_iter().filter_map(Result::err);
        refusals.map(|refusal| format!("{}: {}", self.path.display(), refusal.text)).collect()
    }
}
