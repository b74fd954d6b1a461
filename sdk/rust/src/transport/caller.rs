//! Executes calls: finds the connection, sends, and repeats where that is safe, until an answer or the deadline.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::connection::Subscription;
use super::nodes::Nodes;
use super::open_calls::{OpenCalls, Wait};
use super::routes::{Place, Route, Scope};
use super::sessions::{Sessions, TTL};
use super::{Connection, Dial, Grant, pause_of};
use crate::wire::{Body, Reply, milliseconds, reply, request};
use crate::{Code, Error, Result, Retry, lock};

/// A bucket that was dropped and created again has another place.
const PLACE_AGE_MAX: Duration = Duration::from_secs(60);
const PLACES_MAX: usize = 4096;
/// The timeout of the requests that the client makes for itself.
const OWN_TIMEOUT: Duration = Duration::from_secs(1);

pub enum Effect {
    /// It may be repeated at any time.
    Read,
    /// It is repeated under the same session and sequence. The body has the fields that follow `once`.
    Write(Body),
    /// It is repeated only if it was certainly not executed.
    Admin,
}

pub struct Request<'a> {
    pub kind: u8,
    pub effect: Effect,
    pub route: Route<'a>,
    /// The fields that follow `deadlineMs`.
    pub fields: Body,
}

pub fn remaining_ms(deadline: Instant) -> Option<u64> {
    Some(milliseconds(deadline.duration_since(Instant::now()))).filter(|ms| *ms > 0)
}

pub struct Caller {
    pub nodes: Arc<Nodes>,
    pub calls: OpenCalls,
    is_exactly_once: bool,
    sessions: Arc<Sessions>,
    opening: tokio::sync::Mutex<()>,
    /// The place of each bucket, with the time at which it is asked for again.
    places: Mutex<HashMap<String, (Option<Place>, Instant)>>,
    write_counts: Mutex<HashMap<String, u64>>,
}

impl Drop for Caller {
    fn drop(&mut self) {
        self.nodes.close();
    }
}

impl Caller {
    pub fn new(dial: Dial, is_exactly_once: bool) -> Arc<Self> {
        let (calls, sessions, opening, places, write_counts) = Default::default();
        Arc::new(Self { nodes: Nodes::new(dial), calls, is_exactly_once, sessions, opening, places, write_counts })
    }

    /// Adds to the number of this client's writes to a bucket, and returns the sum.
    pub fn count_writes(&self, bucket: &str, more: u64) -> u64 {
        *lock(&self.write_counts).entry(bucket.into()).and_modify(|count| *count += more).or_insert(more)
    }

    /// Performs a request that any node may answer.
    pub async fn ask(self: &Arc<Self>, effect: Effect, kind: u8, fields: Body, deadline: Instant) -> Result<Reply> {
        self.call(Request { kind, effect, route: Route::ANY, fields }, deadline).await
    }

    /// Performs a read that any node may answer, if possible at another one than this.
    pub async fn ask_besides(
        self: &Arc<Self>,
        node: &Arc<str>,
        kind: u8,
        fields: Body,
        deadline: Instant,
    ) -> Result<Reply> {
        let _open = self.calls.begin(Wait::Until(deadline))?;
        let attempts = Attempts { avoided: vec![node.clone()], ..Attempts::default() };
        self.execute(Request { kind, effect: Effect::Read, route: Route::ANY, fields }, attempts, deadline).await
    }

    /// Returns the reply, which is no error.
    pub async fn call(self: &Arc<Self>, request: Request<'_>, deadline: Instant) -> Result<Reply> {
        let _open = self.calls.begin(Wait::Until(deadline))?;
        self.execute(request, Attempts::default(), deadline).await
    }

    /// Performs a request of the client itself, which `close` neither refuses nor waits for.
    async fn ask_own(self: &Arc<Self>, effect: Effect, kind: u8, fields: Body, deadline: Instant) -> Result<Reply> {
        self.execute(Request { kind, effect, route: Route::ANY, fields }, Attempts::default(), deadline).await
    }

    async fn execute(self: &Arc<Self>, request: Request<'_>, attempts: Attempts, deadline: Instant) -> Result<Reply> {
        let mut call = Call { caller: self, request, attempts, is_sent: false, doubt: None };
        let error = match timeout_at(deadline, call.run(deadline)).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => error,
            Err(_) => Error::too_late(call.is_sent, call.attempts.last.as_ref()),
        };
        Err(match call.doubt {
            Some(doubt) if error.retry() != Retry::Unknown && !is_of_command(&error) => match error.code() {
                Code::DeadlineExceeded => Error::too_late(true, Some(&doubt)),
                _ => {
                    let message = format!("{}; before that {doubt}", error.message());
                    error.restated(Retry::Unknown, message)
                }
            },
            _ => error,
        })
    }

    /// Waits for a free sequence, and opens another session if all are full.
    pub async fn grant(self: &Arc<Self>, deadline: Instant) -> Result<Grant> {
        match self.sessions.grant() {
            Some(grant) => Ok(grant),
            None => self.wait_for_grant(deadline).await,
        }
    }

    fn wait_for_grant(self: &Arc<Self>, deadline: Instant) -> BoxFuture<'_, Result<Grant>> {
        Box::pin(async move {
            let _turn = self.opening.lock().await;
            loop {
                if let Some(grant) = self.sessions.grant() {
                    return Ok(grant);
                }
                if self.sessions.make_room() {
                    let (now, ttl) = (Instant::now(), body![milliseconds(TTL)]);
                    let opened = self.ask_own(Effect::Read, request::OPEN_SESSION, ttl, deadline).await?;
                    self.sessions.add(opened.expect(reply::SESSION)?.int()?, now);
                } else {
                    timeout(OWN_TIMEOUT, self.sessions.released.notified()).await.ok();
                }
            }
        })
    }

    pub fn forget_place(&self, bucket: &str) {
        lock(&self.places).remove(bucket);
    }

    /// Returns the place as far as it is known, and asks for it in the background.
    fn place_of(self: &Arc<Self>, bucket: &str) -> Option<Place> {
        let (mut places, now) = (lock(&self.places), Instant::now());
        let place = match places.get(bucket) {
            Some(&(place, stale_at)) if now < stale_at => return place,
            known => known.and_then(|(place, _)| *place),
        };
        if places.len() >= PLACES_MAX {
            places.clear();
        }
        places.insert(bucket.into(), (place, now + OWN_TIMEOUT));
        drop(places);
        let (caller, bucket) = (self.clone(), bucket.to_owned());
        // The error of this task is dropped, because the call on the bucket reports the same.
        tokio::spawn(async move {
            let found = caller.ask_own(Effect::Read, request::DESCRIBE_BUCKET, body![bucket, false], now + OWN_TIMEOUT);
            let place = Place::read(&mut found.await?.expect(reply::BUCKETS)?)?;
            lock(&caller.places).insert(bucket, (place, now + PLACE_AGE_MAX));
            Ok::<_, Error>(())
        });
        place
    }

    /// A connection for this route, to a node that is not avoided if there is one.
    pub async fn connection(self: &Arc<Self>, route: Route<'_>, avoided: &[Arc<str>]) -> Result<Arc<Connection>> {
        let needs_place = route.scope != Scope::Anywhere && !route.bucket.is_empty();
        let place = if needs_place { self.place_of(route.bucket) } else { None };
        match self.nodes.pick(route, place, avoided) {
            Some(connection) => Ok(connection),
            None => Box::pin(self.nodes.wait(false)).await,
        }
    }

    /// The last field of a request to this node. It is empty if the request has no level.
    fn level_field(&self, node: &str, kind: u8, route: Route, is_read: bool) -> Body {
        let has_level = matches!(kind, request::OPERATION | request::BATCH | request::SCAN | request::COUNT);
        Body::of(if has_level { self.nodes.level_at(node, route, is_read) } else { None })
    }

    pub async fn close(self: &Arc<Self>) {
        self.calls.drain().await;
        // The cluster ends a session by itself if this fails.
        let deadline = Instant::now() + OWN_TIMEOUT;
        let close = |number: u64| self.ask_own(Effect::Admin, request::CLOSE_SESSION, body![number], deadline);
        join_all(self.sessions.take_idle().into_iter().map(close)).await;
        self.nodes.close();
    }
}

/// Whether the error is the result of the command, and so the same for every attempt in a session.
fn is_of_command(error: &Error) -> bool {
    use Code::*;
    matches!(error.code(), Conflict | Duplicate | NoKey | AppendOnly | CrossShard | InvalidArgument)
        || matches!(error.code(), NotAnInteger | NotAFloat | NotJson | Overflow)
}

/// The failed attempts of a request.
#[derive(Default)]
struct Attempts {
    avoided: Vec<Arc<str>>,
    count: u32,
    last: Option<Error>,
}

impl Attempts {
    /// Waits before the next attempt, or returns the error if there must be none.
    async fn back_off(&mut self, error: Error, node: &Arc<str>, nodes: &Arc<Nodes>, bucket: &str) -> Result<()> {
        use Code::*;
        // Waiting does not help against a full disk or bucket. After the others, the time of the caller is over too.
        let is_final = matches!(error.code(), DiskFull | QuotaExceeded | DeadlineExceeded | Cancelled | SessionGone);
        if is_final || error.code() == Protocol || matches!(error.retry(), Retry::Never | Retry::Decide) {
            return Err(error);
        }
        if error.code() == NoQuorum && nodes.is_quorum(bucket) {
            // Another node may reach more replicas, so each is asked once.
            self.avoided.push(node.clone());
            self.last = Some(error.clone());
            return nodes.pick(Route::ANY, None, &self.avoided).map(drop).ok_or(error);
        }
        (self.avoided, self.last) = (vec![node.clone()], Some(error));
        sleep(pause_of(self.count)).await;
        self.count = self.count.saturating_add(1);
        Ok(())
    }
}

/// One request with one reply.
struct Call<'a> {
    caller: &'a Arc<Caller>,
    request: Request<'a>,
    attempts: Attempts,
    /// An attempt that changes data is waiting for its reply.
    is_sent: bool,
    /// The error of an earlier attempt that may have been executed.
    doubt: Option<Error>,
}

impl Call<'_> {
    async fn run(&mut self, deadline: Instant) -> Result<Reply> {
        let (caller, Request { kind, effect, route, fields }) = (self.caller, &self.request);
        let (is_read, mut grant) = (matches!(effect, Effect::Read), None::<Grant>);
        let wants_grant = caller.is_exactly_once && matches!(effect, Effect::Write(_));
        loop {
            if wants_grant && grant.is_none() && !caller.nodes.is_quorum(route.bucket) {
                grant = Some(caller.grant(deadline).await?);
            }
            let connection = caller.connection(*route, &self.attempts.avoided).await?;
            // A quorum bucket ignores sessions. The client may have learned only now that this is one.
            if let Some(doubt) = &self.doubt
                && (grant.as_ref().is_none_or(Grant::has_ended) || caller.nodes.is_quorum(route.bucket))
            {
                return Err(doubt.clone());
            }
            let ms = remaining_ms(deadline).ok_or_else(|| Error::too_late(false, self.attempts.last.as_ref()))?;
            self.is_sent = !is_read;
            let level = caller.level_field(&connection.node, *kind, *route, is_read);
            let outcome = match effect {
                Effect::Write(rest) => {
                    connection
                        .ask(*kind, &[&body![ms], fields, &body![grant.as_ref().map(Grant::once)], rest, &level])
                        .await
                }
                // A get is cheaper for the node without a deadline. The timeout of the call cancels it instead.
                Effect::Read if *kind == request::OPERATION => {
                    connection.ask(*kind, &[&body![0_u8], fields, &level]).await
                }
                Effect::Read | Effect::Admin => connection.ask(*kind, &[&body![ms], fields, &level]).await,
            };
            self.is_sent = false;
            let Err(error) = outcome else { return outcome };
            if self.doubt.is_none()
                && let Some(gone) = grant.take_if(|_| error.code() == Code::SessionGone)
            {
                // The write was not executed, so it may have a new session.
                gone.retire_session();
                continue;
            }
            if error.retry() == Retry::Unknown && !is_read {
                if grant.is_none() {
                    return Err(error);
                }
                self.doubt = Some(error.clone());
            } else if self.doubt.is_none() {
                // No attempt was executed, so the next may have a younger session.
                grant = None;
            }
            Box::pin(self.attempts.back_off(error, &connection.node, &caller.nodes, route.bucket)).await?;
        }
    }
}

/// The replies to a scan or a watch. After a failure, another node gets the request for the rest.
pub struct Pages {
    caller: Arc<Caller>,
    kind: u8,
    credits: u8,
    attempts: Attempts,
    open: Option<Subscription>,
}

impl Pages {
    pub fn new(caller: Arc<Caller>, kind: u8, credits: u8) -> Self {
        Self { caller, kind, credits, attempts: Attempts::default(), open: None }
    }

    /// `rest` has the fields that ask for the remaining pages. Without a limit, it also waits for a cluster that is down.
    pub async fn next(&mut self, route: Route<'_>, rest: &Body, limit: Option<Duration>) -> Result<Reply> {
        let Some(limit) = limit else { return self.receive(route, rest).await };
        let outcome = timeout(limit, self.receive(route, rest)).await;
        outcome.unwrap_or_else(|_| Err(Error::too_late(false, self.attempts.last.as_ref())))
    }

    async fn receive(&mut self, route: Route<'_>, rest: &Body) -> Result<Reply> {
        let bucket = route.bucket;
        loop {
            let open = match &mut self.open {
                Some(open) => open,
                None => {
                    let connection = self.caller.connection(route, &self.attempts.avoided).await?;
                    let level = self.caller.level_field(&connection.node, self.kind, route, true);
                    match connection.clone().subscribe(self.kind, &[&body![0_u8, bucket], rest, &level], self.credits) {
                        Ok(open) => self.open.insert(open),
                        Err(error) => {
                            self.attempts.back_off(error, &connection.node, &self.caller.nodes, bucket).await?;
                            continue;
                        }
                    }
                }
            };
            let error = match open.next().await {
                Ok(page) => {
                    self.attempts = Attempts::default();
                    return Ok(page);
                }
                Err(error) => error,
            };
            let node = open.connection.node.clone();
            self.open = None;
            self.attempts.back_off(error, &node, &self.caller.nodes, bucket).await?;
        }
    }
}
