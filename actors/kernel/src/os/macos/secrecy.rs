//! Keeps secrets out of what the operating system shows of this process: its command line and its core dumps.
#![allow(unsafe_code, reason = "no safe crate has these calls")]

use nix::sys::resource::{Resource, setrlimit};
use std::io;
use std::os::unix::ffi::OsStringExt;

/// Lets `edit` change the command line that `ps` shows, whose words each end with a zero byte. No other thread may read the
/// arguments meanwhile.
pub fn edit_command_line(edit: impl FnOnce(&mut [u8])) -> io::Result<()> {
    let words: Vec<Vec<u8>> = std::env::args_os().map(OsStringExt::into_vec).collect();
    let mut line: Vec<u8> = words.iter().flat_map(|word| word.iter().copied().chain([0])).collect();
    edit(&mut line);
    let mut start = 0;
    for (index, word) in words.iter().enumerate() {
        // SAFETY: `words` are copies of the strings in this array, which are writable. Each keeps its length and its zero byte.
        unsafe { (*libc::_NSGetArgv()).add(index).read().copy_from(line[start..].as_ptr().cast(), word.len()) };
        start += word.len() + 1;
    }
    Ok(())
}

/// Switches core dumps off, because macOS cannot leave heap and stacks out of them.
pub fn exclude_memory_from_core_dumps() -> io::Result<()> {
    Ok(setrlimit(Resource::RLIMIT_CORE, 0, 0)?)
}
