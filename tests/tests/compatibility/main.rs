//! The command table, compared with real servers, the differential grammar and `docs/applications/compatibility.md`.

mod command_table;
mod document;
mod grammar;
mod ownership;
