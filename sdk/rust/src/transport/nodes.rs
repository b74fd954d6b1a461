//! The nodes that a client knows, from its settings and from other nodes, with one connection to each.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::routes::{Leaders, Place, Route, Scope, Topology, murmur3};
use super::{Address, Connection, Dial, pause_of};
use crate::{Error, Result, Retry, lock, process_id};

const NODES_MAX: usize = 1024;
/// A caller without a connection looks this often for a node whose pause has ended.
const LOOK: Duration = Duration::from_millis(25);
const FOREIGN: &str =
    "the node belongs to another database than the given addresses; check the addresses that the nodes announce";

struct Node {
    address: Address,
    name: String,
    /// It runs from the start of an attempt to connect until the end of that connection.
    task: Option<JoinHandle<()>>,
    connection: Option<Arc<Connection>>,
    /// The id of the database that the node has reported to the present task.
    database_id: Option<String>,
    /// The time and the cause of the end of the last task.
    failure: Option<(Instant, Error)>,
    failures: u32,
    retry_at: Instant,
}

impl Node {
    fn new(address: Address, name: String) -> Self {
        let retry_at = Instant::now();
        Self { address, name, task: None, connection: None, database_id: None, failure: None, failures: 0, retry_at }
    }

    /// The connection, if it takes calls.
    fn connection(&mut self) -> Option<Arc<Connection>> {
        self.connection.take_if(|connection| !connection.is_open());
        self.connection.clone().filter(|connection| !connection.is_probed())
    }

    fn is_active(&self) -> bool {
        self.task.as_ref().is_some_and(|task| !task.is_finished())
    }
}

#[derive(Default)]
struct State {
    nodes: Vec<Node>,
    topology: Topology,
    leaders: Leaders,
    /// That of the seeds.
    database_id: Option<String>,
    turn: usize,
    process: u32,
    is_closed: bool,
}

pub struct Nodes {
    dial: Dial,
    state: Mutex<State>,
    changed: Notify,
}

impl Nodes {
    pub fn new(dial: Dial) -> Arc<Self> {
        let nodes = dial.seeds.iter().map(|address| Node::new(address.clone(), String::new())).collect();
        Arc::new(Self {
            dial,
            state: Mutex::new(State { nodes, process: process_id(), ..State::default() }),
            changed: Notify::new(),
        })
    }

    /// A child of fork forgets its parent's connections. Aborting their tasks would unregister the shared sockets.
    fn own_state(&self) -> MutexGuard<'_, State> {
        let process = process_id();
        let mut state = lock(&self.state);
        if std::mem::replace(&mut state.process, process) != process {
            state.nodes = state.nodes.drain(..).map(|node| Node::new(node.address, node.name)).collect();
            state.leaders = Leaders::default();
        }
        state
    }

    pub fn is_quorum(&self, bucket: &str) -> bool {
        lock(&self.state).topology.quorum_buckets.contains(bucket)
    }

    /// An open connection: to the node of the route if possible, otherwise to another, which forwards the request.
    pub fn pick(self: &Arc<Self>, route: Route, place: Option<Place>, avoided: &[Arc<str>]) -> Option<Arc<Connection>> {
        let State { nodes, topology, leaders, turn, is_closed: false, .. } = &mut *self.own_state() else {
            return None;
        };
        // The reports of all nodes decide who leads, and a retry needs another node at once.
        nodes.iter_mut().for_each(|node| self.dial_if_due(node));
        let usable = |node: &mut Node| node.connection().filter(|open| !avoided.contains(&open.node));
        let is_quorum = topology.quorum_buckets.contains(route.bucket);
        // If the leader is in another site, a near follower needs fewer round trips for a query or a transaction.
        if let Some(leader) = topology.shard_of(place, route.scope).filter(|_| !is_quorum).and_then(|at| leaders.of(at))
            && (route.scope != Scope::All || !self.is_far(nodes, topology, leader))
            && let Some(open) = nodes.iter_mut().filter(|node| node.name == leader).find_map(usable)
        {
            // If only the client's link to the leader has failed, the others still name it. Every query and
            // transaction would then wait until the connection is given up.
            if route.scope != Scope::All || !open.ping_if_silent() {
                return Some(open);
            }
            return nodes.iter_mut().filter(|node| node.name != leader).find_map(usable).or(Some(open));
        }
        let mut open: Vec<_> = nodes.iter_mut().filter_map(usable).collect();
        *turn = turn.wrapping_add(1);
        let mut choice = *turn;
        if is_quorum {
            // One node per key keeps the order of its requests. The racks of the seeds define LOCAL_QUORUM.
            let is_near = |one: &Arc<Connection>| self.is_near(nodes, topology, &one.node);
            if open.iter().any(is_near) {
                open.retain(is_near);
            }
            choice = murmur3(if let Scope::Key(key) = route.scope { key } else { &[] }, 0) as usize;
        }
        Some(open.swap_remove(choice.checked_rem(open.len())?))
    }

    fn is_near(&self, nodes: &[Node], topology: &Topology, name: &str) -> bool {
        let mut seeds = nodes.iter().filter(|node| self.dial.seeds.contains(&node.address));
        seeds.any(|seed| topology.rack_of(&seed.name) == topology.rack_of(name))
    }

    /// No node is far once the seeds have left the cluster, because the client's site is then unknown.
    fn is_far(&self, nodes: &[Node], topology: &Topology, name: &str) -> bool {
        !self.is_near(nodes, topology, name)
            && topology.members.iter().any(|one| self.is_near(nodes, topology, &one.name))
    }

    /// LOCAL_QUORUM means the rack of the node that gets the request, so in another site it becomes QUORUM.
    pub fn level_at(&self, node: &str, route: Route, is_read: bool) -> Option<&'static str> {
        let State { nodes, topology, .. } = &*lock(&self.state);
        let by_default = if is_read { &topology.local_reads } else { &topology.local_writes };
        let is_local = route.level.map_or_else(|| by_default.contains(route.bucket), |level| level == "local_quorum");
        if is_local && !self.is_near(nodes, topology, node) { Some("quorum") } else { route.level }
    }

    /// Waits for any connection. If an attempt to reach each node has failed, it returns the refusal of a login, or
    /// with `is_hasty` any failure.
    pub async fn wait(self: &Arc<Self>, is_hasty: bool) -> Result<Arc<Connection>> {
        let start = Instant::now();
        loop {
            let changed = self.changed.notified();
            if let Some(connection) = self.pick(Route::ANY, None, &[]) {
                return Ok(connection);
            }
            self.check_failures(start, is_hasty)?;
            timeout(LOOK, changed).await.ok();
        }
    }

    fn check_failures(&self, since: Instant, is_hasty: bool) -> Result<()> {
        let state = lock(&self.state);
        if state.is_closed {
            return Err(Error::closed());
        }
        let failures = state.nodes.iter().map(|node| node.failure.as_ref().filter(|(at, _)| *at >= since));
        let Some(failures) = failures.collect::<Option<Vec<_>>>() else { return Ok(()) };
        if let Some((_, refusal)) = failures.iter().find(|(_, error)| error.retry() == Retry::Never) {
            return Err(refusal.clone());
        }
        let reasons: Vec<_> = failures.iter().map(|(_, error)| error.message()).collect();
        if is_hasty {
            Err(Error::unavailable(format!("no node can be reached: {}", reasons.join("; "))))
        } else {
            Ok(())
        }
    }

    pub fn close(&self) {
        let mut state = self.own_state();
        state.is_closed = true;
        state.nodes.drain(..).filter_map(|node| node.task).for_each(|task| task.abort());
    }

    /// Starts to connect if the node has no connection, and its pause has ended.
    fn dial_if_due(self: &Arc<Self>, node: &mut Node) {
        if !node.is_active() && Instant::now() >= node.retry_at {
            node.task = Some(tokio::spawn(self.clone().run(node.address.clone())));
        }
    }

    /// One connection has gone silent, and a firewall may have forgotten all of them. So a call takes the first that
    /// answers or is opened anew.
    fn probe(&self) {
        lock(&self.state).nodes.iter().filter_map(|node| node.connection.as_ref()).for_each(|open| open.probe());
    }

    async fn run(self: Arc<Self>, address: Address) {
        let opened = timeout(self.dial.timeout, self.dial.open(&address)).await;
        let opened = opened.unwrap_or_else(|_| Err(Error::unavailable("no greeting in time")));
        let error = match opened.and_then(|(link, topology)| Ok((link, self.admit(&address, topology)?))) {
            Err(error) => error,
            Ok((link, topology)) => {
                let name = link.connection.node.clone();
                self.change(&address, |node| node.name = name.to_string());
                // Callers must know the quorum buckets before they can use the connection.
                self.learn(&name, topology);
                self.change(&address, |node| {
                    (node.connection, node.failure, node.failures) = (Some(link.connection.clone()), None, 0);
                });
                let learn = |topology| self.admit(&address, topology).map(|topology| self.learn(&name, topology));
                let error = link.serve(learn, || self.probe()).await;
                self.forget(&name);
                error
            }
        };
        let (retry, message) = (error.retry(), format!("{address}: {}", error.message()));
        self.change(&address, |node| {
            node.database_id = None;
            node.failure = Some((Instant::now(), error.restated(retry, message)));
            node.retry_at = Instant::now() + pause_of(node.failures);
            node.failures = node.failures.saturating_add(1);
        });
    }

    /// Refuses the report of another database than that of the seeds. A node without an id matches any. The id changes
    /// only when no seed is connected with it, as after the database was created anew.
    fn admit(&self, address: &Address, report: Topology) -> Result<Topology> {
        let State { nodes, database_id: own, .. } = &mut *lock(&self.state);
        let Some(id) = &report.database_id else { return Ok(report) };
        nodes.iter_mut().filter(|node| node.address == *address).for_each(|node| node.database_id = Some(id.clone()));
        let confirms = |node: &Node| self.dial.seeds.contains(&node.address) && node.database_id == *own;
        if self.dial.seeds.contains(address) && (own.is_none() || !nodes.iter().any(confirms)) {
            *own = Some(id.clone());
            for node in nodes.iter_mut().filter(|node| node.database_id.as_ref().is_some_and(|other| other != id)) {
                node.task.take().inspect(|task| task.abort());
                node.connection.take().inspect(|connection| connection.end(FOREIGN));
                node.database_id = None;
            }
        }
        if own.as_ref().is_none_or(|own| own == id) { Ok(report) } else { Err(Error::unavailable(FOREIGN)) }
    }

    fn change(&self, address: &Address, change: impl FnOnce(&mut Node)) {
        if let Some(node) = lock(&self.state).nodes.iter_mut().find(|node| node.address == *address) {
            change(node);
        }
        self.changed.notify_waiters();
    }

    /// Follows the end of a connection. The node may still be connected under another address.
    fn forget(&self, name: &str) {
        let State { nodes, topology, leaders, .. } = &mut *lock(&self.state);
        if !nodes.iter().filter_map(|node| node.connection.as_ref()).any(|one| *one.node == *name && one.is_open()) {
            leaders.forget(name, topology);
        }
    }

    fn learn(&self, reporter: &str, report: Topology) {
        let State { nodes, topology, leaders, is_closed: false, .. } = &mut *lock(&self.state) else { return };
        topology.update(report);
        leaders.learn(reporter, topology);
        let members =
            || topology.members.iter().take(NODES_MAX).filter_map(|one| Some((one.address.as_ref()?, &one.name)));
        let is_wanted =
            |address: &Address| self.dial.seeds.contains(address) || members().any(|(one, _)| one == address);
        nodes.retain(|node| node.is_active() || is_wanted(&node.address));
        for (address, name) in members() {
            // A node may be connected under another address than the one that the cluster knows.
            let is_known =
                nodes.iter().any(|node| node.address == *address || (node.name == *name && node.is_active()));
            if !is_known && nodes.len() < NODES_MAX {
                nodes.push(Node::new(address.clone(), name.clone()));
            }
        }
    }
}
