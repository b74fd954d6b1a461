//! The handle of a cluster, and the calls that concern whole buckets.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::proof::Verifier;
use crate::transport::{Caller, Effect, Wait};
use crate::wire::{Body, reply, request};
use crate::{BucketInfo, Code, Head, Result, lock};

/// Limits a timeout to what the protocol carries, which is about 24 days.
pub(crate) fn bounded(timeout: Duration) -> Duration {
    timeout.min(Duration::from_millis(i32::MAX as u64))
}

/// A client of a cluster, from [`connect`](crate::connect()). It carries many calls at once, so a program needs only one.
///
/// Clones are cheap, and share the connections. These close when the last handle, bucket and stream is dropped.
#[derive(Clone)]
pub struct Database {
    pub(crate) caller: Arc<Caller>,
    pub(crate) verifier: Arc<Verifier>,
    pub(crate) timeout: Duration,
}

impl fmt::Debug for Database {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Database").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}

impl Database {
    pub(crate) fn new(caller: Arc<Caller>, verifier: Verifier, timeout: Duration) -> Self {
        Self { caller, verifier: Arc::new(verifier), timeout: bounded(timeout) }
    }

    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    /// Runs a call whose requests each have their own timeout. `close` waits for all of them.
    pub(crate) async fn whole<F: Future>(self, steps: F) -> F::Output {
        self.caller.calls.whole(Wait::Renewed(self.deadline()), steps).await
    }

    /// Returns a handle whose calls, transactions and buckets have another timeout.
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout: bounded(timeout), ..self.clone() }
    }

    /// Creates a bucket.
    pub fn create_bucket(&self, name: impl Into<String>) -> BucketSettings {
        BucketSettings { db: self.clone(), name: name.into(), creates: true, may_exist: false, settings: Vec::new() }
    }

    /// Changes the settings of a bucket.
    pub fn alter_bucket(&self, name: impl Into<String>) -> BucketSettings {
        BucketSettings { creates: false, ..self.create_bucket(name) }
    }

    /// Deletes all keys of a bucket.
    pub async fn empty_bucket(&self, name: &str) -> Result<()> {
        self.administer(request::EMPTY_BUCKET, name, body![]).await
    }

    /// Drops a bucket that is not a ledger.
    pub async fn drop_bucket(&self, name: &str) -> Result<()> {
        self.administer(request::DROP_BUCKET, name, body![]).await
    }

    /// Drops any bucket.
    pub async fn force_drop_bucket(&self, name: &str) -> Result<()> {
        self.administer(request::FORCE_DROP_BUCKET, name, body![]).await
    }

    /// Lists the buckets in which the user has a right.
    pub async fn list_buckets(&self) -> Result<Vec<BucketInfo>> {
        let answer = self.caller.ask(Effect::Read, request::LIST_BUCKETS, body![], self.deadline()).await?;
        answer.expect(reply::BUCKETS)?.rows(BucketInfo::read)
    }

    async fn administer(&self, kind: u8, name: &str, more: Body) -> Result<()> {
        self.caller.ask(Effect::Admin, kind, body![name].then(&more), self.deadline()).await?.expect(reply::DONE)?;
        self.caller.forget_place(name);
        Ok(())
    }

    /// The last verified head of each bucket.
    pub fn heads(&self) -> HashMap<String, Head> {
        lock(&self.verifier.heads).clone()
    }

    /// Forgets the head of a bucket, so that verified reads accept a bucket that has replaced it.
    pub fn forget_head(&self, bucket: &str) {
        lock(&self.verifier.heads).remove(bucket);
    }

    /// Refuses new calls of all clones, waits for the open ones within their timeouts, and closes the connections.
    pub async fn close(&self) {
        self.caller.close().await;
    }
}

/// The settings for [`Database::create_bucket`] or [`Database::alter_bucket`]. Await it to send them.
#[derive(Debug)]
#[must_use = "nothing is sent until this is awaited"]
pub struct BucketSettings {
    db: Database,
    name: String,
    creates: bool,
    may_exist: bool,
    settings: Vec<(String, String)>,
}

impl BucketSettings {
    /// Adds a setting under the name that REST uses, such as `("changes", "1h")` or `("quotaBytes", "100MiB")`.
    pub fn set(mut self, name: impl Into<String>, value: impl ToString) -> Self {
        self.settings.push((name.into(), value.to_string()));
        self
    }

    /// Accepts an existing bucket as it is, unless it lacks a requested durability, default expiry, history, change feed,
    /// integrity or consistency.
    pub fn if_absent(self) -> Self {
        Self { may_exist: true, ..self }
    }
}

impl IntoFuture for BucketSettings {
    type Output = Result<()>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { db, name, creates, may_exist, settings } = self;
        let fields = body![creates, Body::of(settings.iter().map(|(name, value)| body![name, value]))];
        Box::pin(db.clone().whole(async move {
            let exists = match db.administer(request::SET_BUCKET, &name, fields).await {
                Err(error) if may_exist && error.code() == Code::BucketExists => error,
                outcome => return outcome,
            };
            let buckets = if settings.is_empty() { Vec::new() } else { db.list_buckets().await? };
            let Some(found) = buckets.iter().find(|info| info.name == name) else { return Ok(()) };
            let Some((lacking, _)) = settings.iter().find(|(name, text)| !is_kept(name, &text.to_lowercase(), found))
            else {
                return Ok(());
            };
            let is_fixed = lacking == "integrity" || lacking == "consistency";
            let advice = if is_fixed { "copy its keys into a new bucket" } else { "call alter_bucket first" };
            let retry = exists.retry();
            Err(exists.restated(retry, format!("the bucket {name} exists without this {lacking}; {advice}")))
        }))
    }
}

/// False if the bucket lacks a setting whose absence a program would not notice. Lengths of time may differ.
fn is_kept(name: &str, asked: &str, found: &BucketInfo) -> bool {
    let has = found.settings.get(name).map(String::as_str);
    let rank = |text: &str| ["sync", "interval", "os"].iter().position(|level| text.starts_with(level));
    match name {
        "durability" => rank(asked).is_none_or(|asked| has.and_then(rank) <= Some(asked)),
        "consistency" => has.unwrap_or("raft") == asked,
        "integrity" => asked == "none" || has == Some(asked),
        "defaultTtl" | "history" | "changes" => {
            has.is_some()
                || !(matches!(asked, "on" | "true" | "yes") || asked.contains(|digit| matches!(digit, '1'..='9')))
        }
        _ => true,
    }
}
