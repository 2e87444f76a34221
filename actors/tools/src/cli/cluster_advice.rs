//! `--cluster`: names what does each job of redis-cli's cluster manager.

/// Its actions, and our way.
const WAYS: [(&[&str], &str); 10] = [
    (&["create"], "start the nodes with group-peers and cluster-groups, or run `simurgh local-cluster`"),
    (&["check", "info"], "simurgh cluster status ADDRESS"),
    (&["rebalance", "reshard"], "simurgh cluster rebalance ADDRESS"),
    (&["fix"], "simurgh cluster recover ADDRESS"),
    (&["add-node"], "simurgh cli -u ADDRESS CLUSTER MEET NEW_HOST NEW_PORT"),
    (&["del-node"], "simurgh group remove ADDRESS NODE"),
    (&["backup"], "simurgh cluster backup ADDRESS FOLDER"),
    (&["import"], "simurgh follow SOURCE TARGET, or simurgh import FILE ADDRESS"),
    (&["call"], "simurgh cli --no-follow -u ADDRESS COMMAND, for each node"),
    (&["set-timeout"], "simurgh cli -u ADDRESS CONFIG SET cluster-node-timeout MILLISECONDS, for each node"),
];

/// The way for `action`, or all ways if that is unknown.
pub fn text(action: &str) -> String {
    let chosen = WAYS.iter().find(|(actions, _)| actions.contains(&action)).map_or(&WAYS[..], std::slice::from_ref);
    let lines: String = chosen.iter().map(|(actions, way)| format!("  {}: {way}\n", actions.join(", "))).collect();
    format!("Nothing was done: this client has no cluster manager. In its place:\n{lines}See `simurgh help cluster`.")
}
