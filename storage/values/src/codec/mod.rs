//! The elementary encodings of RDB: lengths, strings, compression, checksums.

pub mod crc64;
pub mod cursor;
pub mod length;
pub mod lzf;
pub mod opcode;
pub mod string;
