//! The bytes that begin the parts of an RDB file other than keys.

use super::length::write_length;

pub const SLOT_IMPORT: u8 = 0xf3;
pub const SLOT_INFO: u8 = 0xf4;
pub const FUNCTION: u8 = 0xf5;
pub const FUNCTION_EARLY: u8 = 0xf6;
pub const MODULE_AUX: u8 = 0xf7;
pub const IDLE: u8 = 0xf8;
pub const FREQUENCY: u8 = 0xf9;
pub const AUX: u8 = 0xfa;
pub const RESIZE: u8 = 0xfb;
pub const EXPIRE_MS: u8 = 0xfc;
pub const EXPIRE_S: u8 = 0xfd;
pub const DATABASE: u8 = 0xfe;
pub const END: u8 = 0xff;

/// Appends the choice of the database that the keys which follow belong to.
pub fn write_database(out: &mut Vec<u8>, database: u32) {
    out.push(DATABASE);
    write_length(out, database.into());
}
