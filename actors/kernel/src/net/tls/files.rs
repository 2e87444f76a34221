//! Reads certificates and private keys from PEM files.
#![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

use super::{IdentityFiles, TlsError, TlsSettings, certificate};
use pkcs8::der::zeroize::Zeroizing;
use pkcs8::{EncryptedPrivateKeyInfoRef, SecretDocument};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use std::fmt::Display;
use std::fs;
use std::path::Path;

const FILE_BYTES_MAX: u64 = 16 << 20;

type Chain = Vec<CertificateDer<'static>>;

/// The contents of the certificate files. A key can only change together with its certificate, so these show every change.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CertificateFiles {
    pub server: Chain,
    /// Empty without a certificate for outgoing connections.
    pub client: Chain,
    pub authorities: Chain,
}

impl CertificateFiles {
    pub fn read(settings: &TlsSettings) -> Result<Self, TlsError> {
        let server = read_certificates(&settings.server.certificate)?;
        let client = settings.client.as_ref().map_or(Ok(Vec::new()), |files| read_certificates(&files.certificate))?;
        let mut authorities = settings.authority_file.as_deref().map_or(Ok(Vec::new()), read_certificates)?;
        authorities.extend(settings.authority_folder.as_deref().map_or(Ok(Vec::new()), read_folder)?);
        Ok(Self { server, client, authorities })
    }
}

fn fault(path: &Path, cause: impl Display) -> TlsError {
    TlsError(format!("{}: {cause}", path.display()))
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, TlsError> {
    let unreadable = |error| fault(path, format_args!("{error}; check the path and its permissions"));
    let metadata = fs::metadata(path).map_err(unreadable)?;
    if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
        return Err(fault(path, "not a regular file of at most 16 MiB; name a PEM file"));
    }
    fs::read(path).map(Zeroizing::new).map_err(unreadable)
}

fn read_certificates(path: &Path) -> Result<Chain, TlsError> {
    let chain = CertificateDer::pem_slice_iter(&read(path)?).collect::<Result<Chain, _>>().ok();
    let chain = chain.filter(|chain| !chain.is_empty() && chain.iter().all(|one| certificate::facts(one).is_some()));
    chain.ok_or_else(|| fault(path, "no certificate, or a damaged one; name a PEM file with BEGIN CERTIFICATE"))
}

/// As in OpenSSL, only files named like `1a2b3c4d.0` count. Another certificate in the folder must not become an authority.
fn read_folder(folder: &Path) -> Result<Chain, TlsError> {
    let is_hashed = |name: &str| {
        let Some((hash, number)) = name.split_once('.') else { return false };
        hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok() && number.parse::<u32>().is_ok()
    };
    let entries =
        fs::read_dir(folder).map_err(|error| fault(folder, format_args!("{error}; name a readable folder")))?;
    let hashed = entries.flatten().filter(|entry| entry.file_name().to_str().is_some_and(is_hashed));
    let mut paths: Vec<_> = hashed.map(|entry| entry.path()).filter(|path| path.exists()).collect();
    paths.sort();
    if paths.is_empty() {
        return Err(fault(folder, "no certificates under hashed names; run 'openssl rehash' on the folder"));
    }
    Ok(paths.iter().map(|path| read_certificates(path)).collect::<Result<Vec<_>, _>>()?.concat())
}

/// Reads the key that belongs to `chain`.
pub(super) fn read_identity(files: &IdentityFiles, chain: &Chain) -> Result<CertifiedKey, TlsError> {
    let key =
        Zeroizing::new(parse_key(&read(&files.key)?, &files.passphrase).map_err(|cause| fault(&files.key, cause))?);
    let key = any_supported_type(&key)
        .map_err(|_| fault(&files.key, "unsupported key; use RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519"))?;
    if key.public_key().map(|public| public.to_vec()) != chain.first().and_then(|own| certificate::public_key(own)) {
        let certificate = files.certificate.display();
        return Err(fault(&files.key, format_args!("not the key of {certificate}; change both files together")));
    }
    Ok(CertifiedKey::new(chain.clone(), key))
}

fn parse_key(pem: &[u8], passphrase: &[u8]) -> Result<PrivateKeyDer<'static>, &'static str> {
    const END: &str = "-----END ENCRYPTED PRIVATE KEY-----";
    let text = String::from_utf8_lossy(pem);
    if text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err("the key is encrypted in OpenSSL's legacy format; convert it with 'openssl pkcs8 -topk8'");
    }
    let Some(begin) = text.find("-----BEGIN ENCRYPTED PRIVATE KEY-----") else {
        return PrivateKeyDer::from_pem_slice(pem)
            .map_err(|_| "no private key; name a PEM file with BEGIN PRIVATE KEY");
    };
    let section = text[begin..].split_inclusive(END).next();
    section
        .and_then(|section| decrypt(section, passphrase))
        .ok_or("cannot decrypt the key; check its passphrase, and that it is encrypted with AES")
}

fn decrypt(pem: &str, passphrase: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let (_, encrypted) = SecretDocument::from_pem(pem).ok()?;
    let key = EncryptedPrivateKeyInfoRef::try_from(encrypted.as_bytes()).ok()?.decrypt(passphrase).ok()?;
    Some(PrivateKeyDer::Pkcs8(key.as_bytes().to_vec().into()))
}
