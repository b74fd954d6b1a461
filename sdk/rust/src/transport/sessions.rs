//! Sessions and sequences, with which the cluster executes a write once however often it is sent.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::wire::Body;
use crate::{lock, process_id};

pub const TTL: Duration = Duration::from_secs(120);
const SESSIONS_MAX: usize = 16;
const WINDOW: u64 = 128;

struct Session {
    number: u64,
    process: u32,
    opened_at: Instant,
    next_sequence: u64,
    /// One bit for each place of the window.
    busy: u128,
}

impl Session {
    /// A session takes new writes for half of its life, so that each has the other half to be repeated in.
    fn is_young(&self, now: Instant) -> bool {
        now < self.opened_at + TTL / 2
    }
}

/// The sessions for new writes. The cluster forgets the others by itself.
#[derive(Default)]
pub struct Sessions {
    open: Mutex<Vec<Session>>,
    pub released: Notify,
}

impl Sessions {
    /// A child of fork that kept its parent's sessions would use the same sequences, and its writes would be dropped.
    fn own(&self) -> MutexGuard<'_, Vec<Session>> {
        let process = process_id();
        let mut open = lock(&self.open);
        open.retain(|session| session.process == process);
        open
    }

    /// Returns `None` if all windows are full. A sequence is used only after the one 128 below it has ended.
    pub fn grant(self: &Arc<Self>) -> Option<Grant> {
        let (mut open, now) = (self.own(), Instant::now());
        let session = open.iter_mut().find(|one| one.is_young(now) && one.busy & bit_of(one.next_sequence) == 0)?;
        let sequence = session.next_sequence;
        session.next_sequence += 1;
        session.busy |= bit_of(sequence);
        Some(Grant { sessions: self.clone(), number: session.number, opened_at: session.opened_at, sequence })
    }

    /// Drops the old sessions, and returns whether another one may be opened.
    pub fn make_room(&self) -> bool {
        let (mut open, now) = (lock(&self.open), Instant::now());
        open.retain(|session| session.is_young(now));
        open.len() < SESSIONS_MAX
    }

    pub fn add(&self, number: u64, opened_at: Instant) {
        lock(&self.open).push(Session { number, process: process_id(), opened_at, next_sequence: 1, busy: 0 });
    }

    /// Drops all sessions, and returns those without an open write. The cluster must remember the others.
    pub fn take_idle(&self) -> Vec<u64> {
        self.own().drain(..).filter(|session| session.busy == 0).map(|session| session.number).collect()
    }
}

fn bit_of(sequence: u64) -> u128 {
    1 << (sequence % WINDOW)
}

/// The permission to send one write any number of times, until its session ends. Dropping it frees its sequence.
pub struct Grant {
    sessions: Arc<Sessions>,
    number: u64,
    opened_at: Instant,
    sequence: u64,
}

impl Grant {
    pub fn once(&self) -> Body {
        body![self.number, self.sequence]
    }

    pub fn has_ended(&self) -> bool {
        self.opened_at.elapsed() > TTL
    }

    /// Gives no more writes to a session that the cluster has forgotten.
    pub fn retire_session(&self) {
        lock(&self.sessions.open).retain(|session| session.number != self.number);
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        if let Some(session) = lock(&self.sessions.open).iter_mut().find(|session| session.number == self.number) {
            session.busy &= !bit_of(self.sequence);
        }
        self.sessions.released.notify_one();
    }
}
