//! Writes a table anew whose index, filter or end is damaged. Its records lie in blocks at its front, which need none of those.

use crate::disk::folder::sync_folder;
use lsm_tree::CompressionType;
use lsm_tree::coding::Decode;
use lsm_tree::table::block::{BlockType, Header};
use lsm_tree::table::{Scanner, Writer};
use std::fs::{self, File};
use std::io::{Seek, SeekFrom};
use std::path::Path;

/// Fails, and leaves the table as it is, unless all of its records can be read. `has_sound_end` says whether its list of sections is.
pub(super) fn rewrite(path: &Path, id: u64, has_sound_end: bool) -> lsm_tree::Result<()> {
    let blocks = count_blocks(path, has_sound_end)?;
    // A plain block begins with a small number, which no block of LZ4 does.
    let open = |compression| Scanner::new(path, blocks, compression, 0).map(|records| (records, compression));
    let (mut records, compression) = open(CompressionType::Lz4).or_else(|_| open(CompressionType::None))?;
    let new_path = path.with_file_name("repaired");
    // A crash may have left one.
    let _ = fs::remove_file(&new_path);
    let mut writer = Writer::new(new_path.clone(), id, 0)?.use_data_block_compression(compression);
    let written = records.try_for_each(|record| writer.write(record?)).and_then(|()| writer.finish());
    written.inspect_err(|_| _ = fs::remove_file(&new_path))?;
    fs::rename(&new_path, path)?;
    Ok(path.parent().map_or(Ok(()), sync_folder)?)
}

/// The records end where the list of sections says, or at a sound block of another kind. The end of a file that was cut proves nothing.
fn count_blocks(path: &Path, has_sound_end: bool) -> lsm_tree::Result<usize> {
    let sections = has_sound_end.then(|| sfa::Reader::new(path).ok()).flatten();
    let records_end = sections.and_then(|sections| Some(sections.toc().section(b"data")?.len()));
    let (mut file, mut blocks) = (File::open(path)?, 0);
    while Some(file.stream_position()?) != records_end {
        let header = Header::decode_from(&mut file)?;
        if header.block_type != BlockType::Data {
            break;
        }
        file.seek(SeekFrom::Current(header.data_length.into()))?;
        blocks += 1;
    }
    Ok(blocks)
}
