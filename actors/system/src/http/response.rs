//! An HTTP response and its bytes.

use std::borrow::Cow;
use std::fmt::Display;

/// Unless a handler replaces these headers, a browser neither stores, runs nor embeds a response.
const DEFAULT_HEADERS: [(&str, &str); 5] = [
    ("Cache-Control", "no-store"),
    ("Content-Security-Policy", "default-src 'none'"),
    ("Cross-Origin-Resource-Policy", "same-origin"),
    ("X-Content-Type-Options", "nosniff"),
    ("X-Frame-Options", "DENY"),
];

pub(super) struct HttpResponse {
    pub status: u16,
    headers: Vec<(&'static str, Cow<'static, str>)>,
    body: Cow<'static, [u8]>,
}

impl HttpResponse {
    pub fn new(status: u16, content_type: &'static str, body: impl Into<Cow<'static, [u8]>>) -> Self {
        let headers = DEFAULT_HEADERS.map(|(name, value)| (name, value.into())).into();
        Self { status, headers, body: body.into() }.with_header("Content-Type", content_type)
    }

    /// One line of plain text.
    pub fn text(status: u16, line: impl Display) -> Self {
        Self::new(status, "text/plain; charset=utf-8", format!("{line}\n").into_bytes())
    }

    /// Adds or replaces a header. The value must be one line.
    pub fn with_header(mut self, name: &'static str, value: impl Into<Cow<'static, str>>) -> Self {
        self.headers.retain(|(other, _)| !other.eq_ignore_ascii_case(name));
        self.headers.push((name, value.into()));
        self
    }

    pub fn encode(&self, has_body: bool, keeps_alive: bool) -> Vec<u8> {
        let mut head = format!("HTTP/1.1 {} {}\r\n", self.status, reason_phrase(self.status));
        self.headers.iter().for_each(|(name, value)| head.extend([name, ": ", value, "\r\n"]));
        if self.status >= 200 {
            head += &format!("Content-Length: {}\r\n", self.body.len());
        }
        head += if keeps_alive { "\r\n" } else { "Connection: close\r\n\r\n" };
        [head.as_bytes(), if has_body { &self.body } else { &[] }].concat()
    }
}

fn reason_phrase(status: u16) -> &'static str {
    match status {
        101 => "Switching Protocols",
        200 => "OK",
        400 => "Bad Request",
        401 => "Unauthorized",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Method Not Allowed",
        413 => "Content Too Large",
        421 => "Misdirected Request",
        429 => "Too Many Requests",
        431 => "Request Header Fields Too Large",
        503 => "Service Unavailable",
        _ => "",
    }
}
