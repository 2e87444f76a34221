//! The threads that run long computations. The callers bound their number, so no computation waits here for another.
//!
//! Starting a thread costs about 100 µs, which is a third of the shortest such computation. So a thread waits a moment for the next one.

use crate::lock::Lock;
use std::sync::mpsc::{Receiver, SendError, Sender, channel};
use std::time::Duration;
use tokio::sync::oneshot;

/// How long a thread without work lives.
const IDLE_TIME_MAX: Duration = Duration::from_millis(100);

/// A computation. It returns the step that hands its result over.
type Job = Box<dyn FnOnce() -> Delivery + Send>;
type Delivery = Box<dyn FnOnce()>;

/// The threads that wait for a job, the latest last. Some may have ended.
static IDLE: Lock<Vec<Sender<Job>>> = Lock::new(Vec::new());

/// Runs a long computation on another thread, which the system's scheduler interleaves with the cores. If no thread can be started,
/// the caller's core runs it. A panic in `work` must end the process.
pub async fn compute<T: Send + 'static, F: FnOnce() -> T + Send + 'static>(work: F) -> T {
    let (result_sender, result) = oneshot::channel();
    let job: Job = Box::new(move || {
        let outcome = work();
        Box::new(move || drop(result_sender.send(outcome)))
    });
    if let Err(job) = give_to_idle_worker(job).or_else(give_to_new_worker) {
        job()();
    }
    result.await.expect("the work does not panic")
}

fn give_to_idle_worker(mut job: Job) -> Result<(), Job> {
    let mut workers = IDLE.lock();
    while let Some(worker) = workers.pop() {
        match worker.send(job) {
            Ok(()) => return Ok(()),
            Err(SendError(unsent)) => job = unsent,
        }
    }
    Err(job)
}

/// The job is sent only once the thread exists, because a failed start would drop it.
fn give_to_new_worker(job: Job) -> Result<(), Job> {
    let (sender, jobs) = channel();
    let own_sender = sender.clone();
    let _ = std::thread::Builder::new().name("worker".into()).spawn(move || work(&own_sender, jobs));
    sender.send(job).map_err(|SendError(unsent)| unsent)
}

fn work(own_sender: &Sender<Job>, jobs: Receiver<Job>) {
    crate::os::affinity::unpin_thread();
    let Ok(mut job) = jobs.recv() else { return };
    loop {
        let deliver = job();
        // The result may bring the next job at once, so the thread is listed first.
        IDLE.lock().push(own_sender.clone());
        deliver();
        job = match jobs.recv_timeout(IDLE_TIME_MAX) {
            Ok(job) => job,
            Err(_) => {
                // Jobs are sent under this lock, so none can arrive between the last look and the end of the channel.
                let _workers = IDLE.lock();
                let Ok(job) = jobs.try_recv() else { return drop(jobs) };
                job
            }
        };
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test is about real threads")]
mod tests {
    use super::*;
    use std::sync::{Arc, Barrier};

    #[test]
    fn computations_run_side_by_side_also_when_idle_threads_have_ended() {
        const COUNT: usize = 8;
        for pause in [Duration::ZERO, IDLE_TIME_MAX, 2 * IDLE_TIME_MAX] {
            let barrier = Arc::new(Barrier::new(COUNT));
            let callers = [(); COUNT].map(|()| {
                let barrier = barrier.clone();
                std::thread::spawn(move || crate::core::run(compute(move || barrier.wait().is_leader())).unwrap())
            });
            assert_eq!(callers.into_iter().map(|caller| usize::from(caller.join().unwrap())).sum::<usize>(), 1);
            std::thread::sleep(pause);
        }
    }
}
