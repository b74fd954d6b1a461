//! Carries requests to the cluster: connections, the choice of a node, sessions and retries.

mod caller;
mod connection;
mod nodes;
mod open_calls;
mod routes;
mod sessions;

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

pub use caller::{Caller, Effect, Pages, Request, remaining_ms};
pub use connection::{Connection, Dial, Login};
pub use open_calls::Wait;
pub use routes::{Address, BucketInfo, Route, Scope};
#[cfg(test)]
pub use routes::{Leaders, Place, Topology, murmur3};
pub use sessions::Grant;

/// Exponential backoff with full jitter, so that many clients do not return at the same moment.
pub fn pause_of(attempt: u32) -> Duration {
    let most_ms = (25_u64 << attempt.min(10)).min(1000);
    Duration::from_millis(RandomState::new().hash_one(attempt) % most_ms)
}
