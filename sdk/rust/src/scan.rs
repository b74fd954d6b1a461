//! Scans and counts of a range of keys.

use std::sync::Arc;
use std::time::SystemTime;

use futures_util::stream::{self, BoxStream, Stream, StreamExt, TryStreamExt};

use crate::bucket::Target;
use crate::codec::decode;
use crate::error::Flaw;
use crate::key::ESCAPE;
use crate::transport::{Effect, Pages, Scope};
use crate::wire::{Body, Fields, INT_MAX, reply, request};
use crate::{Bucket, Decode, Json, Key, Result, Standalone, ToKey};

const CREDITS: u8 = 2;

/// A key with its value.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry<T> {
    /// The key.
    pub key: Key,
    /// The value.
    pub value: T,
    /// The time at which the key expires.
    pub expires_at: Option<SystemTime>,
}

/// The stream of a scan or a query. A value that cannot be decoded is an error that the stream survives, and any other
/// error is its last item. Dropping the stream ends the request.
pub type Entries<T> = BoxStream<'static, Result<Entry<T>>>;

pub(crate) type Stored = Entry<Vec<u8>>;

impl Stored {
    pub(crate) fn read(row: &mut Fields) -> Result<Self> {
        Ok(Self { key: Key(row.bin()?.to_vec()), expires_at: row.expiry()?, value: row.bin()?.to_vec() })
    }

    pub(crate) fn decoded<C: Decode<T>, T>(self) -> Result<Entry<T>> {
        Ok(Entry { value: decode::<C, T>(&self.key, self.value)?, key: self.key, expires_at: self.expires_at })
    }
}

pub(crate) fn flattened(pages: impl Stream<Item = Result<Vec<Stored>>> + Send + 'static) -> Entries<Vec<u8>> {
    pages.map_ok(|page| stream::iter(page.into_iter().map(Ok))).try_flatten().boxed()
}

pub(crate) fn decoded<C: Decode<T>, T: 'static>(entries: Entries<Vec<u8>>) -> Entries<T> {
    let convert: fn(Stored) -> Result<Entry<T>> = Stored::decoded::<C, T>;
    entries.map(move |entry| convert(entry?)).boxed()
}

/// The part of a scan that has not been read yet.
#[derive(Debug, Default)]
struct Range {
    prefix: Key,
    /// The first key, and whether it is included.
    lower: Option<(Key, bool)>,
    /// The first key beyond the range.
    upper: Option<Key>,
    is_reverse: bool,
    left: Option<u64>,
}

impl Range {
    fn bounds(&self) -> Body {
        let lower = self.lower.as_ref().map(|(key, is_included)| body![key.0, is_included]);
        body![self.prefix.0, lower, self.upper.as_ref().map(|key| body![key.0, false])]
    }

    async fn next_page(&mut self, target: &Target, pages: &mut Pages, keys_only: bool) -> Result<Vec<Stored>> {
        let fields = self.bounds().and(&self.is_reverse).and(&keys_only).and(&self.left.unwrap_or(0));
        let (is_last, entries) = if let Some(transaction) = &target.transaction {
            let page = transaction.ask(request::RANGE, body![target.name].then(&fields)).await?;
            let mut fields = page.expect(reply::ENTRIES)?;
            let (is_cut, entries) = (fields.flag()?, fields.rows(Stored::read)?);
            (!is_cut || entries.is_empty(), entries)
        } else {
            let fields = fields.then(&body![0_u8, CREDITS]);
            let page = pages.next(target.route(Scope::All), &fields, Some(target.db.timeout)).await?;
            let mut fields = page.expect(reply::PAGE)?;
            (fields.flag()?, fields.rows(Stored::read)?)
        };
        self.left = if is_last { Some(0) } else { self.left.map(|left| left.saturating_sub(entries.len() as u64)) };
        match entries.last() {
            Some(last) if self.is_reverse => self.upper = Some(last.key.clone()),
            Some(last) => self.lower = Some((last.key.clone(), false)),
            None => {}
        }
        Ok(entries)
    }
}

/// A range of keys, from [`Bucket::scan`].
#[derive(Debug)]
#[must_use = "nothing is read until `entries`, `keys` or `count` is used"]
pub struct Scan<C = Json, S = Standalone> {
    bucket: Bucket<C, S>,
    range: Range,
    is_tuple: bool,
    flaw: Flaw,
}

impl<C, S> Bucket<C, S> {
    /// Begins a scan of all keys in their byte order. The methods of [`Scan`] narrow it.
    pub fn scan(&self) -> Scan<C, S> {
        Scan { bucket: self.clone(), range: Range::default(), is_tuple: false, flaw: Flaw::default() }
    }
}

impl<C, S> Scan<C, S> {
    /// Takes only the keys with this prefix.
    pub fn prefix<K: ToKey>(mut self, prefix: K) -> Self {
        (self.range.prefix, self.is_tuple) = (self.flaw.note(prefix.to_key()), K::IS_TUPLE);
        self
    }

    /// Takes only this key and higher ones.
    pub fn start(mut self, start: impl ToKey) -> Self {
        self.range.lower = Some((self.flaw.note(start.to_key()), true));
        self
    }

    /// Takes only the keys below this one.
    pub fn end(mut self, end: impl ToKey) -> Self {
        self.range.upper = Some(self.flaw.note(end.to_key()));
        self
    }

    /// Begins at the highest key.
    pub fn reverse(mut self) -> Self {
        self.range.is_reverse = true;
        self
    }

    /// Ends after this many keys.
    pub fn limit(mut self, limit: u64) -> Self {
        self.range.left = Some(limit.min(INT_MAX));
        self
    }

    /// Returns the keys with their values.
    pub fn entries<T: 'static>(self) -> Entries<T>
    where
        C: Decode<T>,
    {
        decoded::<C, T>(self.stream(false))
    }

    /// Returns only the keys. The node sends no values.
    pub fn keys(self) -> BoxStream<'static, Result<Key>> {
        self.stream(true).map_ok(|entry| entry.key).boxed()
    }

    fn finish(mut self) -> Result<(Arc<Target>, Range)> {
        self.flaw.check()?;
        if self.is_tuple {
            // The bytes of ("a",) also begin those of ("a\0",), where the escape follows them.
            let end = Key([self.range.prefix.as_bytes(), &[ESCAPE]].concat());
            self.range.upper = self.range.upper.into_iter().chain([end]).min();
        }
        Ok((self.bucket.target, self.range))
    }

    fn stream(self, keys_only: bool) -> Entries<Vec<u8>> {
        match self.finish() {
            Ok((target, range)) => stream_of(target, range, keys_only),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }
}

fn stream_of(target: Arc<Target>, range: Range, keys_only: bool) -> Entries<Vec<u8>> {
    let pages = Pages::new(target.db.caller.clone(), request::SCAN, CREDITS);
    flattened(stream::try_unfold((target, range, pages), move |(target, mut range, mut pages)| async move {
        if range.left == Some(0) {
            return Ok(None);
        }
        Ok(Some((range.next_page(&target, &mut pages, keys_only).await?, (target, range, pages))))
    }))
}

impl<C> Scan<C> {
    /// Returns the number of keys, which the node counts.
    pub async fn count(self) -> Result<u64> {
        let (target, range) = self.finish()?;
        let counted = target.ask(Effect::Read, request::COUNT, range.bounds()).await?;
        Ok(counted.expect(reply::INTEGER)?.int::<u64>()?.min(range.left.unwrap_or(u64::MAX)))
    }
}
