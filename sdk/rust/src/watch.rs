//! Watches, which follow the changes of a key or a prefix, and resume by themselves after a failure.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime};

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, Stream, StreamExt};

use crate::bucket::Target;
use crate::codec::decode;
use crate::key::{ESCAPE, whole_key};
use crate::transport::{Pages, Scope};
use crate::wire::{Fields, reply, request};
use crate::{Bucket, Decode, Error, Key, Result, ToKey};

const CREDITS: u8 = 32;

/// The kind of an [`Event`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The key was written.
    Put,
    /// The key was deleted.
    Delete,
    /// The key has expired.
    Expire,
}

/// A change of a key.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Event<T> {
    /// The kind of the change.
    pub change: Change,
    /// The key.
    pub key: Key,
    /// The new value of a put.
    pub value: Option<T>,
    /// The earlier value, if there was one and the watch has asked for it.
    pub previous: Option<T>,
    /// The time at which the key expires.
    pub expires_at: Option<SystemTime>,
    /// The version of the change.
    pub version: u64,
    /// A watch with this token as `since` continues after this event.
    pub token: String,
}

type Stored = Event<Vec<u8>>;

impl Stored {
    pub(crate) fn read(row: &mut Fields) -> Result<Self> {
        let change = match row.int::<u64>()? {
            1 => Change::Put,
            2 => Change::Delete,
            3 => Change::Expire,
            other => return Err(Error::protocol(format!("a change has the unknown type {other}"))),
        };
        Ok(Self {
            change,
            key: Key(row.bin()?.to_vec()),
            value: row.optional(Fields::bin)?.map(Vec::from),
            previous: row.optional(Fields::bin)?.map(Vec::from),
            expires_at: row.expiry()?,
            version: row.int()?,
            token: row.text()?.into(),
        })
    }

    fn decoded<C: Decode<T>, T>(self) -> Result<Event<T>> {
        let Self { change, key, value, previous, expires_at, version, token } = self;
        let convert = |stored: Option<Vec<u8>>| stored.map(|stored| decode::<C, T>(&key, stored)).transpose();
        Ok(Event { change, value: convert(value)?, previous: convert(previous)?, key, expires_at, version, token })
    }
}

/// The events of one reply, and the token that follows them.
type Page = (Vec<Stored>, String);

struct Feed {
    target: Arc<Target>,
    pages: Pages,
    key: Result<Key>,
    is_prefix: bool,
    is_tuple: bool,
    since: Option<String>,
    has_previous: bool,
}

impl Feed {
    async fn next(&mut self, limit: Option<Duration>) -> Result<Page> {
        let key = self.key.as_ref().map_err(Error::clone)?.as_bytes();
        let rest = body![key, self.is_prefix, self.since, self.has_previous, CREDITS];
        let page = self.pages.next(self.target.route(Scope::Anywhere), &rest, limit).await?;
        let mut fields = page.expect(reply::CHANGES)?;
        let (token, mut events) = (fields.text()?, fields.rows(Stored::read)?);
        // The node compares bytes, so it also sends ("a\0",) for the prefix ("a",).
        events.retain(|event| !self.is_tuple || event.key.0.get(key.len()) != Some(&ESCAPE));
        self.since = Some(token.into());
        Ok((events, token.into()))
    }
}

impl<C> Bucket<C> {
    /// Follows the changes of a key. The bucket needs the setting `changes`.
    pub fn watch<T>(&self, key: impl ToKey) -> StartWatch<T>
    where
        C: Decode<T>,
    {
        self.start_watch(whole_key(key), false, false)
    }

    /// Follows the changes of all keys with a prefix, which may be empty.
    pub fn watch_prefix<T>(&self, prefix: impl ToKey) -> StartWatch<T>
    where
        C: Decode<T>,
    {
        self.start_watch(prefix.to_key(), true, is_tuple(&prefix))
    }

    fn start_watch<T>(&self, key: Result<Key>, is_prefix: bool, is_tuple: bool) -> StartWatch<T>
    where
        C: Decode<T>,
    {
        let (target, pages) = (self.target.clone(), Pages::new(self.target.db.caller.clone(), request::WATCH, CREDITS));
        let feed = Feed { target, pages, key, is_prefix, is_tuple, since: None, has_previous: false };
        StartWatch { feed, convert: Stored::decoded::<C, T> }
    }
}

fn is_tuple<K: ToKey>(_: &K) -> bool {
    K::IS_TUPLE
}

/// The options of a watch. Await it to get the [`Watch`], which then misses no change.
#[must_use = "the watch starts only when this is awaited"]
pub struct StartWatch<T> {
    feed: Feed,
    convert: fn(Stored) -> Result<Event<T>>,
}

impl<T> StartWatch<T> {
    /// Begins after this token instead of now.
    pub fn since(mut self, token: impl Into<String>) -> Self {
        self.feed.since = Some(token.into());
        self
    }

    /// Adds the earlier value to each event.
    pub fn with_previous(mut self) -> Self {
        self.feed.has_previous = true;
        self
    }
}

impl<T: 'static> IntoFuture for StartWatch<T> {
    type Output = Result<Watch<T>>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { mut feed, convert } = self;
        Box::pin(async move {
            let since = feed.since.clone();
            let (events, end) = feed.next(Some(feed.target.db.timeout)).await?;
            let token = since.filter(|_| !events.is_empty()).unwrap_or_else(|| end.clone());
            Ok(Watch { pages: pages_of(feed), events: events.into_iter(), token, end, convert })
        })
    }
}

fn pages_of(feed: Feed) -> BoxStream<'static, Result<Page>> {
    stream::try_unfold(feed, |mut feed| async move { Ok(Some((feed.next(None).await?, feed))) }).boxed()
}

/// A stream of changes, which waits for a cluster that is down. Dropping it ends the watch.
///
/// A value that cannot be decoded is an error that the stream survives. Any other error is its last item.
#[must_use = "a stream does nothing unless it is polled"]
pub struct Watch<T> {
    pages: BoxStream<'static, Result<Page>>,
    events: std::vec::IntoIter<Stored>,
    token: String,
    /// The token after all of `events`.
    end: String,
    convert: fn(Stored) -> Result<Event<T>>,
}

impl<T> Watch<T> {
    /// A watch with this token as `since` continues after the last item of this one.
    pub fn token(&self) -> &str {
        if self.events.len() == 0 { &self.end } else { &self.token }
    }
}

impl<T> Stream for Watch<T> {
    type Item = Result<Event<T>>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(event) = self.events.next() {
                self.token.clone_from(&event.token);
                return Poll::Ready(Some((self.convert)(event)));
            }
            let Some((events, end)) = ready!(self.pages.poll_next_unpin(context)?) else { return Poll::Ready(None) };
            (self.events, self.end) = (events.into_iter(), end);
        }
    }
}

impl<T> fmt::Debug for Watch<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Watch").field("token", &self.token()).finish_non_exhaustive()
    }
}
