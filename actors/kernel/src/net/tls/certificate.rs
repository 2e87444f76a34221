//! Reads names, serial number and expiry from an X.509 certificate (RFC 5280, section 4.1). Verifying is left to rustls.

use super::CertificateFacts;
use pkcs8::der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use pkcs8::der::{Decode, Encode, Reader, SliceReader, Tagged};

/// Object identifier 2.5.4.3.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];
/// Object identifier 2.5.29.17.
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];
const VERSION_TAG: u32 = 0;
const EXTENSIONS_TAG: u32 = 3;
const URI_TAG: u32 = 6;

pub(super) fn facts(certificate: &[u8]) -> Option<CertificateFacts> {
    let fields = fields(certificate)?;
    let [serial, _algorithm, _issuer, validity, subject, _key, optional @ ..] = fields.as_slice() else { return None };
    let end = parts(*validity).nth(1)?;
    let short_form = end.decode_as::<UtcTime>().map(|time| time.to_unix_duration());
    let end = short_form.or_else(|_| end.decode_as::<GeneralizedTime>().map(|time| time.to_unix_duration())).ok()?;
    let extensions =
        optional.iter().copied().filter(|field| has_tag(field, EXTENSIONS_TAG)).flat_map(parts).flat_map(parts);
    let names = value_of(extensions, ALTERNATIVE_NAMES).into_iter().flat_map(parts).flat_map(parts);
    let serial = serial.value().strip_prefix(&[0]).filter(|rest| !rest.is_empty()).unwrap_or(serial.value());
    Some(CertificateFacts {
        serial: serial.iter().map(|byte| format!("{byte:02X}")).collect(),
        expires_at: end.as_secs(),
        common_name: value_of(parts(*subject).flat_map(parts), COMMON_NAME).map(|name| name.value().to_vec()),
        uris: names.filter(|name| has_tag(name, URI_TAG)).map(|name| name.value().to_vec()).collect(),
    })
}

/// The encoded `subjectPublicKeyInfo`.
pub(super) fn public_key(certificate: &[u8]) -> Option<Vec<u8>> {
    fields(certificate)?.get(5)?.to_der().ok()
}

/// The signed fields, from the serial number on.
fn fields(certificate: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    let signed = parts(AnyRef::from_der(certificate).ok()?).next()?;
    Some(parts(signed).skip_while(|field| has_tag(field, VERSION_TAG)).collect())
}

/// The values inside a constructed value.
fn parts(whole: AnyRef<'_>) -> impl Iterator<Item = AnyRef<'_>> {
    let mut reader = SliceReader::new(whole.value()).ok();
    std::iter::from_fn(move || reader.as_mut()?.decode().ok())
}

/// The last part of the first entry that begins with this object identifier.
fn value_of<'a>(mut entries: impl Iterator<Item = AnyRef<'a>>, identifier: &[u8]) -> Option<AnyRef<'a>> {
    parts(entries.find(|entry| parts(*entry).next().is_some_and(|first| first.value() == identifier))?).last()
}

fn has_tag(value: &AnyRef<'_>, number: u32) -> bool {
    value.tag().is_context_specific() && value.tag().number().value() == number
}
