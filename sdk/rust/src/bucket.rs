//! The handle of a bucket, with the calls on single keys.

use std::collections::HashSet;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;

use crate::codec::decode;
use crate::database::bounded;
use crate::key::whole_key;
use crate::transport::{Effect, Request, Route, Scope};
use crate::wire::{Body, Operation, Reply, expiry_after, expiry_at, milliseconds, operation, reply, request};
use crate::{Database, Decode, Error, Json, Key, Raw, Result, ToKey, Transaction};

const WAVE_CALLS_MAX: usize = 128;
const LIST_DEPTH_MAX: u32 = 8;

/// The number of replicas that must answer in a quorum bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// One replica.
    One,
    /// A majority.
    Quorum,
    /// A majority in the rack of the nodes that `connect` was given.
    LocalQuorum,
    /// All replicas.
    All,
}

/// The way in which `get` reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Read {
    /// The leader confirms with a majority that it still leads.
    #[default]
    Linearizable,
    /// The leader relies on its lease, and so on the clocks.
    Lease,
    /// Any replica answers, after it has caught up with the leader.
    Follower,
    /// Any replica answers, with a value that is at most this old.
    Stale(Duration),
}

/// A value from [`Bucket::get_versioned`].
#[derive(Clone, Debug, PartialEq)]
pub struct Versioned<T> {
    /// The value.
    pub value: T,
    /// A number that grows with every write of the key, for `if_version`.
    pub version: u64,
    /// The time at which the key expires.
    pub expires_at: Option<SystemTime>,
}

/// The result of [`Bucket::call`], or of a step of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Answer {
    /// The command has succeeded, and has no result.
    Done,
    /// The key is absent.
    Absent,
    /// Whether the key of a delete existed.
    Flag(bool),
    /// An integer.
    Integer(i64),
    /// Bytes, to which no codec was applied.
    Bytes(Vec<u8>),
    /// Several results.
    List(Vec<Answer>),
}

impl Answer {
    pub(crate) fn read(answer: Reply, depth: u32) -> Result<Self> {
        let answer = answer.checked()?;
        let mut fields = answer.expect(answer.kind)?;
        Ok(match answer.kind {
            reply::DONE => Self::Done,
            reply::ABSENT => Self::Absent,
            reply::FLAG => Self::Flag(fields.flag()?),
            reply::INTEGER => Self::Integer(fields.int()?),
            reply::LIST if depth < LIST_DEPTH_MAX => {
                Self::List(fields.results()?.into_iter().map(|one| Self::read(one, depth + 1)).collect::<Result<_>>()?)
            }
            _ => Self::Bytes(answer.expect(reply::VALUE)?.bin()?.to_vec()),
        })
    }
}

/// All of a handle except its types, so that the code behind the calls is compiled once.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub db: Database,
    pub name: String,
    pub level: Option<&'static str>,
    pub read: Read,
    pub transaction: Option<Transaction>,
}

impl Target {
    pub fn route<'a>(&'a self, scope: Scope<'a>) -> Route<'a> {
        Route { bucket: &self.name, scope, level: self.level }
    }

    pub async fn operate(&self, operation: &Operation) -> Result<Reply> {
        if operation.code != operation::GET {
            self.db.caller.count_writes(&self.name, 1);
        }
        if let Some(transaction) = &self.transaction {
            return Box::pin(transaction.step(&self.name, operation)).await;
        }
        if operation.code != operation::GET {
            let rest = body![operation.body(), operation.code == operation::PUT];
            return self.write(request::OPERATION, &operation.key, rest).await;
        }
        let (mode, stale_ms) = match self.read {
            Read::Linearizable => (1_u8, 0),
            Read::Lease => (2, 0),
            Read::Follower => (3, 0),
            Read::Stale(most) => (4, milliseconds(bounded(most))),
        };
        let has_one_node = mode <= 2 || self.db.caller.nodes.is_quorum(&self.name);
        let route = self.route(if has_one_node { Scope::Key(&operation.key.0) } else { Scope::Anywhere });
        let fields = body![self.name, mode, stale_ms, None::<Body>, operation.body(), false];
        let request = Request { kind: request::OPERATION, effect: Effect::Read, route, fields };
        self.db.caller.call(request, self.db.deadline()).await
    }

    /// Sends an operation or a batch exactly once. `rest` has the fields that follow `once`.
    pub async fn write(&self, kind: u8, key: &Key, rest: Body) -> Result<Reply> {
        let (route, fields) = (self.route(Scope::Key(&key.0)), body![self.name, 1_u8, 0_u8]);
        self.db.caller.call(Request { kind, effect: Effect::Write(rest), route, fields }, self.db.deadline()).await
    }

    /// Sends a request about the whole bucket. `more` has the fields that follow its name.
    pub async fn ask(&self, effect: Effect, kind: u8, more: Body) -> Result<Reply> {
        let (route, fields) = (self.route(Scope::All), body![self.name].then(&more));
        self.db.caller.call(Request { kind, effect, route, fields }, self.db.deadline()).await
    }

    /// Sends the first operations together, each to its leader, and returns their outcomes. A wave ends before the
    /// second write of a key, because a retry could reverse the two.
    pub async fn wave(&self, operations: &[Operation]) -> Vec<Result<Reply>> {
        let mut written = HashSet::new();
        let wave = operations.iter().take(WAVE_CALLS_MAX);
        let wave: Vec<_> = wave.take_while(|one| one.code == operation::GET || written.insert(&one.key)).collect();
        join_all(Vec::from_iter(wave.into_iter().map(|one| self.operate(one)))).await
    }
}

/// The scope of a bucket from [`Database::bucket`].
#[derive(Debug)]
pub enum Standalone {}

/// The scope of a bucket from [`Transaction::bucket`]. Its calls see the writes of the transaction.
#[derive(Debug)]
pub enum InTransaction {}

/// A handle of a bucket, with the codec `C` of its values. Clones are cheap.
pub struct Bucket<C = Json, S = Standalone> {
    pub(crate) target: Arc<Target>,
    types: PhantomData<fn() -> (C, S)>,
}

impl<C, S> Clone for Bucket<C, S> {
    fn clone(&self) -> Self {
        self.with_codec()
    }
}

impl<C, S> fmt::Debug for Bucket<C, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Bucket").field("name", &self.name()).finish_non_exhaustive()
    }
}

impl Database {
    /// Returns a handle, and sends nothing. The bucket must exist when the handle is used.
    pub fn bucket(&self, name: impl Into<String>) -> Bucket {
        Bucket::new(self.clone(), name.into(), None)
    }
}

impl Transaction {
    /// Returns a handle whose calls are part of this transaction.
    pub fn bucket(&self, name: impl Into<String>) -> Bucket<Json, InTransaction> {
        Bucket::new(self.db().clone(), name.into(), Some(self.clone()))
    }
}

fn value_of<C: Decode<T>, T>(key: &Key, answer: Reply) -> Result<Option<T>> {
    if answer.kind == reply::ABSENT {
        return Ok(None);
    }
    decode::<C, T>(key, answer.expect(reply::VALUE)?.bin()?.to_vec()).map(Some)
}

impl<C, S> Bucket<C, S> {
    fn new(db: Database, name: String, transaction: Option<Transaction>) -> Self {
        let target = Target { db, name, level: None, read: Read::default(), transaction };
        Self { target: Arc::new(target), types: PhantomData }
    }

    /// The name of the bucket.
    pub fn name(&self) -> &str {
        &self.target.name
    }

    /// Returns a handle with another codec.
    pub fn with_codec<D>(&self) -> Bucket<D, S> {
        Bucket { target: self.target.clone(), types: PhantomData }
    }

    /// Returns a handle that stores text and bytes unchanged.
    pub fn raw(&self) -> Bucket<Raw, S> {
        self.with_codec()
    }

    /// Returns the value, or `None` if the key is absent.
    pub async fn get<T>(&self, key: impl ToKey) -> Result<Option<T>>
    where
        C: Decode<T>,
    {
        let get = Operation::get(key, false)?;
        value_of::<C, T>(&get.key, self.target.operate(&get).await?)
    }

    /// Lets the key expire after this time. Returns whether the key exists.
    pub async fn expire(&self, key: impl ToKey, ttl: Duration) -> Result<bool> {
        self.flag(operation::EXPIRE, whole_key(key)?, body![expiry_after(ttl)?, 1_u8]).await
    }

    /// Lets the key expire at this time. Returns whether the key exists.
    pub async fn expire_at(&self, key: impl ToKey, time: SystemTime) -> Result<bool> {
        self.flag(operation::EXPIRE, whole_key(key)?, body![expiry_at(time)?, 1_u8]).await
    }

    /// Removes the expiry, and returns whether the key had one.
    pub async fn persist(&self, key: impl ToKey) -> Result<bool> {
        self.flag(operation::PERSIST, whole_key(key)?, body![]).await
    }

    async fn flag(&self, code: u8, key: Key, fields: Body) -> Result<bool> {
        self.target.operate(&Operation { code, key, fields }).await?.expect(reply::FLAG)?.flag()
    }

    /// Runs any command on one key by its Redis name, such as `call("setrange", key, &["6", "there"])`.
    pub async fn call(&self, name: &str, key: impl ToKey, arguments: &[impl AsRef<[u8]>]) -> Result<Answer> {
        let fields = body![name, Body::of(arguments.iter().map(|one| one.as_ref()))];
        let call = Operation { code: operation::CALL, key: whole_key(key)?, fields };
        Answer::read(self.target.operate(&call).await?, 0)
    }
}

impl<C> Bucket<C> {
    fn with(&self, change: impl FnOnce(&mut Target)) -> Self {
        let mut bucket = self.clone();
        change(Arc::make_mut(&mut bucket.target));
        bucket
    }

    /// Returns a handle whose calls have another timeout. In a scan or a query, it applies to each page.
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        self.with(|target| target.db.timeout = bounded(timeout))
    }

    /// Returns a handle whose calls on a quorum bucket have this level instead of the bucket's.
    pub fn with_level(&self, level: Level) -> Self {
        let name = match level {
            Level::One => "one",
            Level::Quorum => "quorum",
            Level::LocalQuorum => "local_quorum",
            Level::All => "all",
        };
        self.with(|target| target.level = Some(name))
    }

    /// Returns a handle that reads in another way.
    pub fn with_read(&self, read: Read) -> Self {
        self.with(|target| target.read = read)
    }

    /// Returns the value with its version and its expiry. This read is always linearizable.
    pub async fn get_versioned<T>(&self, key: impl ToKey) -> Result<Option<Versioned<T>>>
    where
        C: Decode<T>,
    {
        let get = Operation::get(key, true)?;
        let answer = self.target.operate(&get).await?;
        if answer.kind == reply::ABSENT {
            return Ok(None);
        }
        let mut fields = answer.expect(reply::VALUE)?;
        let value = decode::<C, T>(&get.key, fields.bin()?.to_vec())?;
        Ok(Some(Versioned { value, expires_at: fields.expiry()?, version: fields.int()? }))
    }

    /// Returns the values in the order of the keys. They are read separately, not at one moment.
    pub async fn get_many<T>(&self, keys: impl IntoIterator<Item = impl ToKey>) -> Result<Vec<Option<T>>>
    where
        C: Decode<T>,
    {
        let gets = keys.into_iter().map(|key| Operation::get(key, false)).collect::<Result<Vec<_>>>()?;
        let waves = async {
            let mut values = Vec::with_capacity(gets.len());
            while values.len() < gets.len() {
                for outcome in self.target.wave(&gets[values.len()..]).await {
                    values.push(value_of::<C, T>(&gets[values.len()].key, outcome?)?);
                }
            }
            Ok(values)
        };
        self.target.db.clone().whole(waves).await
    }

    /// Like `get` in a ledger or a state bucket, but the value comes from a proof. The client needs
    /// [`trust`](crate::Connect::trust). A proof that fails has the code [`Proof`](crate::Code::Proof).
    pub async fn get_verified<T>(&self, key: impl ToKey) -> Result<Option<T>>
    where
        C: Decode<T>,
    {
        let (key, Target { db, name, .. }) = (whole_key(key)?, &*self.target);
        let read = db.clone().whole(db.verifier.read(&db.caller, db.timeout, name, &key.0));
        let stored = tokio::time::timeout(db.timeout, read).await;
        stored.map_err(|_| Error::too_late(false, None))??.map(|stored| decode::<C, T>(&key, stored)).transpose()
    }
}

impl<C> Bucket<C, InTransaction> {
    /// Locks keys until the transaction ends, so that it need not run again because of them.
    pub async fn lock(&self, keys: impl IntoIterator<Item = impl ToKey>) -> Result<()> {
        self.take_locks(false, keys).await
    }

    /// Like `lock`, but other transactions may hold shared locks of the same keys.
    pub async fn lock_shared(&self, keys: impl IntoIterator<Item = impl ToKey>) -> Result<()> {
        self.take_locks(true, keys).await
    }

    async fn take_locks(&self, is_shared: bool, keys: impl IntoIterator<Item = impl ToKey>) -> Result<()> {
        let keys = keys.into_iter().try_fold(body![], |keys, key| whole_key(key).map(|key| keys.and(&key.0)))?;
        let Some(transaction) = &self.target.transaction else {
            return Err(Error::invalid("a lock needs a transaction"));
        };
        transaction.ask(request::LOCK, body![self.name(), is_shared, keys]).await.map(drop)
    }
}
