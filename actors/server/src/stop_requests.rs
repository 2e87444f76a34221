//! Requests to stop that come from outside: signals, and the end of an upgrade's stand-in or of `local-cluster`.

use crate::supervision;
use simurgh_kernel::channel::ProcessChannel;
use simurgh_kernel::interruption::{first_of, unless};
use simurgh_kernel::signal::{Signal, Signals};
use simurgh_protocol::config::Config;
use simurgh_system::{Node, pause_accepting};
use std::future::ready;
use std::os::unix::net::UnixStream;
use std::pin::pin;
use std::sync::Arc;

pub struct StopRequests {
    signals: Signals,
    lifeline: Option<ProcessChannel>,
    /// A signal that was passed to a new process which then failed.
    pub repeated: Option<Signal>,
}

impl StopRequests {
    /// The end of `lifeline` counts as SIGTERM: to its supervisor, the service has ended.
    pub fn catch(lifeline: Option<&UnixStream>) -> std::io::Result<Self> {
        let lifeline = lifeline.map(|socket| ProcessChannel::new(socket.try_clone()?)).transpose()?;
        Ok(Self { signals: Signals::catch()?, lifeline, repeated: None })
    }

    pub async fn next(&mut self) -> Signal {
        if let Some(signal) = self.repeated.take() {
            return signal;
        }
        let Some(lifeline) = &mut self.lifeline else { return self.signals.next().await };
        unless(lifeline.receive(), self.signals.next()).await.unwrap_or_else(|| {
            tracing::warn!("The process that started this one has been killed, which counts as SIGTERM");
            self.lifeline = None;
            Signal::Terminate
        })
    }

    /// A request that has already arrived.
    pub async fn arrived(&mut self) -> Option<Signal> {
        first_of(async { Some(self.next().await) }, ready(None)).await
    }

    /// Begins an orderly stop on SIGTERM or SIGINT. Returns on a SIGINT that arrives while a stop is under way.
    pub async fn stop(&mut self, node: Arc<Node>, config: &Config) {
        loop {
            let signal = self.next().await;
            if signal == Signal::Interrupt && node.store().shutdown().is_asked() {
                return;
            }
            let name = if signal == Signal::Interrupt { "SIGINT" } else { "SIGTERM" };
            // The last snapshot may take long, and its end would close the connections that were accepted meanwhile.
            let _pause = pause_accepting(&node);
            supervision::notify(config, supervision::STOPPING);
            tracing::warn!("Received {name} scheduling shutdown...");
            let mut interrupt = pin!(async { while self.next().await != Signal::Interrupt {} });
            let stops = async {
                node.store().shutdown().is_asked()
                    || node.store().stop_on_signal(signal, node.is_primary_with_slots()).await
            };
            match unless(interrupt.as_mut(), stops).await {
                None => return,
                Some(true) => return interrupt.await,
                // The data could not be saved, so the server goes on.
                Some(false) => supervision::notify(config, "STATUS=Still serving: the stop has failed; see the log\n"),
            }
        }
    }
}
