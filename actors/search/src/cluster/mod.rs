//! Search in a cluster. Each group indexes its own keys, and any node answers for all of them.
//!
//! | file | subject |
//! | --- | --- |
//! | `catalog` | the definitions, which are in the cluster's map |
//! | `coordinator`, `part` | a query for all groups; one group's answer |
//! | `deletion` | the documents of FT.DROPINDEX DD |
//! | `labels` | the queries of time series by their labels |
//! | `gathering` | asks the groups until each slot is answered once |
//! | `claim` | the slots that a node answers for |
//! | `choice` | a client's CLIENT DURABILITY at the other groups |
//! | `wire` | what the nodes send each other |

pub(crate) mod catalog;
pub(crate) mod choice;
pub(crate) mod claim;
pub(crate) mod coordinator;
pub(crate) mod deletion;
mod gathering;
pub mod labels;
pub(crate) mod part;
mod wire;
