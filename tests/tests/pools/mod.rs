//! One node as a cache or a queue, used by a pool of connections. `tests/uses` compares whole uses with Redis.

mod density;
mod fixture;
mod memory;
mod one_server;
mod waits;
