//! Keeps secrets out of what the operating system shows of this process: its command line and its core dumps.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

/// The position of `arg_start` among the fields of `/proc/self/stat` that follow the program's name.
const ARGUMENTS_FIELD: usize = 45;

/// Lets `edit` change the command line that `ps` shows, whose words each end with a zero byte.
pub fn edit_command_line(edit: impl FnOnce(&mut [u8])) -> io::Result<()> {
    let shown = fs::read("/proc/self/cmdline")?;
    let mut edited = shown.clone();
    edit(&mut edited);
    if edited == shown {
        return Ok(());
    }
    let stat = fs::read_to_string("/proc/self/stat")?;
    let address = stat.rsplit_once(") ").and_then(|(_, fields)| fields.split(' ').nth(ARGUMENTS_FIELD)?.parse().ok());
    let address = address.ok_or(io::ErrorKind::Unsupported)?;
    let memory = File::options().read(true).write(true).open("/proc/self/mem")?;
    let mut found = vec![0; shown.len()];
    memory.read_exact_at(&mut found, address)?;
    // Under an emulator the address may be another program's idea of it.
    if found == shown { memory.write_all_at(&edited, address) } else { Err(io::ErrorKind::Unsupported.into()) }
}

/// Leaves heap and stacks out of core dumps.
pub fn exclude_memory_from_core_dumps() -> io::Result<()> {
    const ELF_HEADERS_ONLY: &str = "0x10";
    fs::write("/proc/self/coredump_filter", ELF_HEADERS_ONLY)
}
