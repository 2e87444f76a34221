//! Sockets on io_uring. Each core has one ring, and one task that drives it.
//!
//! ```text
//! connection ── write ──> queued ─┐                      ┌─> received ── read ──> connection
//!                                 └─> one submission ──> completions
//! ```
//!
//! * A socket has one multishot receive. Its bytes arrive in buffers that the ring provides (`buffers.rs`), and are copied out at
//!   once, so a connection that does not read keeps none of them.
//! * Small writes are copied and queued. The driver runs behind the tasks that are ready, and submits all their sends together.
//! * The ring's descriptor is in the core's epoll set, so timers and wake-ups work as without it.
#![allow(unsafe_code, reason = "a submission names a buffer by its address")]

mod buffers;
mod channel;
mod socket;

pub use socket::RingSocket;

use crate::lock::Lock;
use buffers::ProvidedBuffers;
use channel::{Channel, Operation, Stage};
use io_uring::{IoUring, cqueue, squeue};
use rustix::io::Errno;
use slab::Slab;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

const SUBMISSIONS: u32 = 256;
const COMPLETIONS: u32 = 2048;
/// A receive may take several buffers.
const RETRIED_PER_TURN: usize = buffers::COUNT as usize / 2;

thread_local! {
    static CURRENT: RefCell<Option<SharedRing>> = const { RefCell::new(None) };
    static IS_DEFAULT: Cell<bool> = const { Cell::new(false) };
}

/// Gives the calling core a ring. With `is_default`, the sockets that it opens from now on use that; otherwise only those that move there.
///
/// # Errors
/// The kernel is older than 6.1, or it or a sandbox refuses io_uring. A ring that is not the default also needs packed buffers, and
/// is not tried under a filter of system calls, which may kill the process for that.
pub fn start(is_default: bool) -> io::Result<()> {
    if !is_default && !std::fs::read_to_string("/proc/self/status")?.contains("Seccomp:\t0") {
        return Err(io::Error::other("system calls are filtered"));
    }
    let ring = Ring::new()?;
    if !is_default && !ring.buffers.is_packed {
        return Err(io::Error::other("Linux is older than 6.12"));
    }
    // SAFETY: the driver keeps the ring, and so its descriptor, for longer than this registration.
    let descriptor = unsafe { AsyncFd::register_with_interest(ring.queues.as_raw_fd(), Interest::READABLE) }?;
    let ring = Arc::new(Lock::new(ring));
    CURRENT.set(Some(ring.clone()));
    IS_DEFAULT.set(is_default);
    let driver = RingDriver { descriptor, ring };
    crate::core::spawn(crate::core::abort_on_panic(poll_fn(move |cx| driver.poll(cx))));
    Ok(())
}

/// The ring of the calling core, if it has one that `is_wanted` or is its default.
pub(crate) fn current(is_wanted: bool) -> Option<SharedRing> {
    (is_wanted || IS_DEFAULT.get()).then(|| CURRENT.with_borrow(Clone::clone))?
}

/// Sockets share their ring with its driver. The lock is contended only while a socket moves to another core.
pub(crate) type SharedRing = Arc<Lock<Ring>>;

pub(crate) struct Ring {
    queues: IoUring,
    buffers: ProvidedBuffers,
    channels: Slab<Channel>,
    /// The channels that may have something to submit.
    due: Vec<usize>,
    /// The channels whose receive has found no buffer. Each turn lets as many try again as there are buffers for.
    starved: VecDeque<usize>,
    /// Completions that were taken to make room for a submission.
    early: Vec<cqueue::Entry>,
    driver: Option<Waker>,
}

impl Ring {
    fn new() -> io::Result<Self> {
        let mut builder = IoUring::builder();
        // The kernel then receives at the thread's next system call, so it interrupts no command. Deferring that until the driver asks
        // would not wake a core that sleeps in epoll: the ring's descriptor stays quiet, and an eventfd is signalled milliseconds late.
        builder.setup_single_issuer().setup_coop_taskrun().setup_taskrun_flag();
        let queues = builder.setup_submit_all().setup_cqsize(COMPLETIONS).build(SUBMISSIONS)?;
        let buffers = ProvidedBuffers::register(&queues)?;
        Ok(Self {
            queues,
            buffers,
            channels: Slab::new(),
            due: Vec::new(),
            starved: VecDeque::new(),
            early: Vec::new(),
            driver: None,
        })
    }

    /// Asks the driver to look at a channel.
    #[inline]
    fn schedule(&mut self, index: usize) {
        if !std::mem::replace(&mut self.channels[index].is_due, true) {
            self.due.push(index);
        }
        if let Some(driver) = self.driver.take() {
            driver.wake();
        }
    }

    /// Submits what the channels need, and hands out the completions. Only the ring's own thread may call this.
    fn turn(&mut self) {
        self.retry_starved();
        let mut due = std::mem::take(&mut self.due);
        for index in due.drain(..) {
            self.channels[index].is_due = false;
            while let Some(entry) = self.channels[index].next_submission(index) {
                self.push(&entry);
            }
            self.remove_if_done(index);
        }
        self.due = due;
        if self.needs_kernel() {
            self.enter();
        }
        std::mem::take(&mut self.early).iter().for_each(|completion| self.complete(completion));
        while let Some(completion) = { self.queues.completion().next() } {
            self.complete(&completion);
        }
    }

    /// If all tried again at once, most would fail again, and a burst would cost the square of its size.
    fn retry_starved(&mut self) {
        for _ in 0..RETRIED_PER_TURN {
            let Some(index) = self.starved.pop_front() else { return };
            if let Some(channel) = self.channels.get_mut(index).filter(|channel| channel.receive == Stage::Starved) {
                channel.receive = Stage::Wanted;
                self.schedule(index);
            }
        }
    }

    fn push(&mut self, entry: &squeue::Entry) {
        // SAFETY: an entry names its channel's descriptor and unsent bytes. The channel keeps both unchanged until the completion.
        while unsafe { self.queues.submission().push(entry) }.is_err() {
            self.enter();
            // The kernel may refuse submissions with EBUSY until it has room for completions.
            self.early.extend(self.queues.completion());
        }
    }

    /// Submits, and lets the kernel do the receiving that is due. Never waits.
    fn enter(&mut self) {
        let count = self.queues.submission().len() as u32;
        // SAFETY: the call has no further argument.
        let entered =
            unsafe { self.queues.submitter().enter::<()>(count, 0, io_uring::EnterFlags::GETEVENTS.bits(), None) };
        let Err(error) = entered else { return };
        // After these the entries are still queued, and the next call takes them.
        if !matches!(Errno::from_io_error(&error), Some(Errno::INTR | Errno::AGAIN | Errno::BUSY | Errno::NOMEM)) {
            tracing::error!("io_uring failed: {error}. The server stops; restart it with io-backend epoll");
            crate::core::abort_node();
        }
    }

    fn complete(&mut self, completion: &cqueue::Entry) {
        let Some((index, operation)) = Operation::of(completion.user_data()) else { return };
        let (channel, flags) = (&mut self.channels[index], completion.flags());
        match operation {
            Operation::Send => channel.sent(completion.result()),
            Operation::Receive => {
                if let Some(id) = cqueue::buffer_select(flags) {
                    let length = usize::try_from(completion.result()).unwrap_or(0);
                    // SAFETY: the completion hands this buffer over, with that many bytes in it.
                    unsafe {
                        self.buffers
                            .consume(id, length, cqueue::buffer_more(flags), |bytes| channel.add_received(bytes))
                    };
                }
                channel.receive_completed(completion.result(), cqueue::more(flags));
                self.starved.extend((channel.receive == Stage::Starved).then_some(index));
            }
        }
        if channel.has_submission() {
            self.schedule(index);
        } else {
            self.remove_if_done(index);
        }
    }

    /// Closes the socket of a dropped channel once the kernel has let go of it.
    fn remove_if_done(&mut self, index: usize) {
        if self.channels[index].is_done() {
            self.channels.remove(index);
        }
    }

    /// Whether another turn is needed although no signal may come.
    fn has_work(&mut self) -> bool {
        !self.due.is_empty() || !self.starved.is_empty() || self.needs_kernel()
    }

    fn needs_kernel(&mut self) -> bool {
        let submissions = self.queues.submission();
        submissions.taskrun() || submissions.cq_overflow() || !submissions.is_empty()
    }
}

impl Drop for Ring {
    /// The kernel ends a closed ring's operations later, so it may still use their memory.
    fn drop(&mut self) {
        self.channels.drain().for_each(Channel::leak_if_sending);
    }
}

struct RingDriver {
    /// Declared first, so that it leaves the epoll set before the ring can be closed.
    descriptor: AsyncFd<RawFd>,
    ring: SharedRing,
}

impl RingDriver {
    /// Makes at most one turn, so that the connections which it wakes run before the next.
    fn poll(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut is_signalled = false;
        while let Poll::Ready(readiness) = self.descriptor.poll_read_ready(cx) {
            // An error means that the core is stopping.
            let Ok(mut guard) = readiness else { return Poll::Ready(()) };
            guard.clear_ready();
            is_signalled = true;
        }
        let mut ring = self.ring.lock();
        ring.driver = None;
        if is_signalled || ring.has_work() {
            ring.turn();
        }
        if ring.has_work() {
            // A task that wakes itself runs behind those that are ready.
            cx.waker().wake_by_ref();
        } else {
            ring.driver = Some(cx.waker().clone());
        }
        Poll::Pending
    }
}
