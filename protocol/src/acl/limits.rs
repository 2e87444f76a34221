//! Limits of a user, and what its connections have used together.
//!
//! ```text
//! ACL SETUSER app ~app:* maxmemory=2gb maxconnections=100 maxops=5000 maxbandwidth=10mb maxreply=1mb
//! ```

use super::prefix_counter::PrefixCounter;
use super::rule::RuleFault;
use crate::config::memory_of;
use crate::errors::CommandError;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const SECOND_NS: u64 = 1_000_000_000;

#[derive(Clone, Copy, Debug)]
enum UserLimit {
    Connections,
    Operations,
    Bandwidth,
    Reply,
    Memory,
}

/// By [`UserLimit`].
const NAMES: [&str; 5] = ["maxconnections", "maxops", "maxbandwidth", "maxreply", "maxmemory"];

/// The limits of a user. Clones count together.
#[derive(Clone, Debug, Default)]
pub struct UserLimits {
    /// By [`UserLimit`]; 0 is no limit.
    values: [u64; 5],
    /// With `maxmemory`: the prefixes of the keys that the user may write. None of them begins another.
    pub(super) prefixes: Vec<Arc<PrefixCounter>>,
    pub(super) usage: Arc<UserUsage>,
}

/// Shared by all versions of one user.
#[derive(Debug, Default)]
pub(super) struct UserUsage {
    connections: AtomicU64,
    operations: RateMeter,
    bytes: RateMeter,
    refusals: AtomicU64,
}

/// A rate as a point in time: each use moves it on, and it may run up to a second ahead of the clock.
#[derive(Debug, Default)]
struct RateMeter {
    paid_until_ns: AtomicU64,
    /// The rate at which that was paid. A debt from another rate is void, so raising a limit helps at once.
    per_second: AtomicU64,
    total: AtomicU64,
}

impl RateMeter {
    fn is_exhausted(&self, per_second: u64, now_ns: u64) -> bool {
        self.per_second.load(Relaxed) == per_second && self.paid_until_ns.load(Relaxed) >= now_ns + SECOND_NS
    }

    fn charge(&self, amount: u64, per_second: u64, now_ns: u64) {
        self.total.fetch_add(amount, Relaxed);
        if self.per_second.load(Relaxed) != per_second {
            self.paid_until_ns.store(0, Relaxed);
            self.per_second.store(per_second, Relaxed);
        }
        if per_second > 0 {
            let cost_ns = amount.saturating_mul(SECOND_NS).div_ceil(per_second);
            let _ = self
                .paid_until_ns
                .try_update(Relaxed, Relaxed, |until| Some(until.max(now_ns).saturating_add(cost_ns)));
        }
    }
}

/// Counts as one connection of a user until it is dropped.
#[derive(Debug)]
pub struct UserSeat(Arc<UserUsage>);

impl Drop for UserSeat {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Relaxed);
    }
}

impl PartialEq for UserLimits {
    fn eq(&self, other: &Self) -> bool {
        self.values == other.values
    }
}

impl UserLimits {
    /// Applies a rule such as `maxops=5000`.
    pub(super) fn apply(&mut self, rule: &[u8]) -> Result<(), RuleFault> {
        let (name, value) = rule.split_at(memchr::memchr(b'=', rule).ok_or(RuleFault::Syntax)?);
        let index =
            NAMES.iter().position(|known| name.eq_ignore_ascii_case(known.as_bytes())).ok_or(RuleFault::Syntax)?;
        let has_digits = value.get(1).is_some_and(u8::is_ascii_digit);
        self.values[index] = memory_of(&value[1..]).filter(|_| has_digits).ok_or(RuleFault::Syntax)?;
        Ok(())
    }

    /// The rules that set these limits.
    pub fn rules(&self) -> Vec<String> {
        let set = NAMES.iter().zip(self.values).filter(|(_, value)| *value > 0);
        set.map(|(name, value)| format!("{name}={value}")).collect()
    }

    /// What has been used, as `name=number`. Operations and bytes are counted while the user has a limit.
    pub fn usage(&self) -> Vec<String> {
        let UserUsage { connections, operations, bytes, refusals } = &*self.usage;
        let counts =
            [("connections", connections), ("ops", &operations.total), ("bytes", &bytes.total), ("refused", refusals)];
        let memory = self.has_memory_limit().then(|| format!("memory={}", self.memory()));
        counts.iter().map(|(name, count)| format!("{name}={}", count.load(Relaxed))).chain(memory).collect()
    }

    pub(super) fn has_memory_limit(&self) -> bool {
        self.values[UserLimit::Memory as usize] > 0
    }

    fn memory(&self) -> u64 {
        self.prefixes.iter().map(|counter| counter.stored().unwrap_or(0).max(counter.bytes() as u64)).sum()
    }

    /// Whether the user is beyond `maxmemory`, and would not be by its keys in memory alone.
    pub fn is_full_by_stored_keys(&self) -> bool {
        let in_memory: u64 = self.prefixes.iter().map(|counter| counter.bytes() as u64).sum();
        (in_memory..self.memory()).contains(&self.values[UserLimit::Memory as usize])
    }

    /// Sets the prefixes whose keys count towards `maxmemory`.
    pub(super) fn count_under(&mut self, mut prefixes: Vec<&[u8]>) {
        prefixes.sort_unstable();
        prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter));
        self.prefixes = prefixes.into_iter().map(|prefix| Arc::new(PrefixCounter::new(prefix))).collect();
    }

    /// Continues the counts of an earlier version of the user.
    pub(super) fn continue_from(&mut self, earlier: &Self) {
        self.usage = earlier.usage.clone();
        for counter in &mut self.prefixes {
            if let Ok(at) = earlier.prefixes.binary_search_by(|known| known.prefix().cmp(counter.prefix())) {
                *counter = earlier.prefixes[at].clone();
            }
        }
    }

    /// Refuses a command that needs memory while the user has none left. Counts nothing.
    pub fn check_memory(&self) -> Result<(), CommandError> {
        if self.memory() > self.values[UserLimit::Memory as usize] {
            Err(self.error(UserLimit::Memory))
        } else {
            Ok(())
        }
    }

    /// Refuses a command that may need memory on the way to freeing some, such as XREADGROUP. Such commands have a reserve of half
    /// the limit, so that consumers can empty a queue that has filled the limit.
    pub fn check_memory_reserve(&self) -> Result<(), CommandError> {
        let most = self.values[UserLimit::Memory as usize];
        if self.memory() > most.saturating_add(most / 2) { Err(self.error(UserLimit::Memory)) } else { Ok(()) }
    }

    /// Whether there is any limit.
    pub fn is_set(&self) -> bool {
        self.values != [0; 5]
    }

    /// Counts one more connection, if there is room for it.
    pub fn take_seat(&self) -> Result<UserSeat, CommandError> {
        let most = self.values[UserLimit::Connections as usize];
        let taken = self
            .usage
            .connections
            .try_update(Relaxed, Relaxed, |count| (most == 0 || count < most).then_some(count + 1));
        taken.map(|_| UserSeat(self.usage.clone())).map_err(|_| self.refuse(UserLimit::Connections))
    }

    /// Counts a connection that was admitted earlier, whatever the limit is now.
    pub fn resume_seat(&self) -> UserSeat {
        self.usage.connections.fetch_add(1, Relaxed);
        UserSeat(self.usage.clone())
    }

    /// Refuses a request while a rate is used up. Counts nothing.
    pub fn check_rates(&self, now_ns: u64) -> Result<(), CommandError> {
        let meters = [(UserLimit::Operations, &self.usage.operations), (UserLimit::Bandwidth, &self.usage.bytes)];
        let exhausted =
            meters.into_iter().find(|(limit, meter)| meter.is_exhausted(self.values[*limit as usize], now_ns));
        exhausted.map_or(Ok(()), |(limit, _)| Err(self.error(limit)))
    }

    /// Counts a command that has run, with the bytes of its request and reply.
    pub fn charge(&self, bytes: u64, now_ns: u64) {
        self.usage.operations.charge(1, self.values[UserLimit::Operations as usize], now_ns);
        self.charge_bytes(bytes, now_ns);
    }

    /// Counts traffic that belongs to a command which is counted already.
    pub fn charge_bytes(&self, bytes: u64, now_ns: u64) {
        self.usage.bytes.charge(bytes, self.values[UserLimit::Bandwidth as usize], now_ns);
    }

    /// `maxreply`, if it is set.
    #[must_use]
    pub fn reply_bytes_max(&self) -> Option<u64> {
        Some(self.values[UserLimit::Reply as usize]).filter(|most| *most > 0)
    }

    /// Refuses a reply that is too long.
    pub fn check_reply(&self, bytes: u64) -> Result<(), CommandError> {
        let most = self.values[UserLimit::Reply as usize];
        if most > 0 && bytes > most { Err(self.refuse(UserLimit::Reply)) } else { Ok(()) }
    }

    /// Counts a refused request, if a limit was the reason.
    pub fn count_refusal(&self, error: &str) {
        self.usage.refusals.fetch_add(error.starts_with("USERLIMIT").into(), Relaxed);
    }

    fn refuse(&self, limit: UserLimit) -> CommandError {
        self.usage.refusals.fetch_add(1, Relaxed);
        self.error(limit)
    }

    fn error(&self, limit: UserLimit) -> CommandError {
        CommandError::Owned(format!("USERLIMIT {}={} is exceeded", NAMES[limit as usize], self.values[limit as usize]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many requests of 100 bytes pass at one moment.
    fn burst(limits: &UserLimits, now_ms: u64) -> usize {
        let now_ns = now_ms * 1_000_000;
        (0..10_000).map_while(|_| limits.check_rates(now_ns).ok()).inspect(|()| limits.charge(100, now_ns)).count()
    }

    #[test]
    fn a_rate_allows_a_burst_of_one_second_and_refills_evenly() {
        for rule in ["maxops=1000", "maxbandwidth=100k"] {
            let mut limits = UserLimits::default();
            limits.apply(rule.as_bytes()).unwrap();
            assert_eq!([0, 0, 250, 60_000].map(|now_ms| burst(&limits, now_ms)), [1000, 0, 250, 1000]);
        }
    }

    #[test]
    fn a_large_reply_is_paid_off_unless_the_limit_changes() {
        let mut limits = UserLimits::default();
        limits.apply(b"maxbandwidth=1000").unwrap();
        limits.charge(10_000, 0);
        assert_eq!([9000, 9500].map(|now_ms| burst(&limits, now_ms)), [0, 5]);
        limits.apply(b"maxbandwidth=2000").unwrap();
        assert_eq!(burst(&limits, 9500), 20);
    }
}
