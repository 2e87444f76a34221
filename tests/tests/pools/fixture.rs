//! What the tests of pools share.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{connect, send, start};
use simurgh_tests::server::Server;

/// A node without files. `options` are separated by spaces.
pub fn cache(options: &str) -> Server {
    // The tests fill it with one repeated letter, which would shrink to nothing.
    let words = ["--appendonly", "no", "--save", "", "--string-compression", "no"]
        .into_iter()
        .chain(options.split_whitespace());
    start(&words.collect::<Vec<_>>())
}

/// Sends a script that has one key, on a connection of its own.
pub fn send_script(server: &Server, source: &str, key: &str) -> TestClient {
    let mut client = connect(server);
    send(&mut client, ["EVAL", source, "1", key]);
    client
}
