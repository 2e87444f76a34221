//! A cluster of real nodes, with `simurgh cluster` and `simurgh local-cluster --groups`.

mod asynchronous;
mod backup;
mod import;
mod index_tools;
mod json;
mod keys;
mod mishaps;
mod rebalance;
mod redirects;
mod replicated;
mod search;
mod series;
mod serving;
mod stale;
mod status_and_restart;
mod vectors;
