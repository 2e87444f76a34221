//! Runs several futures in one task, so that they can share state without locks, and end when they are dropped.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

pub type Task<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// The result of the task that ends first.
pub async fn first_of<T>(mut tasks: Vec<Task<'_, T>>) -> T {
    poll_fn(|cx| {
        // The runtime limits the work of one poll, so the same task must not always come first.
        tasks.rotate_left(1);
        tasks.iter_mut().map(|task| task.as_mut().poll(cx)).find(Poll::is_ready).unwrap_or(Poll::Pending)
    })
    .await
}

/// The results of all futures, in their order.
pub async fn all_of<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let mut tasks: Vec<_> = futures.into_iter().map(|future| (Box::pin(future), None)).collect();
    poll_fn(|cx| {
        for (task, result) in tasks.iter_mut().filter(|(_, result)| result.is_none()) {
            if let Poll::Ready(output) = task.as_mut().poll(cx) {
                *result = Some(output);
            }
        }
        if tasks.iter().all(|(_, result)| result.is_some()) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    tasks.into_iter().filter_map(|(_, result)| result).collect()
}
