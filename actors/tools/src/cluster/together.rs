//! Asks many nodes at once, so that a slow one does not delay the others.

use anyhow::Result;
use std::future::poll_fn;
use std::task::Poll;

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
