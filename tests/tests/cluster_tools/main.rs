//! `simurgh cluster` and `simurgh local-cluster --groups`, on real nodes.

mod backup;
mod local;
mod rebalance;
mod status_and_restart;
