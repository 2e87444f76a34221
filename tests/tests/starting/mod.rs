//! Starting on data that is already there: folders of other servers, of earlier versions, and those that an operator has changed.

mod appended;
mod copies;
mod engine_released;
mod folders;
mod foreign;
mod formats;
mod loading;
mod losses;
mod modes;
mod moves;
pub(crate) mod operator;
mod rdb_files;
mod released;
mod restore;
mod seed;
mod series;
mod tool_verdicts;
mod two_sets;
mod verdicts;
