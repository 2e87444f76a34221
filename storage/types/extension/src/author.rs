//! Which server has first run a write. Servers log the commands of JSON, time series and Bloom filters as their clients sent them,
//! but give some of them different results.
//!
//! A handler asks its context for the [`Author`]. `author/spelling.rs` has the form in which a record stores it.

mod spelling;

/// The server by whose rules a write runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Author {
    /// This server.
    #[default]
    Simurgh,
    /// RedisJSON before version 8.
    RedisStack,
    /// Redis 8.0 and 8.2.0.
    EarlyRedis8,
    /// Any later Redis.
    Redis8,
    /// One of those three. A write on which they differ is refused.
    SomeRedis,
    /// Valkey's JSON module.
    Valkey,
}

impl Author {
    /// Whether this is any other server.
    #[must_use]
    pub fn is_foreign(self) -> bool {
        self != Self::Simurgh
    }

    /// Whether this may be Redis Stack.
    #[must_use]
    pub fn may_be_stack(self) -> bool {
        matches!(self, Self::RedisStack | Self::SomeRedis)
    }

    /// Whether this may be Redis 8 or later.
    #[must_use]
    pub fn may_be_redis_8(self) -> bool {
        matches!(self, Self::EarlyRedis8 | Self::Redis8 | Self::SomeRedis)
    }

    /// Whether this is any release of Redis.
    #[must_use]
    pub fn is_redis(self) -> bool {
        self == Self::RedisStack || self.may_be_redis_8()
    }
}
