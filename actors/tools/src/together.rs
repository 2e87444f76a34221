//! Runs several futures in one task, so that a slow node delays no other. They can share state without locks, and end
//! when they are dropped.

use anyhow::Result;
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

/// The results of all tasks, in their order. The first error ends the other tasks.
pub async fn together<T>(tasks: impl IntoIterator<Item = impl Future<Output = Result<T>>>) -> Result<Vec<T>> {
    let mut tasks: Vec<_> = tasks.into_iter().map(|task| (Box::pin(task), None)).collect();
    poll_fn(|cx| {
        for (task, result) in tasks.iter_mut().filter(|(_, result)| result.is_none()) {
            if let Poll::Ready(ended) = task.as_mut().poll(cx) {
                *result = Some(ended?);
            }
        }
        if tasks.iter().any(|(_, result)| result.is_none()) {
            return Poll::Pending;
        }
        Poll::Ready(Ok(tasks.drain(..).filter_map(|(_, result)| result).collect()))
    })
    .await
}

/// The outputs of all tasks, in their order. Each task runs to its end.
pub async fn all_of<F: Future>(tasks: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    together(tasks.into_iter().map(async |task| Ok(task.await))).await.expect("every output is wrapped in Ok")
}
