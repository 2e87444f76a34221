//! The reply to a command that has given its group an order.

use simurgh_cluster::group::order_patience_ms;
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_node::client::late_reply::LateReply;
use simurgh_node::client::wait::GivenUp;
use simurgh_node::execution::admit::revocation::recheck_user;
use simurgh_protocol::CommandError;
use simurgh_store::control::group::OrderOutcome;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The reply to an order that has succeeded.
pub(crate) enum OrderReply {
    Ok,
    Count(usize),
    Text(Vec<u8>),
    /// A text that is known only afterwards, such as the name of a migration.
    Found(Box<dyn FnOnce(&Client) -> String + Send>),
    /// The last so many bytes of the replies. An error takes their place.
    Written(usize),
}

impl OrderReply {
    /// Answers once the group has.
    pub fn after(self, client: &mut Client, outcome: oneshot::Receiver<OrderOutcome>) -> Result<(), CommandError> {
        let config = &client.live().config;
        let patience = Duration::from_millis(order_patience_ms(config.group_timeout_ms, config.cluster.is_some()));
        let outcome = async move {
            match time::timeout(patience, outcome).await {
                Ok(Ok(outcome)) => outcome.map_err(|refusal| format!("ERR {refusal}")),
                Ok(Err(_)) => Err("LOADING This node has not taken up its part in the group yet".to_owned()),
                Err(_) => {
                    Err("ERR This node waits for its disk. The change may still happen. See GROUP STATUS".to_owned())
                }
            }
        };
        LateReply::start(client, GivenUp::Never, outcome, |client, outcome| {
            client.shared.outlasts_role.store(false, Relaxed);
            let written = self.write(client, outcome);
            recheck_user(&mut client.session);
            written.map_err(CommandError::Owned)
        })
    }

    fn write(self, client: &mut Client, outcome: Result<(), String>) -> Result<(), String> {
        if let (Err(error), Self::Written(bytes)) = (&outcome, &self) {
            let start = client.reply.len().saturating_sub(*bytes);
            client.reply.truncate(start);
            return Err(format!("{error}. The transaction's other commands have run"));
        }
        outcome?;
        match self {
            Self::Ok => client.reply.ok(),
            Self::Count(count) => client.reply.count(count),
            Self::Text(text) => client.reply.bulk(&text),
            Self::Found(find) => {
                let text = find(client);
                client.reply.bulk(text.as_bytes());
            }
            Self::Written(_) => {}
        }
        Ok(())
    }
}
