//! The distance between two places.

use crate::error::{Result, invalid};
use crate::value::{Value, parse_number};

const EARTH_RADIUS_METERS: f64 = 6_372_797.560_856;

/// A longitude and a latitude, in degrees.
type Place = (f64, f64);

/// Each place is one text or two numbers. Returns meters with two decimals, or NaN for arguments of other types.
pub(super) fn distance(arguments: &[Value]) -> Result<f64> {
    let places = match arguments {
        [from, to] => (of_text(from)?, of_text(to)?),
        [from, longitude, latitude] if from.to_number().is_none() => (of_text(from)?, of_numbers(longitude, latitude)),
        [longitude, latitude, to] => (of_numbers(longitude, latitude), of_text(to)?),
        [a, b, c, d] => (of_numbers(a, b), of_numbers(c, d)),
        _ => (None, None),
    };
    let (Some(from), Some(to)) = places else { return Ok(f64::NAN) };
    Ok((haversine(from, to) * 100.0).round() / 100.0)
}

fn of_text(value: &Value) -> Result<Option<Place>> {
    let Some(text) = value.as_text() else { return Ok(None) };
    let mut numbers = text.split(|byte| b", ".contains(byte)).filter(|part| !part.is_empty()).map(parse_number);
    match (numbers.next(), numbers.next(), numbers.next()) {
        (Some(Some(longitude)), Some(Some(latitude)), None) => Ok(Some((longitude, latitude))),
        _ => Err(invalid!("Invalid geo string")),
    }
}

fn of_numbers(longitude: &Value, latitude: &Value) -> Option<Place> {
    longitude.to_number().zip(latitude.to_number())
}

fn haversine(from: Place, to: Place) -> f64 {
    let east = libm::sin((to.0 - from.0).to_radians() / 2.0);
    let north = libm::sin((to.1 - from.1).to_radians() / 2.0);
    let square = north * north + libm::cos(from.1.to_radians()) * libm::cos(to.1.to_radians()) * east * east;
    2.0 * EARTH_RADIUS_METERS * libm::asin(square.sqrt().clamp(0.0, 1.0))
}
