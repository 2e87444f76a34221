//! Times the stages of one batch. Only the sampling copy of the connection's loop calls these wrappers.

use super::{Connection, ConnectionEvent, Executed};
use simurgh_kernel::time;
use simurgh_node::client::Client;
use simurgh_protocol::command::Lookup;
use simurgh_store::stats::traces::{BatchTrace, RequestStage};
use std::task::{Context, Poll};

/// The stopwatch of a connection that was chosen for a sample.
#[derive(Default)]
pub(super) struct BatchSample {
    phase: SamplePhase,
    /// The cycle counter at the end of the last stage.
    ticks: u64,
    trace: BatchTrace,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum SamplePhase {
    #[default]
    AwaitingInput,
    Received,
    Executing,
    /// The sample ends when the connection has sent `end` bytes in all.
    Replying {
        end: u64,
        is_held: bool,
    },
}

impl BatchSample {
    /// Adds the time since the last lap to `stage`.
    fn lap(&mut self, stage: RequestStage) {
        let before = std::mem::replace(&mut self.ticks, time::ticks());
        self.trace.stage_ns[stage as usize] += time::ticks_to_ns(before, self.ticks);
    }

    /// Parses ahead of `execute`, to time that by itself. Returns false if no request is complete.
    fn parse(&mut self, client: &mut Client) -> bool {
        if !client.has_request() {
            return false;
        }
        self.lap(RequestStage::Parse);
        let (requests, trace) = (client.incoming.waiting(), &mut self.trace);
        trace.first_command =
            if let Lookup::Found(command) = requests[0].found { command.spec().name } else { "unknown" };
        (trace.requests, trace.database, trace.client_id) = (requests.len(), client.session.database, client.shared.id);
        true
    }
}

/// Whether the client waits or closes by its own request, as after BLPOP or WAIT. That time is not the server's latency.
fn is_suspended(client: &Client) -> bool {
    client.is_waiting() || client.pending.has_wait() || client.session.close.is_some()
}

impl Connection {
    pub(super) fn poll_read_sampled(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionEvent> {
        let (began_us, ticks) = (time::wall_us(), time::ticks());
        let event = self.poll_read(cx);
        if let (Poll::Ready(ConnectionEvent::Read), Some(sample)) = (&event, &mut self.sample)
            && sample.phase == SamplePhase::AwaitingInput
        {
            let trace = BatchTrace { began_us, ..BatchTrace::default() };
            **sample = BatchSample { phase: SamplePhase::Received, ticks, trace };
            sample.lap(RequestStage::Receive);
        }
        event
    }

    pub(super) fn execute_sampled(&mut self) -> Executed {
        if let (Some(sample), Some(client)) = (&mut self.sample, &mut self.client) {
            if sample.phase == SamplePhase::Received {
                let may_run = !self.has_more && !is_suspended(client) && !client.reply.must_pause(&client.session);
                sample.phase =
                    if may_run && sample.parse(client) { SamplePhase::Executing } else { SamplePhase::AwaitingInput };
            } else if sample.phase == SamplePhase::Executing {
                sample.lap(RequestStage::Queue);
            }
        }
        let was_here = self.client.is_some();
        let executed = self.execute();
        if was_here {
            self.sample_execution(&executed);
        }
        executed
    }

    fn sample_execution(&mut self, executed: &Executed) {
        let Some(sample) = self.sample.as_mut().filter(|sample| sample.phase == SamplePhase::Executing) else { return };
        sample.lap(RequestStage::Execute);
        let Some(client) = &self.client else { return };
        if is_suspended(client) || self.pause.is_some() {
            self.sample = None;
        } else if matches!(executed, Executed::All) {
            sample.phase =
                SamplePhase::Replying { end: self.out_total + client.reply.waiting() as u64, is_held: false };
            self.sample_output();
        }
    }

    pub(super) fn poll_write_sampled(&mut self, cx: &mut Context<'_>) -> Poll<Result<bool, ()>> {
        if let Some(sample) = &mut self.sample
            && matches!(sample.phase, SamplePhase::Replying { is_held: true, .. })
        {
            sample.lap(RequestStage::Persist);
        }
        let written = self.poll_write(cx);
        self.sample_output();
        written
    }

    /// Ends the sample if its replies are sent.
    fn sample_output(&mut self) {
        let (Some(sample), Some(client)) = (&mut self.sample, &self.client) else { return };
        let SamplePhase::Replying { end, .. } = sample.phase else { return };
        sample.lap(RequestStage::Send);
        sample.phase = SamplePhase::Replying { end, is_held: client.reply.is_held() };
        if self.out_total >= end {
            self.node.stats().traces.record(std::mem::take(&mut sample.trace));
            self.sample = None;
        }
    }
}
