//! Abandons a future when another one ends first.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// The result of `work`, or `None` if `interruption` comes first.
pub async fn unless<F: Future>(interruption: impl Future, work: F) -> Option<F::Output> {
    let (mut interruption, mut work) = (pin!(interruption), pin!(work));
    poll_fn(|cx| match interruption.as_mut().poll(cx) {
        Poll::Ready(_) => Poll::Ready(None),
        Poll::Pending => work.as_mut().poll(cx).map(Some),
    })
    .await
}

/// The result of the future that ends first. The other is dropped. If both are ready, `one` wins.
pub async fn first_of<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let (mut one, mut other) = (pin!(one), pin!(other));
    poll_fn(|cx| match one.as_mut().poll(cx) {
        Poll::Ready(result) => Poll::Ready(result),
        Poll::Pending => other.as_mut().poll(cx),
    })
    .await
}
