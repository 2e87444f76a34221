//! Chooses versions and ciphers by the names that OpenSSL gives them, so that existing configurations keep their meaning.
//!
//! Only ciphers with forward secrecy and authenticated encryption exist here. Other names select nothing.

use super::{TlsError, TlsSettings};
use rustls::SupportedCipherSuite;
use rustls::crypto::ring::cipher_suite as suite;

/// A cipher, and the names that select it.
type NamedCipher = (SupportedCipherSuite, &'static str);

/// The names that select every cipher of TLS 1.2.
const EVERY_CIPHER: &str = "ALL DEFAULT HIGH TLSv1.2 ECDHE EECDH ECDH kECDHE kEECDH";

static TLS_1_2: [NamedCipher; 6] = [
    (suite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, "ECDHE-ECDSA-AES256-GCM-SHA384 ECDSA aECDSA AES AESGCM AES256"),
    (suite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, "ECDHE-RSA-AES256-GCM-SHA384 aRSA AES AESGCM AES256"),
    (suite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-ECDSA-CHACHA20-POLY1305 ECDSA aECDSA CHACHA20"),
    (suite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-RSA-CHACHA20-POLY1305 aRSA CHACHA20"),
    (suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "ECDHE-ECDSA-AES128-GCM-SHA256 ECDSA aECDSA AES AESGCM AES128"),
    (suite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, "ECDHE-RSA-AES128-GCM-SHA256 aRSA AES AESGCM AES128"),
];

static TLS_1_3: [NamedCipher; 3] = [
    (suite::TLS13_AES_256_GCM_SHA384, "TLS_AES_256_GCM_SHA384"),
    (suite::TLS13_CHACHA20_POLY1305_SHA256, "TLS_CHACHA20_POLY1305_SHA256"),
    (suite::TLS13_AES_128_GCM_SHA256, "TLS_AES_128_GCM_SHA256"),
];

/// The ciphers of all enabled versions, in the order of preference. A version without ciphers is not offered.
pub(super) fn choose(settings: &TlsSettings) -> Result<Vec<SupportedCipherSuite>, TlsError> {
    let protocols = settings.protocols.to_ascii_lowercase();
    let named: Vec<&str> = protocols.split_whitespace().collect();
    let mut chosen = Vec::new();
    for (version, known, list) in
        [("tlsv1.3", &TLS_1_3[..], &settings.cipher_suites), ("tlsv1.2", &TLS_1_2, &settings.ciphers)]
    {
        if named.is_empty() || named.contains(&version) {
            chosen.extend(select(known, list)?.into_iter().map(|(cipher, _)| cipher));
        }
    }
    if chosen.is_empty() || !named.iter().all(|name| ["tlsv1", "tlsv1.1", "tlsv1.2", "tlsv1.3"].contains(name)) {
        return Err(TlsError(format!(
            "the protocols '{}' are not supported; use TLSv1.2, TLSv1.3 or both",
            settings.protocols
        )));
    }
    Ok(chosen)
}

/// In a list, `a` adds, `-a` removes, `!a` removes for good, `+a` moves to the end, and `a+b` means both.
fn select(known: &[NamedCipher], list: &str) -> Result<Vec<NamedCipher>, TlsError> {
    let (mut available, mut chosen) = (known.to_vec(), Vec::new());
    for item in if list.is_empty() { "ALL" } else { list }.split([':', ',', ' ', '@']) {
        let is_meant = |(_, names): &NamedCipher| {
            let mut wanted = item.trim_start_matches(['!', '-', '+']).split('+');
            wanted.all(|wanted| names.split(' ').chain(EVERY_CIPHER.split(' ')).any(|name| name == wanted))
        };
        match item.chars().next() {
            Some('!') => {
                [&mut available, &mut chosen].into_iter().for_each(|list| list.retain(|cipher| !is_meant(cipher)))
            }
            Some('-') => available.extend(chosen.extract_if(.., |cipher| is_meant(cipher))),
            Some('+') => chosen.sort_by_key(is_meant),
            _ if item == "STRENGTH" => chosen.sort_by_key(|(_, names)| names.contains("AES128")),
            _ => chosen.extend(available.extract_if(.., |cipher| is_meant(cipher))),
        }
    }
    if chosen.is_empty() {
        let names: Vec<&str> = known.iter().filter_map(|(_, names)| names.split(' ').next()).collect();
        return Err(TlsError(format!("'{list}' selects no supported cipher; choose from {}", names.join(":"))));
    }
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cipher_lists_add_remove_and_reorder() {
        for (list, expected) in [
            ("HIGH:!aNULL:!MD5", &[0, 1, 2, 3, 4, 5][..]),
            ("EECDH+AES128:CHACHA20:!ECDSA:ALL", &[5, 3, 1]),
            ("aRSA:-AES:AES128+aRSA", &[3, 5]),
            ("aRSA:+AES256", &[3, 5, 1]),
            ("AES128:AES256@STRENGTH", &[0, 1, 4, 5]),
        ] {
            let expected: Vec<_> = expected.iter().map(|&index| TLS_1_2[index]).collect();
            assert_eq!(select(&TLS_1_2, list), Ok(expected), "{list}");
        }
        assert!(select(&TLS_1_2, "AES128-SHA256").is_err());
    }
}
