//! The builders of writes, with their conditions and expiry, and batches of them.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::BoxFuture;

use crate::bucket::Target;
use crate::error::Flaw;
use crate::key::whole_key;
use crate::wire::{Body, Fields, Operation, Reply, expiry_after, expiry_at, operation, reply, request};
use crate::{Answer, Bucket, Code, Encode, Error, Json, Key, Result, ToKey};

/// The kind of [`Bucket::put`].
#[derive(Debug)]
pub enum Put {}

/// The kind of [`Bucket::delete`].
#[derive(Debug)]
pub enum Delete {}

/// The kind of [`Bucket::increment`].
#[derive(Debug)]
pub enum Increment {}

/// The kind of [`Bucket::check`].
#[derive(Debug)]
pub enum Check {}

/// The kinds of writes that take a condition.
pub trait Conditional {}
impl Conditional for Put {}
impl Conditional for Delete {}
impl Conditional for Check {}

/// A write of the kind `K`. Await it, or push it into a [`Batch`].
#[derive(Debug)]
#[must_use = "nothing is sent until this is awaited, or is committed in a batch"]
pub struct Write<K, C = Json> {
    draft: Draft,
    types: PhantomData<fn() -> (K, C)>,
}

#[derive(Debug)]
struct Draft {
    target: Arc<Target>,
    code: u8,
    key: Key,
    /// The value of a put, or the amount of an increment.
    argument: Body,
    expiry: Option<Body>,
    condition: Option<Body>,
    flaw: Flaw,
}

impl Draft {
    fn finish(self) -> Result<(Arc<Target>, Operation)> {
        self.flaw.check()?;
        let fields = match self.code {
            operation::PUT => self.argument.and(&self.expiry).and(&self.condition).and(&false),
            operation::DELETE => body![self.condition, false],
            operation::CHECK => body![self.condition.ok_or_else(|| Error::invalid("a check needs a condition"))?],
            _ => self.argument,
        };
        Ok((self.target, Operation { code: self.code, key: self.key, fields }))
    }

    fn run<T: 'static>(self, read: fn(Reply) -> Result<T>) -> BoxFuture<'static, Result<T>> {
        let finished = self.finish();
        Box::pin(async move {
            let (target, operation) = finished?;
            read(target.operate(&operation).await?)
        })
    }
}

impl<C, S> Bucket<C, S> {
    fn write<K>(&self, code: u8, key: Result<Key>, argument: Result<Body>) -> Write<K, C> {
        let (target, mut flaw) = (self.target.clone(), Flaw::default());
        let (key, argument) = (flaw.note(key), flaw.note(argument));
        Write { draft: Draft { target, code, key, argument, expiry: None, condition: None, flaw }, types: PhantomData }
    }

    /// Stores a value, and returns its version, or `None` in a transaction. It removes an earlier expiry.
    pub fn put<T: ?Sized>(&self, key: impl ToKey, value: &T) -> Write<Put, C>
    where
        C: Encode<T>,
    {
        self.write(operation::PUT, whole_key(key), C::encode(value).map(|stored| body![stored]))
    }

    /// Deletes a key, and returns whether it existed.
    pub fn delete(&self, key: impl ToKey) -> Write<Delete, C> {
        self.write(operation::DELETE, whole_key(key), Ok(body![]))
    }

    /// Adds to a counter, which starts at 0, and returns the sum.
    pub fn increment(&self, key: impl ToKey, by: i64) -> Write<Increment, C> {
        self.write(operation::INCREMENT, whole_key(key), Ok(body![by]))
    }
}

impl<C> Bucket<C> {
    /// Begins a condition on a key that an atomic batch does not write.
    pub fn check(&self, key: impl ToKey) -> Write<Check, C> {
        self.write(operation::CHECK, whole_key(key), Ok(body![]))
    }

    /// Begins an empty batch.
    pub fn batch(&self) -> Batch {
        Batch { target: self.target.clone(), operations: Vec::new(), is_atomic: false, flaw: Flaw::default() }
    }
}

/// A write takes one condition. If that fails, nothing changes, and the code is [`Conflict`](crate::Code::Conflict).
impl<K: Conditional, C> Write<K, C> {
    fn only_if(mut self, condition: Result<Body>) -> Self {
        let is_second = self.draft.condition.is_some();
        let condition =
            if is_second { Err(Error::invalid("a write takes one condition, not several")) } else { condition };
        self.draft.condition = Some(self.draft.flaw.note(condition));
        self
    }

    /// Requires that the key is absent.
    pub fn if_absent(self) -> Self {
        self.only_if(Ok(body![1_u8]))
    }

    /// Requires that the key exists.
    pub fn if_present(self) -> Self {
        self.only_if(Ok(body![2_u8]))
    }

    /// Requires that the key has this version. With `None`, the key must be absent.
    pub fn if_version(self, version: impl Into<Option<u64>>) -> Self {
        self.only_if(Ok(version.into().map_or(body![1_u8], |version| body![3_u8, version])))
    }

    /// Requires that the key has the same bytes as this value.
    pub fn if_value<T: ?Sized>(self, value: &T) -> Self
    where
        C: Encode<T>,
    {
        self.only_if(C::encode(value).map(|stored| body![4_u8, stored]))
    }
}

/// A put takes one expiry.
impl<C> Write<Put, C> {
    fn expiring(mut self, expiry: Result<Body>) -> Self {
        let is_second = self.draft.expiry.is_some();
        let expiry = if is_second { Err(Error::invalid("a put takes one expiry, not several")) } else { expiry };
        self.draft.expiry = Some(self.draft.flaw.note(expiry));
        self
    }

    /// Lets the key expire after this time.
    pub fn ttl(self, ttl: Duration) -> Self {
        self.expiring(expiry_after(ttl))
    }

    /// Lets the key expire at this time.
    pub fn expires_at(self, time: SystemTime) -> Self {
        self.expiring(expiry_at(time))
    }

    /// Keeps the expiry that the key has.
    pub fn keep_ttl(self) -> Self {
        self.expiring(Ok(body![1_u8]))
    }
}

macro_rules! awaited {
    ($($kind:ty => $output:ty, $read:expr;)*) => {$(
        impl<C> IntoFuture for Write<$kind, C> {
            type Output = Result<$output>;
            type IntoFuture = BoxFuture<'static, Self::Output>;

            fn into_future(self) -> Self::IntoFuture {
                self.draft.run($read)
            }
        }
    )*};
}

awaited! {
    Put => Option<u64>, version_of;
    Delete => bool, |answer| answer.expect(reply::FLAG)?.flag();
    Increment => i64, |answer| answer.expect(reply::INTEGER)?.int();
}

fn version_of(answer: Reply) -> Result<Option<u64>> {
    let mut fields = answer.expect(reply::DONE)?;
    let _durability = fields.skip()?;
    fields.optional(Fields::int)
}

/// Writes to one bucket that are sent together. Await it to get the result of each, in their order.
///
/// A condition that does not hold is the result of its write. Any other error fails the batch, and has all
/// [`results`](Error::results). The writes of one key take effect in their order.
/// After a timeout, the remaining writes are not sent.
#[derive(Debug)]
#[must_use = "nothing is sent until this is awaited"]
pub struct Batch {
    target: Arc<Target>,
    operations: Vec<Operation>,
    is_atomic: bool,
    flaw: Flaw,
}

impl Batch {
    /// Adds a write of the same bucket. The timeout and the level are those of the batch's handle.
    pub fn push<K, C>(mut self, write: Write<K, C>) -> Self {
        let operation = write.draft.finish().and_then(|(target, operation)| {
            let is_same = target.name == self.target.name && Arc::ptr_eq(&target.db.caller, &self.target.db.caller);
            match is_same && target.transaction.is_none() {
                true => Ok(Some(operation)),
                false => Err(Error::invalid("a batch takes only writes of its own bucket, outside a transaction")),
            }
        });
        self.operations.extend(self.flaw.note(operation));
        self
    }

    /// Makes the batch one transaction. If a write or a condition fails, the whole batch fails, and nothing is written.
    pub fn atomic(self) -> Self {
        Self { is_atomic: true, ..self }
    }

    async fn commit(self) -> Result<Vec<Result<Answer>>> {
        let Self { target, operations, is_atomic, flaw } = self;
        flaw.check()?;
        let mut outcomes = Vec::new();
        if is_atomic && let Some(first) = operations.first() {
            target.db.caller.count_writes(&target.name, 1);
            let rest = body![true, Body::of(operations.iter().map(Operation::body)), false];
            let results = target.write(request::BATCH, &first.key, rest).await?.expect(reply::RESULTS)?.results()?;
            if results.len() != operations.len() {
                return Err(Error::protocol("the node answers a batch with the wrong number of results"));
            }
            outcomes.extend(results.into_iter().map(Ok));
        } else if operations.iter().any(|one| one.code == operation::CHECK) {
            return Err(Error::invalid("a batch with a check must be atomic"));
        }
        while outcomes.len() < operations.len() {
            let wave = target.wave(&operations[outcomes.len()..]).await;
            let is_late =
                wave.iter().any(|one| one.as_ref().is_err_and(|error| error.code() == Code::DeadlineExceeded));
            outcomes.extend(wave);
            if is_late {
                // Each further wave would wait as long again.
                outcomes.resize_with(operations.len(), || Err(Error::too_late(false, None)));
            }
        }
        let results = outcomes.into_iter().map(|outcome| Answer::read(outcome?, 0)).collect();
        if is_atomic { Ok(results) } else { Error::check_steps(results) }
    }
}

impl IntoFuture for Batch {
    type Output = Result<Vec<Result<Answer>>>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.target.db.clone().whole(self.commit()))
    }
}
