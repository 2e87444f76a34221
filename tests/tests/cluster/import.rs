//! `simurgh import`: files and backups into a node, a group and a cluster.

mod failures;
mod leftovers;
mod options;
mod refusals;
mod scan;
mod slices;
mod values;

use simurgh_tests::kit::{ask_ok, connect, start};
use simurgh_tests::server::Server;

/// A file in a server's folder.
fn path_in(server: &Server, name: &str) -> String {
    server.folder().join(name).display().to_string()
}

/// Saves a server's data, and returns the snapshot's path.
fn save(server: &Server) -> String {
    ask_ok(&mut connect(server), "SAVE");
    path_in(server, "dump.rdb")
}

/// A server that has run these inline commands on one connection.
fn server_with(options: &[&str], commands: &[&str]) -> Server {
    let server = start(&[&["--enable-debug-command", "yes"], options].concat());
    let mut client = connect(&server);
    commands.iter().for_each(|command| drop(ask_ok(&mut client, command)));
    server
}

fn library(name: &str, function: &str, result: u8) -> String {
    format!(
        r##"FUNCTION LOAD "#!lua name={name}\nredis.register_function('{function}', function() return {result} end)""##
    )
}

/// A digest of all databases.
fn digest(server: &Server) -> String {
    ask_ok(&mut connect(server), "DEBUG DIGEST")
}
