//! The trusted certificates, and whether they vouch for a peer.
//!
//! webpki builds the path and checks signatures, constraints and extensions. It takes a trust anchor for a bare name
//! and key. OpenSSL also holds an anchor to its own certificate, so this file does that: the anchor must be an
//! authority, valid now, and meant for the purpose.

use super::bundle::{self, BundleEntry};
use super::certificate::{Certificate, Purpose, StandIn};
use super::files::LoadedFile;
use super::refusal::{Refusal, check_dates, check_key_usage, check_purpose, check_signature_kind};
use super::signatures::{ALGORITHMS, SUPPORTED};
use super::{CertificateFacts, TlsError, pem};
use rustls::CertificateError;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, TrustAnchor, UnixTime,
};
use std::cell::Cell;
use std::path::PathBuf;
use webpki::{EndEntityCert, KeyUsage, VerifiedPath, anchor_from_trusted_cert};

/// Limits the work that a peer can cause. webpki follows at most six intermediate certificates.
const PRESENTED_MAX: usize = 16;
/// A system's bundle may hold many expired roots, and the log needs only some of them.
const WARNINGS_MAX: usize = 8;

/// What a trusted certificate can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// An authority at which a path ends: a root, or one whose issuer is not among the trusted certificates.
    Anchor,
    /// An authority below another trusted certificate. It helps to build a path, and falls with its issuer.
    Intermediate,
    /// No authority. If it is self-signed, it vouches for itself alone.
    Leaf,
}

#[derive(Debug)]
struct Trusted {
    entry: BundleEntry,
    standing: Standing,
    path: PathBuf,
}

impl Trusted {
    fn certificate(&self) -> &Certificate {
        &self.entry.certificate
    }

    fn warning(&self, now: UnixTime) -> Option<String> {
        let certificate = self.certificate();
        let text = if let Err(refusal) = check_dates(certificate, now) {
            format!("{}. Until then it admits nobody", refusal.text)
        } else if let Err(error) = anchor_from_trusted_cert(&certificate.der) {
            format!("the certificate {certificate} is not supported ({error}) and admits nobody; issue it again")
        } else if certificate.is_self_issued() || self.standing == Standing::Intermediate {
            return None;
        } else if self.standing == Standing::Leaf {
            let issuer = certificate.issuer_name();
            format!(
                "the certificate {certificate} is no authority and has no effect here; trust comes from its issuer {issuer}"
            )
        } else {
            format!(
                "the authority {certificate} is listed without its root. Unlike in Redis, every certificate that it has \
                 signed is admitted; add {} or remove the authority",
                certificate.issuer_name()
            )
        };
        Some(format!("{}: {text}", self.path.display()))
    }
}

/// The certificates of the authorities' file and folder.
#[derive(Debug)]
pub(super) struct TrustStore {
    trusted: Vec<Trusted>,
    /// The files that hold a revocation list.
    ignored_lists: Vec<PathBuf>,
}

impl TrustStore {
    pub fn new(files: &[LoadedFile]) -> Result<Self, TlsError> {
        let mut trusted: Vec<Trusted> = Vec::new();
        for file in files {
            let entries = bundle::parse(file)?.into_iter();
            trusted.extend(entries.map(|entry| Trusted { entry, standing: Standing::Leaf, path: file.path.clone() }));
        }
        for index in 0..trusted.len() {
            let certificate = trusted[index].certificate();
            let has_issuer = || trusted.iter().any(|other| certificate.names_issuer(other.certificate()));
            trusted[index].standing = if !certificate.may_issue() {
                Standing::Leaf
            } else if !certificate.is_self_issued() && has_issuer() {
                Standing::Intermediate
            } else {
                Standing::Anchor
            };
        }
        let has_list = |file: &&LoadedFile| pem::blocks(&file.bytes).iter().any(|block| block.label == "X509 CRL");
        Ok(Self { trusted, ignored_lists: files.iter().filter(has_list).map(|file| file.path.clone()).collect() })
    }

    fn certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.trusted.iter().map(Trusted::certificate)
    }

    /// The certificate that expires first.
    pub fn first_to_expire(&self) -> Option<CertificateFacts> {
        self.certificates().map(Certificate::facts).min_by_key(|facts| facts.expires_at)
    }

    /// What will not work as the operator may expect.
    pub fn warnings(&self, now: UnixTime) -> Vec<String> {
        let ignored = |path: &PathBuf| {
            format!("{}: revocation lists are not read; delete the user of a revoked certificate", path.display())
        };
        let mut warnings: Vec<String> = self.ignored_lists.iter().map(ignored).collect();
        warnings.extend(self.trusted.iter().filter_map(|trusted| trusted.warning(now)));
        warnings.extend(self.rootless().into_iter().map(|trusted| {
            format!(
                "{}: the authority {} admits nobody, because none of its issuers here is a root; add the self-signed root \
                 above it",
                trusted.path.display(),
                trusted.certificate()
            )
        }));
        if warnings.len() > WARNINGS_MAX {
            let more = warnings.drain(WARNINGS_MAX..).count();
            warnings.push(format!("{more} more trusted certificates have such faults"));
        }
        warnings
    }

    /// The intermediates from which no path leads to an anchor, such as two authorities that have signed each other.
    fn rootless(&self) -> Vec<&Trusted> {
        let with = |standing| self.trusted.iter().filter(move |trusted| trusted.standing == standing);
        let mut rooted: Vec<_> = with(Standing::Anchor).collect();
        let mut rootless: Vec<_> = with(Standing::Intermediate).collect();
        while let Some(issuer) = rooted.pop() {
            rooted.extend(rootless.extract_if(.., |below| below.certificate().names_issuer(issuer.certificate())));
        }
        rootless
    }

    /// Appends the trusted authorities above the last certificate of `chain`. The root is left out: a peer that
    /// trusts it has it.
    pub fn complete(&self, chain: &mut Vec<Certificate>, now: UnixTime) {
        while let Some(last) = chain.last().filter(|last| !last.is_self_issued()) {
            let issuers = self.certificates().filter(|other| last.names_issuer(other) && other.may_issue());
            let best = issuers.max_by_key(|issuer| (check_dates(issuer, now).is_ok(), issuer.is_self_issued()));
            let is_new = |issuer: &&Certificate| chain.iter().all(|known| known.der != issuer.der);
            let Some(issuer) = best.filter(|issuer| !issuer.is_self_issued()).filter(is_new) else { return };
            chain.push(issuer.clone());
        }
    }

    /// Checks a peer's certificate, with the further certificates that it has presented. Names are not checked.
    pub fn verify(
        &self,
        own: &CertificateDer<'_>,
        presented: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<(), Refusal> {
        let peer = Certificate::parse(own).map_err(Refusal::unreadable)?;
        check_dates(&peer, now)?;
        check_purpose(&peer, purpose)?;
        check_key_usage(&peer, purpose)?;
        self.check_trust_settings(&peer, purpose)?;
        let presented = &presented[..presented.len().min(PRESENTED_MAX)];
        PathSearch { store: self, peer, presented, purpose, now }.run()
    }

    fn check_trust_settings(&self, certificate: &Certificate, purpose: Purpose) -> Result<(), Refusal> {
        let forbids =
            |trusted: &&Trusted| trusted.certificate().der == certificate.der && !trusted.entry.is_trusted_for(purpose);
        let Some(trusted) = self.trusted.iter().find(forbids) else { return Ok(()) };
        let text = format!(
            "{} does not trust the certificate {certificate} for {purpose}; change that with 'openssl x509 -trustout'",
            trusted.path.display()
        );
        Err(Refusal::new(CertificateError::UnknownIssuer, text))
    }
}

/// The search for a path from one peer to an anchor.
struct PathSearch<'a> {
    store: &'a TrustStore,
    peer: Certificate,
    presented: &'a [CertificateDer<'a>],
    purpose: Purpose,
    now: UnixTime,
}

impl PathSearch<'_> {
    fn run(&self) -> Result<(), Refusal> {
        let stand_in = self.peer.stand_in().map_err(Refusal::unreadable)?;
        let end_entity = EndEntityCert::try_from(stand_in.as_ref().map_or(&self.peer.der, |stand_in| &stand_in.der))
            .map_err(|error| self.explain(&error))?;
        let algorithms: Vec<_> =
            ALGORITHMS.all.iter().map(|&algorithm| OverRealBody { algorithm, stand_in: stand_in.as_ref() }).collect();
        let algorithms: Vec<_> = algorithms.iter().map(|one| one as &dyn SignatureVerificationAlgorithm).collect();

        let below_anchors = self.store.trusted.iter().filter(|trusted| trusted.standing == Standing::Intermediate);
        let below_anchors = below_anchors.map(|trusted| &trusted.certificate().der[..]);
        let intermediates: Vec<_> =
            below_anchors.chain(self.presented.iter().map(|der| &der[..])).map(CertificateDer::from).collect();
        let (owners, anchors): (Vec<_>, Vec<_>) = self.anchors().unzip();
        let usage = match self.purpose {
            Purpose::Server => KeyUsage::server_auth(),
            Purpose::Client => KeyUsage::client_auth(),
        };

        let objection = Cell::new(None);
        let check = |path: &VerifiedPath<'_>| {
            let index = anchors.iter().position(|anchor| std::ptr::eq(anchor, path.anchor()));
            let anchor = owners[index.ok_or(webpki::Error::UnknownIssuer)?];
            self.check_authorities(path, anchor).map_err(|refusal| {
                objection.set(Some(refusal));
                // webpki then tries the other paths, for example to a renewed root.
                webpki::Error::UnknownIssuer
            })
        };
        let outcome =
            end_entity.verify_for_usage(&algorithms, &anchors, &intermediates, self.now, usage, None, Some(&check));
        outcome.map(drop).map_err(|error| objection.take().unwrap_or_else(|| self.explain(&error)))
    }

    /// Where a path may end. A self-signed leaf is among them only if it is the peer's very certificate.
    fn anchors(&self) -> impl Iterator<Item = (&Certificate, TrustAnchor<'_>)> {
        let is_anchor = |trusted: &&Trusted| match trusted.standing {
            Standing::Anchor => true,
            Standing::Intermediate => false,
            Standing::Leaf => trusted.certificate().der == self.peer.der && self.peer.is_self_issued(),
        };
        let certificates = self.store.trusted.iter().filter(is_anchor).map(Trusted::certificate);
        certificates.filter_map(|certificate| Some((certificate, anchor_from_trusted_cert(&certificate.der).ok()?)))
    }

    /// The checks that webpki leaves out, for a path whose signatures are valid.
    fn check_authorities(&self, path: &VerifiedPath<'_>, anchor: &Certificate) -> Result<(), Refusal> {
        let mut depth = 0;
        for intermediate in path.intermediate_certificates() {
            let authority = Certificate::parse(&intermediate.der()).map_err(Refusal::unreadable)?;
            if !authority.may_issue() {
                return Err(Refusal::no_authority(&authority));
            }
            self.store.check_trust_settings(&authority, self.purpose)?;
            depth += 1;
        }
        check_dates(anchor, self.now)?;
        check_purpose(anchor, self.purpose)?;
        self.store.check_trust_settings(anchor, self.purpose)?;
        if anchor.authorities_below_max().is_some_and(|most| depth > most) {
            return Err(self.explain(&webpki::Error::PathLenConstraintViolated));
        }
        Ok(())
    }

    /// The peer's certificate and its issuers by their names, as far as they are known. Only for messages.
    fn likely_chain(&self) -> Vec<Certificate> {
        let presented: Vec<_> = self.presented.iter().filter_map(|der| Certificate::parse(der).ok()).collect();
        let mut chain = vec![self.peer.clone()];
        while let Some(last) = chain.last().filter(|last| !last.is_self_issued() && chain.len() < PRESENTED_MAX) {
            let mut known = self.store.certificates().chain(&presented);
            let Some(issuer) = known.find(|other| last.names_issuer(other)) else { break };
            chain.push(issuer.clone());
        }
        chain
    }

    /// webpki names the kind of a fault but not the certificate, so this looks for the one that has a fault.
    fn fault_in(&self, chain: &[Certificate]) -> Result<(), Refusal> {
        for issuer in chain.iter().skip(1) {
            if !issuer.may_issue() {
                return Err(Refusal::no_authority(issuer));
            }
            check_dates(issuer, self.now)?;
            check_purpose(issuer, self.purpose)?;
        }
        let mut signed = chain.iter().filter(|one| one.der == self.peer.der || !one.is_self_issued());
        signed.try_for_each(check_signature_kind)
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "the other errors of webpki speak for themselves")]
    fn explain(&self, error: &webpki::Error) -> Refusal {
        let (peer, chain) = (&self.peer, self.likely_chain());
        if let Err(refusal) = self.fault_in(&chain) {
            return refusal;
        }
        let (kind, cause) = match error {
            webpki::Error::UnknownIssuer if peer.is_self_issued() => {
                let cause = "is self-signed and not trusted; add it to the trusted certificates".to_owned();
                (CertificateError::UnknownIssuer, cause)
            }
            webpki::Error::UnknownIssuer => {
                let top = chain.last().unwrap_or(peer).issuer_name();
                let remedy = "add it to the trusted certificates, or let the peer send its whole chain";
                (CertificateError::UnknownIssuer, format!("comes from the unknown authority {top}; {remedy}"))
            }
            webpki::Error::InvalidSignatureForPublicKey
            | webpki::Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
                let cause = format!(
                    "has a signature that its authority does not confirm; check that both sides have the same authority \
                     of that name, and that it uses {SUPPORTED}"
                );
                (CertificateError::BadSignature, cause)
            }
            webpki::Error::PathLenConstraintViolated => {
                let cause = "has more authorities above it than a pathlen allows; issue it higher up".to_owned();
                (CertificateError::UnknownIssuer, cause)
            }
            webpki::Error::NameConstraintViolation => {
                let cause =
                    "has a name that its authority's nameConstraints forbid; issue it for other names".to_owned();
                (CertificateError::NotValidForName, cause)
            }
            webpki::Error::UnsupportedCriticalExtension => {
                let cause = "or its authority has an unsupported critical extension; issue it without".to_owned();
                (CertificateError::UnhandledCriticalExtension, cause)
            }
            other => (CertificateError::BadEncoding, format!("or its chain is not valid ({other}); issue it again")),
        };
        Refusal::new(kind, format!("the certificate {peer} {cause}"))
    }
}

/// Checks the signature of a stand-in against the bytes that its issuer has really signed.
///
/// A peer gains nothing by presenting the stand-in's body as an issuer: it has no `basicConstraints`, so it is none.
#[derive(Debug)]
struct OverRealBody<'a> {
    algorithm: &'static dyn SignatureVerificationAlgorithm,
    stand_in: Option<&'a StandIn>,
}

impl SignatureVerificationAlgorithm for OverRealBody<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let replaced = self.stand_in.filter(|stand_in| stand_in.body == message);
        self.algorithm.verify_signature(key, replaced.map_or(message, |stand_in| &stand_in.real_body), signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}
