//! The kit for tests of several nodes. As in [`crate::kit`], a failure is a panic.
//!
//! | to test | take |
//! | --- | --- |
//! | a group, node by node | [`GroupNode`] and [`three`] |
//! | a cluster of ours, node by node | [`GroupNode`], with [`form_cluster`] or [`list_each_other`] |
//! | a cluster of ours, of Redis or of Valkey that is made by commands | [`ClusterNode`] and [`primaries`] |
//! | a group or a cluster with a supervisor, as the tools need | [`LocalCluster`] |

mod cluster;
mod group;
mod local;
mod tool;

pub use cluster::{ClusterNode, primaries, wait_until_serving};
pub use group::{GroupNode, form_cluster, free_port, is_whole, list_each_other, primary_of, three, wait_until_whole};
pub use local::{LocalCluster, Router, Stopped, free_ports};
pub use tool::RunningTool;
