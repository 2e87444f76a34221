//! The last good addresses of peers. Nodes that have not moved find each other while the name server is slow or down.

use super::resolve::resolve;
use crate::lock::Lock;
use crate::sync::Notify;
use crate::{core, time};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// How long a connection waits for a fresh answer if there is an earlier one.
const PATIENCE: Duration = Duration::from_millis(50);
/// A name that an open connection uses is looked up again after this time.
const REFRESH_NS: u64 = 30_000_000_000;
const NAMES_MAX: usize = 4096;

type LookUp = Pin<Box<dyn Future<Output = io::Result<Vec<SocketAddr>>> + Send>>;

#[derive(Default)]
struct Answers {
    addresses: Vec<SocketAddr>,
    failure: String,
    asked_ns: u64,
    is_asking: bool,
}

#[derive(Default)]
struct KnownName {
    answers: Lock<Answers>,
    answered: Notify,
}

/// The names that one node has looked up.
pub struct AddressBook {
    names: Lock<BTreeMap<String, Arc<KnownName>>>,
    resolver: Box<dyn Fn(String) -> LookUp + Send + Sync>,
}

impl std::fmt::Debug for AddressBook {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("AddressBook")
    }
}

impl Default for AddressBook {
    fn default() -> Self {
        Self { names: Lock::default(), resolver: Box::new(|host| Box::pin(async move { resolve(&host, 0).await })) }
    }
}

impl AddressBook {
    /// The look-up goes on if the caller gives up, so its next attempt finds the answer.
    pub(super) async fn look_up(&self, host: &str) -> io::Result<Vec<SocketAddr>> {
        let name = self.enter(host);
        let answered = name.answered.notified();
        self.refresh(host, &name);
        if name.answers.lock().addresses.is_empty() {
            answered.await;
        } else {
            let _ = time::timeout(PATIENCE, answered).await;
        }
        let Answers { addresses, failure, .. } = &*name.answers.lock();
        if addresses.is_empty() { Err(io::Error::other(failure.clone())) } else { Ok(addresses.clone()) }
    }

    /// Whether `host` is a name that no longer leads to the IP address `remote`. Another server may answer there.
    pub fn has_left(&self, host: &str, remote: &str) -> bool {
        let Some(name) = self.names.lock().get(host).cloned() else { return false };
        if time::monotonic_ns().saturating_sub(name.answers.lock().asked_ns) > REFRESH_NS {
            self.refresh(host, &name);
        }
        let addresses = &name.answers.lock().addresses;
        let is_listed =
            |remote: std::net::IpAddr| addresses.iter().any(|it| it.ip().to_canonical() == remote.to_canonical());
        !addresses.is_empty() && remote.parse().is_ok_and(|remote| !is_listed(remote))
    }

    fn enter(&self, host: &str) -> Arc<KnownName> {
        let mut names = self.names.lock();
        if names.len() >= NAMES_MAX
            && let Some((oldest, _)) = names.iter().min_by_key(|(_, name)| name.answers.lock().asked_ns)
        {
            let oldest = oldest.clone();
            names.remove(&oldest);
        }
        names.entry(host.to_owned()).or_default().clone()
    }

    fn refresh(&self, host: &str, name: &Arc<KnownName>) {
        let mut answers = name.answers.lock();
        if std::mem::replace(&mut answers.is_asking, true) {
            return;
        }
        answers.asked_ns = time::monotonic_ns();
        let (look_up, name) = ((self.resolver)(host.to_owned()), name.clone());
        core::spawn(async move {
            let found = look_up.await;
            let mut answers = name.answers.lock();
            match found {
                Ok(addresses) if addresses.is_empty() => answers.failure = "the host has no address".to_owned(),
                Ok(addresses) => answers.addresses = addresses,
                Err(error) => answers.failure = error.to_string(),
            }
            answers.is_asking = false;
            name.answered.notify_waiters();
        });
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;
    use crate::sync::oneshot;

    #[test]
    fn the_last_answer_serves_while_the_resolver_fails_or_hangs() {
        let at = |host: u8| vec![SocketAddr::from(([192, 0, 2, host], 0))];
        let (mut senders, receivers): (Vec<_>, Vec<_>) = (0..4).map(|_| oneshot::channel()).unzip();
        let receivers = Lock::new(receivers);
        let resolver = move |_| -> LookUp {
            let answer = receivers.lock().pop().expect("one look-up runs at a time");
            Box::pin(async { answer.await.unwrap() })
        };
        let book = AddressBook { names: Lock::default(), resolver: Box::new(resolver) };
        let mut answer = |found| senders.pop().unwrap().send(found).unwrap();
        let course = async {
            answer(Err(io::Error::other("no such name")));
            assert_eq!(book.look_up("db").await.unwrap_err().to_string(), "no such name");

            assert!(time::timeout(PATIENCE, book.look_up("db")).await.is_err());
            answer(Ok(at(1)));
            assert_eq!(book.look_up("db").await.unwrap(), at(1));

            let name = book.enter("db");
            for (found, has_left) in [(Err(io::Error::other("down")), false), (Ok(at(2)), true)] {
                assert_eq!(book.look_up("db").await.unwrap(), at(1));
                assert_eq!(book.look_up("db").await.unwrap(), at(1));
                answer(found);
                name.answered.notified().await;
                assert_eq!(book.has_left("db", "192.0.2.1"), has_left);
            }
        };
        core::run(course).unwrap();
    }
}
