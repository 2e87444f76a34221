//! Well-known text.

use crate::error::Error;

/// The most points of a polygon, in all its rings.
pub const POINTS_MAX: usize = 65_536;

/// The most rings of a polygon: its border and its holes.
pub const RINGS_MAX: usize = 1024;

/// Products of larger coordinates would overflow.
const COORDINATE_MAX: f64 = 1e150;

/// The most bytes of the text that an error repeats.
const QUOTE_MAX: usize = 100;

/// The coordinates as the text has them.
pub(crate) enum Parsed {
    Point([f64; 2]),
    Polygon(Vec<Vec<[f64; 2]>>),
}

pub(crate) fn parse(text: &[u8]) -> Result<Parsed, Error> {
    let mut reader = Reader { text, rest: text, points: 0 };
    let parsed = match reader.take() {
        _ if text.first() != Some(&b'P') => return Err(Error::UnknownType),
        b"POINT" => Parsed::Point(reader.point()?),
        b"POLYGON" if reader.peek() == b"EMPTY" => return Err(Error::FewPoints),
        b"POLYGON" => Parsed::Polygon(reader.rings()?),
        _ => return Err(Error::UnknownType),
    };
    if reader.peek().is_empty() { Ok(parsed) } else { Err(reader.error("Too many tokens")) }
}

struct Reader<'a> {
    text: &'a [u8],
    rest: &'a [u8],
    points: usize,
}

impl<'a> Reader<'a> {
    /// The next token, which is empty at the end.
    fn peek(&self) -> &'a [u8] {
        let rest = self.rest.trim_ascii_start();
        match rest.iter().position(|byte| byte.is_ascii_whitespace() || b"(),".contains(byte)) {
            Some(length) => &rest[..length.max(1)],
            None => rest,
        }
    }

    fn take(&mut self) -> &'a [u8] {
        let token = self.peek();
        self.rest = &self.rest.trim_ascii_start()[token.len()..];
        token
    }

    fn skip(&mut self, token: &str) -> bool {
        self.peek() == token.as_bytes() && !self.take().is_empty()
    }

    fn expect(&mut self, token: &str) -> Result<(), Error> {
        if self.skip(token) { Ok(()) } else { Err(self.error(&format!("Expected '{token}'"))) }
    }

    fn error(&self, problem: &str) -> Error {
        let quote = |bytes: &[u8]| String::from_utf8_lossy(&bytes[..bytes.len().min(QUOTE_MAX)]).into_owned();
        let place = if self.peek().is_empty() { String::new() } else { format!(" at '{}'", quote(self.peek())) };
        Error::Syntax(format!("{problem}{place} in '{}'", quote(self.text)))
    }

    fn coordinate(&mut self) -> Result<f64, Error> {
        let number = std::str::from_utf8(self.peek()).ok().and_then(|token| token.parse::<f64>().ok());
        let number = number.ok_or_else(|| self.error("Expected a number"))?;
        self.take();
        if number.abs() <= COORDINATE_MAX { Ok(number) } else { Err(Error::Coordinate) }
    }

    fn pair(&mut self) -> Result<[f64; 2], Error> {
        self.points += 1;
        if self.points > POINTS_MAX {
            return Err(Error::TooLarge(POINTS_MAX, "points"));
        }
        Ok([self.coordinate()?, self.coordinate()?])
    }

    fn point(&mut self) -> Result<[f64; 2], Error> {
        self.expect("(")?;
        let pair = self.pair()?;
        self.expect(")")?;
        Ok(pair)
    }

    /// Reads items between parentheses. As in Redis, the comma after an item is optional.
    fn list<T>(&mut self, max: usize, item: fn(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        self.expect("(")?;
        let mut items = Vec::new();
        while items.len() <= max && !matches!(self.peek(), b")" | b"") {
            items.push(item(self)?);
            self.skip(",");
        }
        if items.len() > max {
            return Err(Error::TooLarge(max, "rings"));
        }
        self.expect(")")?;
        Ok(items)
    }

    fn rings(&mut self) -> Result<Vec<Vec<[f64; 2]>>, Error> {
        // `pair` limits the points of all rings together.
        self.list(RINGS_MAX, |reader| reader.list(usize::MAX, Self::pair))
    }
}
