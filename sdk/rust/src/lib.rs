//! The asynchronous client of EnvelopeDB, for tokio. It finds the nodes of a cluster, sends each key to its leader,
//! and executes each write once, also through a failover.
//!
//! ```no_run
//! # async fn example() -> envelopedb::Result<()> {
//! let db = envelopedb::connect(["127.0.0.1:9001"]).await?;
//! let bucket = db.bucket("0");
//! bucket.put("greeting", "hello").if_absent().await?;
//! let greeting: Option<String> = bucket.get("greeting").await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Cancellation
//!
//! Every future and stream may be dropped at any time, and the client stays usable. A dropped write is executed once
//! or not at all. A dropped transaction is rolled back, unless its commit has been sent. A stream loses no item when
//! the future of its `next` is dropped.

#[macro_use]
mod wire;

mod bucket;
mod codec;
mod connect;
mod database;
mod error;
mod filter;
mod finite;
mod key;
mod proof;
mod query;
mod scan;
mod totals;
mod transaction;
mod transport;
mod watch;
pub mod write;

#[cfg(test)]
mod tests;

pub use bucket::{Answer, Bucket, InTransaction, Level, Read, Standalone, Versioned};
pub use codec::{Decode, Encode, Json, Raw};
pub use connect::{Connect, connect, connect_url};
pub use database::{BucketSettings, Database};
pub use error::{Code, Error, Result, Retry};
pub use filter::{Filter, is, trusted};
pub use key::{Key, Part, ToKey, ToPart};
pub use proof::{Head, Integrity};
pub use query::{CreateIndex, Find, Nearest, Neighbour, Order, Page};
pub use scan::{Entries, Entry, Scan};
pub use tokio_rustls::rustls;
pub use totals::{Total, Totals, Unit};
pub use transaction::Transaction;
pub use transport::BucketInfo;
pub use watch::{Change, Event, StartWatch, Watch};

#[cfg(not(test))]
use std::process::id as process_id;
#[cfg(test)]
use tests::process_id;

/// Locks a mutex. No code of the caller runs under these locks, so a poisoned one still guards valid data.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
