//! The reply writer: appends RESP2 or RESP3 straight to the connection's output buffer.
//!
//! A handler writes types (`map`, `null`, `double`), and the writer picks their form for the client's protocol. Line
//! ends are removed from error and status lines, so that one reply can never become two (CVE-2025-67733).
//! `budget.rs` bounds the buffer.

use std::collections::VecDeque;

mod attachments;
mod budget;

pub use budget::GrowthWatch;

/// The most bytes of a header or a number, with its line end.
const SHORT_BYTES: usize = 32;

/// The version a client chose with `HELLO`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The protocol of a new connection.
    Resp2,
    /// With maps, sets, doubles, booleans, nulls and pushes.
    Resp3,
}

/// A reply buffer that knows which protocol it speaks.
#[derive(Debug)]
pub struct Reply {
    out: Vec<u8>,
    protocol: Protocol,
    /// The length beyond which the output will be discarded.
    end: usize,
    /// Where the first write was left out.
    stopped_at: Option<usize>,
    attachments: VecDeque<attachments::Attachment>,
    /// Dropped after the buffer and its chunks, so that their memory is watched until it is free.
    growth: Option<std::sync::Arc<dyn GrowthWatch>>,
    /// The watch is that of the buffer of which this one is a part.
    borrows_watch: bool,
    attached_bytes: usize,
    /// The memory of the attachments that nobody else holds.
    owned_bytes: usize,
    takes_attachments: bool,
}

impl Default for Reply {
    fn default() -> Self {
        Self::new(Protocol::Resp2)
    }
}

impl Reply {
    /// An empty buffer.
    #[must_use]
    pub fn new(protocol: Protocol) -> Self {
        Self {
            out: Vec::new(),
            protocol,
            end: usize::MAX,
            stopped_at: None,
            attachments: VecDeque::new(),
            growth: None,
            borrows_watch: false,
            attached_bytes: 0,
            owned_bytes: 0,
            takes_attachments: false,
        }
    }

    /// The protocol in use.
    #[must_use]
    pub fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Speaks `protocol` from the next reply on.
    pub fn set_protocol(&mut self, protocol: Protocol) {
        self.protocol = protocol;
    }

    /// The bytes written so far.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.out
    }

    /// The buffer itself, for the connection that sends it.
    pub fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.out
    }

    /// The number of bytes written.
    #[must_use]
    pub fn len(&self) -> usize {
        self.out.len()
    }

    /// Memory that the buffer holds, in bytes.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.out.capacity() + self.attached_bytes
    }

    /// Whether nothing has been written.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    /// Takes back everything behind `length`: a reply that turned out different, or that `CLIENT REPLY` suppresses.
    pub fn truncate(&mut self, length: usize) {
        self.out.truncate(length);
        self.stopped_at.take_if(|at| *at >= length);
        if self.attached_bytes > 0 {
            self.drop_attachments_after(length);
        }
    }

    fn is_resp3(&self) -> bool {
        self.protocol == Protocol::Resp3
    }

    /// Bytes that are in the form of the protocol already.
    #[inline]
    pub fn encoded(&mut self, bytes: &[u8]) {
        if self.has_room(bytes.len()) {
            self.out.extend_from_slice(bytes);
        }
    }

    /// All replies of another buffer. If that has stopped, so does this one.
    pub fn append(&mut self, other: &Self) {
        if other.is_stopped() { self.stop() } else { self.encoded(other.bytes()) }
    }

    #[inline]
    fn header(&mut self, kind: u8, number: usize) {
        if self.has_room(SHORT_BYTES) {
            write_header(&mut self.out, kind, number);
        }
    }

    /// `+OK`.
    pub fn ok(&mut self) {
        self.encoded(b"+OK\r\n");
    }

    /// A status line.
    pub fn simple(&mut self, text: &str) {
        self.simple_bytes(text.as_bytes());
    }

    /// A status line whose bytes may be no UTF-8.
    pub fn simple_bytes(&mut self, text: &[u8]) {
        if self.has_room(text.len() + 3) {
            self.line(b'+', text);
        }
    }

    /// An error line. `text` begins with its code, as in `ERR syntax error`.
    pub fn error(&mut self, text: impl std::fmt::Display) {
        self.error_line(text.to_string().as_bytes());
    }

    /// An error line whose bytes may be no UTF-8. Line ends that a client's word has brought to its end are cut off.
    pub fn error_bytes(&mut self, text: &[u8]) {
        let end = text.iter().rposition(|byte| !matches!(byte, b'\r' | b'\n')).map_or(0, |last| last + 1);
        self.error_line(&text[..end]);
    }

    fn error_line(&mut self, mut text: &[u8]) {
        // An error's code is never left out, because the statistics look at it.
        if !self.has_room(text.len() + 3) {
            text = &text[..text.iter().take(SHORT_BYTES).take_while(|byte| **byte != b' ').count()];
            self.out.reserve_exact(text.len() + 3);
        }
        self.line(b'-', text);
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.out.push(kind);
        self.out.extend(text.iter().map(|byte| if matches!(byte, b'\r' | b'\n' | 0) { b' ' } else { *byte }));
        self.out.extend_from_slice(b"\r\n");
    }

    /// An integer.
    pub fn integer(&mut self, value: i64) {
        match value {
            0 => self.encoded(b":0\r\n"),
            1 => self.encoded(b":1\r\n"),
            _ if !self.has_room(SHORT_BYTES) => {}
            _ => {
                self.out.push(b':');
                self.out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
                self.out.extend_from_slice(b"\r\n");
            }
        }
    }

    /// A length or count as an integer.
    pub fn count(&mut self, value: usize) {
        self.integer(i64::try_from(value).unwrap_or(i64::MAX));
    }

    /// A bulk string.
    pub fn bulk(&mut self, bytes: &[u8]) {
        self.bulk_inline(bytes);
    }

    /// [`Reply::bulk`] without a call, for GET.
    #[inline(always)]
    pub fn bulk_inline(&mut self, bytes: &[u8]) {
        if !self.has_room(bytes.len().wrapping_add(SHORT_BYTES)) {
            return;
        }
        write_header(&mut self.out, b'$', bytes.len());
        self.out.extend_from_slice(bytes);
        self.out.extend_from_slice(b"\r\n");
    }

    /// An integer as a bulk string, as a stored integer is read.
    pub fn bulk_integer(&mut self, value: i64) {
        self.bulk(itoa::Buffer::new().format(value).as_bytes());
    }

    /// A bulk string that is text for people: verbatim in RESP3.
    pub fn verbatim(&mut self, format: &str, text: &[u8]) {
        if !self.has_room(text.len() + SHORT_BYTES) {
            return;
        }
        if self.is_resp3() {
            write_header(&mut self.out, b'=', text.len() + 4);
            self.out.extend_from_slice(format.as_bytes());
            self.out.push(b':');
            self.out.extend_from_slice(text);
            self.out.extend_from_slice(b"\r\n");
        } else {
            self.bulk(text);
        }
    }

    /// The null bulk string (`_` in RESP3).
    pub fn null(&mut self) {
        self.encoded(if self.is_resp3() { b"_\r\n" } else { b"$-1\r\n" });
    }

    /// The null array (`_` in RESP3).
    pub fn null_array(&mut self) {
        self.encoded(if self.is_resp3() { b"_\r\n" } else { b"*-1\r\n" });
    }

    /// A boolean; 1 or 0 in RESP2.
    pub fn boolean(&mut self, value: bool) {
        match (self.is_resp3(), value) {
            (true, true) => self.encoded(b"#t\r\n"),
            (true, false) => self.encoded(b"#f\r\n"),
            (false, _) => self.integer(i64::from(value)),
        }
    }

    /// A floating-point number; its text as a bulk string in RESP2.
    pub fn double(&mut self, value: f64) {
        match crate::number::whole_f64(value) {
            Some(whole) => self.double_text(itoa::Buffer::new().format(whole)),
            None => self.double_text(&crate::number::format_f64(value)),
        }
    }

    fn double_text(&mut self, text: &str) {
        if self.is_resp3() {
            if self.has_room(text.len() + 3) {
                self.out.push(b',');
                self.out.extend_from_slice(text.as_bytes());
                self.out.extend_from_slice(b"\r\n");
            }
        } else {
            self.bulk(text.as_bytes());
        }
    }

    /// The header of an array of `length` replies.
    pub fn array(&mut self, length: usize) {
        self.header(b'*', length);
    }

    /// The header of a map of `length` pairs; a flat array in RESP2.
    pub fn map(&mut self, length: usize) {
        if self.is_resp3() {
            self.header(b'%', length);
        } else {
            self.header(b'*', length * 2);
        }
    }

    /// The header of a set of `length` replies; an array in RESP2.
    pub fn set(&mut self, length: usize) {
        let kind = if self.is_resp3() { b'~' } else { b'*' };
        self.header(kind, length);
    }

    /// The header of an out-of-band push; an array in RESP2.
    pub fn push(&mut self, length: usize) {
        let kind = if self.is_resp3() { b'>' } else { b'*' };
        self.header(kind, length);
    }

    /// An array whose length is known only afterwards: call [`Reply::close_array`] with the returned mark.
    #[must_use]
    pub fn open_array(&mut self) -> usize {
        self.out.len()
    }

    /// Puts the header of an array of `length` before everything written since `mark`.
    pub fn close_array(&mut self, mark: usize, length: usize) {
        let mut header = Vec::with_capacity(16);
        write_header(&mut header, b'*', length);
        self.insert_header(mark, header);
    }

    fn insert_header(&mut self, mark: usize, header: Vec<u8>) {
        if self.has_room(header.len()) {
            self.out.splice(mark..mark, header);
        }
    }

    /// [`Reply::close_array`], of a set.
    pub fn close_set(&mut self, mark: usize, length: usize) {
        let mut header = Vec::with_capacity(16);
        write_header(&mut header, if self.is_resp3() { b'~' } else { b'*' }, length);
        self.insert_header(mark, header);
    }

    /// [`Reply::close_array`], of a map of `length` pairs; a flat array in RESP2.
    pub fn close_map(&mut self, mark: usize, length: usize) {
        let mut header = Vec::with_capacity(16);
        let (kind, number) = if self.is_resp3() { (b'%', length) } else { (b'*', length * 2) };
        write_header(&mut header, kind, number);
        self.insert_header(mark, header);
    }
}

/// Appends a command as a client, the log or a replica's primary sends it: an array of bulk strings.
pub fn encode_command<'a>(out: &mut Vec<u8>, words: impl ExactSizeIterator<Item = &'a [u8]>) {
    write_header(out, b'*', words.len());
    for word in words {
        write_header(out, b'$', word.len());
        out.extend_from_slice(word);
        out.extend_from_slice(b"\r\n");
    }
}

/// Appends `<kind><number>\r\n`.
#[inline(always)]
pub(crate) fn write_header(out: &mut Vec<u8>, kind: u8, number: usize) {
    let digit = |number: usize| b'0' + (number % 10) as u8;
    match number {
        0..10 => out.extend_from_slice(&[kind, digit(number), b'\r', b'\n']),
        10..100 => out.extend_from_slice(&[kind, digit(number / 10), digit(number), b'\r', b'\n']),
        _ => write_long_header(out, kind, number),
    }
}

/// Out of line, so that short headers need no stack frame.
#[inline(never)]
fn write_long_header(out: &mut Vec<u8>, kind: u8, number: usize) {
    out.push(kind);
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
    out.extend_from_slice(b"\r\n");
}
