//! Points on the Earth, kept as codes whose order keeps neighbours together.

use crate::arguments::{float, keyword};
use crate::error::{Result, refuse};
use std::ops::RangeInclusive;

/// The radius with which Redis's GEO commands reckon.
const EARTH_RADIUS_METRES: f64 = 6_372_797.560_856;
const LATITUDE_MAX: f64 = 85.051_128_78;
/// A circle is covered by at most so many cells in each direction.
const CELLS_ACROSS: u32 = 4;

/// A longitude and a latitude, each as a share of its range in 32 bits. That is finer than a centimetre.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    x: u32,
    y: u32,
}

impl Point {
    pub fn new(longitude: f64, latitude: f64) -> Option<Self> {
        let is_valid = longitude.abs() <= 180.0 && latitude.abs() <= LATITUDE_MAX;
        is_valid.then(|| Self { x: share(longitude, 180.0), y: share(latitude, 90.0) })
    }

    /// Reads `longitude,latitude`. A blank may follow or replace the comma.
    pub fn parse(text: &[u8]) -> Option<Self> {
        let (longitude, latitude) = text.split_at(text.iter().position(|byte| matches!(byte, b',' | b' '))?);
        Self::new(float(longitude)?, float(latitude[1..].trim_ascii())?)
    }

    /// The bits of both coordinates in turn.
    pub fn code(self) -> u64 {
        spread(self.x) << 1 | spread(self.y)
    }

    fn of_code(code: u64) -> Self {
        Self { x: gather(code >> 1), y: gather(code) }
    }

    fn degrees(self) -> (f64, f64) {
        let degrees = |share: u32, limit: f64| (f64::from(share) / f64::from(u32::MAX) * 2.0 - 1.0) * limit;
        (degrees(self.x, 180.0), degrees(self.y, 90.0))
    }

    fn metres_to(self, other: Self) -> f64 {
        let ((x1, y1), (x2, y2)) = (self.degrees(), other.degrees());
        let haversine = |degrees: f64| libm::sin(degrees.to_radians() / 2.0).powi(2);
        let across = libm::cos(y1.to_radians()) * libm::cos(y2.to_radians()) * haversine(x2 - x1);
        2.0 * EARTH_RADIUS_METRES * libm::asin((haversine(y2 - y1) + across).sqrt().min(1.0))
    }
}

/// It saturates at both ends.
fn share(degrees: f64, limit: f64) -> u32 {
    ((degrees / limit + 1.0) / 2.0 * f64::from(u32::MAX)).round() as u32
}

const MASKS: [u64; 6] = [
    0x5555_5555_5555_5555,
    0x3333_3333_3333_3333,
    0x0f0f_0f0f_0f0f_0f0f,
    0x00ff_00ff_00ff_00ff,
    0x0000_ffff_0000_ffff,
    0x0000_0000_ffff_ffff,
];

fn spread(bits: u32) -> u64 {
    (0..5).rev().fold(u64::from(bits), |bits, level| (bits | bits << (1 << level)) & MASKS[level])
}

fn gather(bits: u64) -> u32 {
    (0..5).fold(bits & MASKS[0], |bits, level| (bits | bits >> (1 << level)) & MASKS[level + 1]) as u32
}

#[derive(Clone, Debug)]
pub(crate) struct Circle {
    centre: Point,
    metres: f64,
    /// As FT.EXPLAIN shows it.
    pub shown: String,
}

fn metres_of(unit: &str) -> Option<f64> {
    let units = [("m", 1.0), ("km", 1000.0), ("mi", 1609.34), ("ft", 0.3048)];
    units.into_iter().find(|(name, _)| unit.eq_ignore_ascii_case(name)).map(|(_, metres)| metres)
}

impl Circle {
    pub fn is_unit(word: &[u8]) -> bool {
        metres_of(&keyword(word)).is_some()
    }

    pub fn new(longitude: f64, latitude: f64, radius: f64, unit: &[u8]) -> Result<Self> {
        let unit = keyword(unit).to_ascii_lowercase();
        let Some(unit_metres) = metres_of(&unit) else { refuse!("Invalid GeoFilter unit") };
        let Some(centre) = Point::new(longitude, latitude) else { refuse!("Invalid GeoFilter lat/lon") };
        if radius <= 0.0 {
            refuse!("Invalid GeoFilter radius");
        }
        Ok(Self {
            centre,
            metres: radius * unit_metres,
            shown: format!("{longitude:.6},{latitude:.6} --> {radius:.6} {unit}"),
        })
    }

    pub fn contains(&self, code: u64) -> bool {
        self.centre.metres_to(Point::of_code(code)) <= self.metres
    }

    /// Ranges of codes that together hold the circle.
    pub fn cover(&self) -> Vec<RangeInclusive<u64>> {
        let (longitude, latitude) = self.centre.degrees();
        let angle = (self.metres + 1.0) / EARTH_RADIUS_METRES;
        let rows = share(latitude - angle.to_degrees(), 90.0)..=share(latitude + angle.to_degrees(), 90.0);
        let holds_pole = latitude.abs() + angle.to_degrees() >= 90.0;
        let reach = libm::asin((libm::sin(angle) / libm::cos(latitude.to_radians())).min(1.0)).to_degrees();
        let reach = if holds_pole { 360.0 } else { reach };
        let mut ranges = Vec::new();
        // A circle may reach across the date line.
        for centre in [longitude, longitude - 360.0, longitude + 360.0] {
            if centre - reach <= 180.0 && centre + reach >= -180.0 && (centre == longitude || !holds_pole) {
                add_cells(&mut ranges, &(share(centre - reach, 180.0)..=share(centre + reach, 180.0)), &rows);
            }
        }
        ranges
    }
}

fn add_cells(ranges: &mut Vec<RangeInclusive<u64>>, columns: &RangeInclusive<u32>, rows: &RangeInclusive<u32>) {
    let is_few =
        |range: &RangeInclusive<u32>, shift: u32| (range.end() >> shift) - (range.start() >> shift) < CELLS_ACROSS;
    let shift = (0..31).find(|shift| is_few(columns, *shift) && is_few(rows, *shift)).unwrap_or(31);
    for x in columns.start() >> shift..=columns.end() >> shift {
        for y in rows.start() >> shift..=rows.end() >> shift {
            let first = Point { x: x << shift, y: y << shift }.code();
            ranges.push(first..=first | ((1 << (2 * shift)) - 1));
        }
    }
}
