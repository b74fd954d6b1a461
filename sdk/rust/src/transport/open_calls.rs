//! The open calls, for which `close` waits. Each has a deadline, because the program may stop polling its future.

use std::collections::HashMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::{Error, Result, lock};

const DRAIN_POLL: Duration = Duration::from_millis(2);

static NUMBERS: AtomicU64 = AtomicU64::new(0);

tokio::task_local! {
    /// The number of the call whose future is being polled.
    static CURRENT: u64;
}

/// How long `close` waits for a call.
#[derive(Clone, Copy)]
pub enum Wait {
    Until(Instant),
    /// Each step of the call extends this deadline to its own.
    Renewed(Instant),
}

impl Wait {
    fn deadline(self) -> Instant {
        let (Self::Until(deadline) | Self::Renewed(deadline)) = self;
        deadline
    }
}

#[derive(Default)]
struct State {
    calls: HashMap<u64, Wait>,
    is_closing: bool,
}

#[derive(Default)]
pub struct OpenCalls(Mutex<State>);

/// Dropping it ends the call.
pub struct OpenCall<'a>(&'a OpenCalls, u64);

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        lock(&self.0.0).calls.remove(&self.1);
    }
}

impl OpenCalls {
    /// Returns `None` for a step of an open call. Any other call fails once `close` has begun.
    pub fn begin(&self, wait: Wait) -> Result<Option<OpenCall<'_>>> {
        let State { calls, is_closing } = &mut *lock(&self.0);
        match CURRENT.try_get().ok().and_then(|number| calls.get_mut(&number)) {
            Some(Wait::Renewed(deadline)) => *deadline = wait.deadline().max(*deadline),
            Some(Wait::Until(_)) => {}
            None if *is_closing => return Err(Error::closed()),
            None => {
                let number = NUMBERS.fetch_add(1, Ordering::Relaxed);
                calls.insert(number, wait);
                return Ok(Some(OpenCall(self, number)));
            }
        }
        Ok(None)
    }

    /// Runs a call of several requests. If it begins too late, each of its requests is refused.
    pub async fn whole<F: Future>(&self, wait: Wait, steps: F) -> F::Output {
        match self.begin(wait) {
            Ok(Some(call)) => CURRENT.scope(call.1, steps).await,
            Ok(None) | Err(_) => steps.await,
        }
    }

    /// Refuses new calls, and waits for the open ones, except for the one that is calling.
    pub async fn drain(&self) {
        lock(&self.0).is_closing = true;
        if let Ok(own) = CURRENT.try_get() {
            lock(&self.0).calls.remove(&own);
        }
        while lock(&self.0).calls.values().any(|wait| wait.deadline() > Instant::now()) {
            sleep(DRAIN_POLL).await;
        }
    }
}
