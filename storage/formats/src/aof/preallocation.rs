//! Room: space preallocated at the end of the append-only file. Syncing a growing file also writes its length, which
//! doubles the time on a journaling file system. So filler is written in advance, and groups overwrite it.
//!
//! ```text
//!              64              128             192             256
//!   ...\r\n######\n###############\n###############\n#ROOM##########\n
//!          the log's next group begins here, and these bytes are no part of the log
//! ```
//!
//! A killed node leaves its room in the file. It is made of lines that Redis and Valkey skip, wherever they begin to
//! read it, and its last byte ends a line: they load such a file, and may append to it. (Tried with Redis 7.0 and 8.2
//! and Valkey 9.1, for each remainder of 64.) The last line is marked, to distinguish complete room followed by a
//! record from a write that never reached the disk.

/// Length of its lines. They end where the file's offset is a multiple of it.
const LINE: u64 = 64;
/// The room's last line, before padding.
const LAST_LINE: &[u8] = b"#ROOM";
/// The bounds on one preallocation, which is an eighth of the file or enough for many groups.
const BYTES_MIN: u64 = 16 * 1024;
const BYTES_MAX: u64 = 512 * 1024;
const GROUPS: u64 = 16;

/// Appends to a group the filler that must follow it in a file that is `length` bytes long and reaches, with its room,
/// to `extent`. New room is laid out if `wanted`, once the old is used up, and if it would serve a few such groups.
/// Returns how many bytes of the group are room then.
pub fn lay_out(group: &mut Vec<u8>, length: u64, extent: u64, wanted: bool) -> usize {
    let counted = group.len();
    let end = length + counted as u64;
    let bytes = (end / 8).max(counted as u64 * GROUPS).clamp(BYTES_MIN, BYTES_MAX);
    let wanted = wanted && counted as u64 * 4 <= bytes;
    if end + 2 * LINE <= extent {
        // The line feed alone would be an empty line: it becomes a part of the next one.
        if end % LINE == LINE - 1 {
            group.push(b'#');
        }
    } else if wanted || end < extent {
        let until = (end + if wanted { bytes } else { 0 }).max(extent).next_multiple_of(LINE) + 2 * LINE;
        group.resize(counted + (until - end) as usize, b'#');
        let mut feed = (end + 1).next_multiple_of(LINE) - 1;
        if feed == end {
            feed += LINE;
        }
        for at in (feed..until).step_by(LINE as usize) {
            group[counted + (at - end) as usize] = b'\n';
        }
        let last = group.len() - LINE as usize;
        group[last..][..LAST_LINE.len()].copy_from_slice(LAST_LINE);
    }
    group.len() - counted
}

/// The kinds of lines in room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoomLine {
    /// One of many.
    Inner,
    /// The last.
    Last,
}

/// Reads a line, its end included.
pub(super) fn parse(line: &[u8]) -> Option<RoomLine> {
    let text = line.strip_suffix(b"\n")?;
    let (rest, kind) = match text.strip_prefix(LAST_LINE) {
        Some(rest) => (rest, RoomLine::Last),
        None => (text, RoomLine::Inner),
    };
    (!text.is_empty() && rest.iter().all(|&byte| byte == b'#')).then_some(kind)
}

/// Whether the front of a line, cut by the end of the file, can be the front of a line of room.
pub(super) fn is_cut_line(cut: &[u8]) -> bool {
    LAST_LINE.starts_with(cut) || cut.strip_prefix(LAST_LINE).unwrap_or(cut).iter().all(|&byte| byte == b'#')
}

/// Whether bytes at `offset` of the file are as they were laid out.
pub(super) fn is_untouched(bytes: &[u8], offset: u64) -> bool {
    let feeds = |at: usize| (offset + at as u64) % LINE == LINE - 1;
    bytes.iter().enumerate().all(|(at, &byte)| byte == b'#' || byte == b'\n' && feeds(at))
}

/// The offset of the room at the end of a file's bytes, for tools and tests.
#[must_use]
pub fn begins(bytes: &[u8]) -> usize {
    let Some(before) = bytes.strip_suffix(b"\n").filter(|_| (bytes.len() as u64).is_multiple_of(LINE)) else {
        return bytes.len();
    };
    let last = before.len() + 1 - LINE as usize;
    if parse(&bytes[last..]) != Some(RoomLine::Last) {
        return bytes.len();
    }
    let is_laid = |at: usize| is_untouched(&bytes[at..=at], at as u64);
    let mut begin = last;
    while begin > 0 && is_laid(begin - 1) {
        begin -= 1;
    }
    // A line feed at its front is the end of the log's last line.
    if bytes[begin] == b'\n' { begin + 1 } else { begin }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file that holds a line of `length` bytes, and its room.
    fn file(length: usize) -> Vec<u8> {
        let mut bytes = vec![b'x'; length - 1];
        bytes.push(b'\n');
        let room = lay_out(&mut bytes, 0, 0, true);
        assert_eq!(room, bytes.len() - length);
        bytes
    }

    /// The lines of the room as Redis reads them, at most 127 bytes each.
    fn lines(mut room: &[u8]) -> Vec<&[u8]> {
        let mut lines = Vec::new();
        while !room.is_empty() {
            let window = &room[..room.len().min(127)];
            let end = memchr::memchr(b'\n', window).map_or(window.len(), |feed| feed + 1);
            lines.push(&room[..end]);
            room = &room[end..];
        }
        lines
    }

    fn check(bytes: &[u8], length: usize) {
        let lines = lines(&bytes[length..]);
        let (last, inner) = lines.split_last().unwrap();
        assert_eq!(parse(last), Some(RoomLine::Last), "{length}");
        assert!(inner.iter().all(|line| parse(line) == Some(RoomLine::Inner)), "{length}");
        assert!(is_untouched(&bytes[length..bytes.len() - LINE as usize], length as u64), "{length}");
        assert_eq!(begins(bytes), length);
    }

    #[test]
    fn wherever_the_log_ends_its_room_is_lines_that_are_skipped() {
        for length in 1..=200 {
            check(&file(length), length);
        }
    }

    #[test]
    fn groups_overwrite_room_until_it_is_used_up() {
        for size in [1, 63, 64, 65, 1000, 5000] {
            let mut bytes = file(100);
            let (mut length, extent) = (100, bytes.len());
            while bytes.len() == extent {
                let mut group = vec![b'y'; size - 1];
                group.push(b'\n');
                let room = lay_out(&mut group, length as u64, bytes.len() as u64, false);
                let end = length + group.len();
                bytes.resize(bytes.len().max(end), 0);
                bytes[length..end].copy_from_slice(&group);
                length = end - room;
                if length < bytes.len() {
                    check(&bytes, length);
                }
            }
            assert!(bytes.len() < extent + 5000 + 4 * LINE as usize, "none was wanted");
        }
        let mut group = vec![b'\n'; 10];
        assert_eq!(lay_out(&mut group, 500, 500, false), 0, "a file without room, and none wanted");
    }

    #[test]
    fn room_grows_with_the_file() {
        let mut group = Vec::new();
        assert!(lay_out(&mut group, 100, 100, true) as u64 <= BYTES_MIN + 3 * LINE);
        group.clear();
        assert!(lay_out(&mut group, 1 << 30, 1 << 30, true) as u64 >= BYTES_MAX);
        let mut huge = vec![0; BYTES_MAX as usize];
        assert_eq!(lay_out(&mut huge, 0, 0, true), 0, "the next groups would need as much again");
    }
}
