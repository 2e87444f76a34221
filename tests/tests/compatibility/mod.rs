//! The recorded replies of real servers, and the command table beside those servers, the differential grammar and `docs/applications/compatibility.md`.

mod cases;
mod command_table;
mod document;
mod grammar;
mod ownership;
