//! Interactive transactions: begins, calls the function, commits, and repeats all of it while that is safe.
//!
//! A transaction lives at one node, so a commit cannot be sent to another. If its reply is lost, the client asks any
//! node to settle its sequence. The commit has then happened, or never will.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout_at};

use crate::transport::{Connection, Grant, Route, Wait, pause_of, remaining_ms};
use crate::wire::{Body, Operation, Reply, operation, reply, request};
use crate::{Code, Database, Error, Result, Retry};

const TIMEOUT_MAX: Duration = Duration::from_secs(600);
const RATE_PAUSE: Duration = Duration::from_millis(50);
/// At the timeout, the node withdraws a commit that still waits for a lock. The client waits so long to hear that.
const WITHDRAWAL: Duration = Duration::from_secs(1);

static NUMBERS: AtomicU64 = AtomicU64::new(1);

/// One run of a transaction's function. A request that fails as a whole ends the run, even if the function ignores
/// the error. So does a call whose future is dropped. The error of one operation, such as a condition, does not.
#[derive(Clone)]
pub struct Transaction(Arc<Run>);

struct Run {
    db: Database,
    connection: Arc<Connection>,
    number: u64,
    attempt: u32,
    deadline: Instant,
    has_written: AtomicBool,
    has_ended: AtomicBool,
    /// The error that has ended the run. Requests hold the lock, and so take turns.
    failure: Mutex<Option<Error>>,
}

impl fmt::Debug for Transaction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Transaction").field("attempt", &self.0.attempt).finish_non_exhaustive()
    }
}

impl Transaction {
    /// The number of this run, from 1.
    pub fn attempt(&self) -> u32 {
        self.0.attempt
    }

    pub(crate) fn db(&self) -> &Database {
        &self.0.db
    }

    pub(crate) async fn step(&self, bucket: &str, operation: &Operation) -> Result<Reply> {
        self.0.has_written.fetch_or(operation.code != operation::GET, Ordering::SeqCst);
        let answer = self.ask(request::STEP, body![bucket, body![operation.body()]]).await?;
        let result = answer.expect(reply::RESULTS)?.results()?.pop();
        result.ok_or_else(|| Error::protocol("the node answers a step without a result"))?.checked()
    }

    pub(crate) async fn ask(&self, kind: u8, fields: Body) -> Result<Reply> {
        let mut failure = self.0.failure.lock().await;
        if self.0.has_ended.load(Ordering::SeqCst) {
            return Err(Error::invalid("the transaction has ended; make its calls inside its function"));
        }
        if let Some(error) = &*failure {
            return Err(error.clone());
        }
        // This error remains if the future is dropped, because the function then does not know what it has written.
        *failure = Some(Error::invalid("a call of the transaction was dropped; nothing was done"));
        let outcome = self.0.exchange(kind, &fields).await.map_err(|error| match error.retry() {
            Retry::Unknown => {
                Error::unavailable(format!("the transaction was interrupted by {error}; nothing was done"))
            }
            _ => error,
        });
        *failure = outcome.as_ref().err().cloned();
        outcome
    }
}

impl Run {
    /// Sends a request, and repeats it while the user is over the rate limit.
    async fn exchange(&self, kind: u8, fields: &Body) -> Result<Reply> {
        let front = body![0_u8, self.number];
        let end = if kind == request::COMMIT { self.deadline + WITHDRAWAL } else { self.deadline };
        while Instant::now() < self.deadline {
            match timeout_at(end, self.connection.ask(kind, &[&front, fields])).await {
                Ok(Err(error)) if error.code() == Code::RateLimited => sleep(RATE_PAUSE).await,
                Ok(outcome) => return outcome,
                Err(_) => return Err(Error::too_late(kind == request::COMMIT, None)),
            }
        }
        Err(Error::too_late(false, None))
    }

    /// Refuses further calls, waits for one that is running, and returns the error that has ended the run.
    async fn end(&self) -> Result<()> {
        self.has_ended.store(true, Ordering::SeqCst);
        let failure = timeout_at(self.deadline, self.failure.lock()).await.map_err(|_| Error::too_late(false, None))?;
        failure.clone().map_or(Ok(()), Err)
    }

    async fn commit(&self) -> Result<()> {
        let grant = timeout_at(self.deadline, self.db.caller.grant(self.deadline)).await;
        let grant = grant.map_err(|_| Error::too_late(false, None))??;
        match self.exchange(request::COMMIT, &body![grant.once()]).await {
            Err(doubt) if doubt.retry() == Retry::Unknown && Instant::now() < self.deadline => {
                self.settle(&grant, doubt).await
            }
            outcome => outcome?.expect(reply::DONE).map(drop),
        }
    }

    async fn settle(&self, grant: &Grant, doubt: Error) -> Result<()> {
        if doubt.code() == Code::SessionGone {
            grant.retire_session();
            return Err(Error::unavailable("the session had ended; nothing was done"));
        }
        // The node of the commit may be cut off, and would use up the time that is left.
        let node = &self.connection.node;
        let settled = self.db.caller.ask_besides(node, request::SETTLE, body![grant.once()], self.deadline).await;
        match settled.and_then(|settled| settled.expect(reply::FLAG)?.flag()) {
            Ok(true) => Ok(()),
            // After the end of the session, the cluster may have forgotten the commit.
            Ok(false) if grant.has_ended() => Err(doubt),
            Ok(false) => Err(Error::unavailable("the commit was interrupted; nothing was done")),
            Err(cause) => {
                let message = format!("no node could tell whether the commit has happened: {cause}");
                Err(Error::new(Code::UnknownOutcome, Retry::Unknown, message))
            }
        }
    }
}

/// The runs of one transaction. Dropping it rolls back the run that is open.
struct Runs<'a> {
    db: &'a Database,
    number: u64,
    deadline: Instant,
    attempts: u32,
    outages: u32,
    open: Option<Arc<Run>>,
    last: Option<Error>,
}

impl Runs<'_> {
    async fn begin(&mut self) -> Result<Transaction> {
        loop {
            let Self { db, number, deadline, .. } = *self;
            let connection = timeout_at(deadline, self.connection()).await;
            let (Ok(connection), Some(ms)) = (connection, remaining_ms(deadline)) else {
                return Err(Error::too_late(false, self.last.as_ref()));
            };
            let (attempt, (has_written, has_ended, failure)) = (self.attempts + 1, Default::default());
            let (db, connection) = (db.clone(), connection?);
            let run = Run { db, connection, number, attempt, deadline, has_written, has_ended, failure };
            let transaction = Transaction(self.open.insert(Arc::new(run)).clone());
            match transaction.ask(request::BEGIN, body![ms]).await {
                Ok(_) => {
                    self.attempts = attempt;
                    return Ok(transaction);
                }
                Err(error) => self.survive(error)?,
            }
        }
    }

    async fn connection(&mut self) -> Result<Arc<Connection>> {
        let Some(run) = &self.open else { return self.db.caller.connection(Route::DATABASE, &[]).await };
        // After contention, the same node knows the age of the transaction, and locks the contended keys first.
        if self.last.as_ref().is_some_and(|last| matches!(last.code(), Code::Conflict | Code::Deadlock)) {
            return Ok(run.connection.clone());
        }
        let avoided = [run.connection.node.clone()];
        self.roll_back();
        sleep(pause_of(self.outages)).await;
        self.outages += 1;
        self.db.caller.connection(Route::ANY, &avoided).await
    }

    /// Returns the error of a run unless another run may follow.
    fn survive(&mut self, error: Error) -> Result<()> {
        use Code::*;
        let is_outage = matches!(error.code(), Unavailable | Overloaded | ShuttingDown | Fenced | NoQuorum | Aborted);
        if error.retry() == Retry::Unknown || !(is_outage || matches!(error.code(), Conflict | Deadlock)) {
            return Err(error);
        }
        self.last = Some(error);
        Ok(())
    }

    /// Ends a run, and commits it if its function has succeeded. Returns false if the function must run again.
    async fn finish(&mut self, run: &Run, has_succeeded: bool) -> Result<bool> {
        let mut outcome = run.end().await;
        // A run without writes needs no commit, because its reads were those of one moment.
        if outcome.is_ok() && has_succeeded && run.has_written.load(Ordering::SeqCst) {
            outcome = run.commit().await;
            self.open.take_if(|_| outcome.is_ok());
        }
        outcome.map(|()| true).or_else(|error| self.survive(error).map(|()| false))
    }

    fn roll_back(&mut self) {
        if let Some(run) = self.open.take() {
            run.has_ended.store(true, Ordering::SeqCst);
            run.connection.post(request::ROLLBACK, &body![0_u8, self.number]);
        }
    }
}

impl Drop for Runs<'_> {
    fn drop(&mut self) {
        self.roll_back();
    }
}

impl Database {
    /// Runs the function in a transaction, commits it once, and returns its result. An error rolls it back.
    ///
    /// The function runs again after a conflict or a failover, so it should have no other effects. The timeout of the
    /// handle covers all runs, and is at most 10 minutes here.
    pub async fn transaction<T, E, F>(&self, mut work: impl FnMut(Transaction) -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error>,
    {
        let (number, deadline) =
            (NUMBERS.fetch_add(1, Ordering::Relaxed), Instant::now() + self.timeout.min(TIMEOUT_MAX));
        let attempts = async move {
            // The requests of a run go straight to its connection, so a closing client must refuse it here.
            self.caller.calls.begin(Wait::Until(deadline))?;
            let mut runs = Runs { db: self, number, deadline, attempts: 0, outages: 0, open: None, last: None };
            loop {
                let transaction = runs.begin().await?;
                let result = work(transaction.clone()).await;
                match runs.finish(&transaction.0, result.is_ok()).await {
                    Ok(false) => {}
                    Ok(true) => return result,
                    // The error of the function may say more than the failure that has caused it.
                    Err(error) => return result.and(Err(error.into())),
                }
            }
        };
        self.caller.calls.whole(Wait::Until(deadline), attempts).await
    }
}
