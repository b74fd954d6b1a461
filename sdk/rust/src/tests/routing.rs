//! The node at which each request arrives, in a cluster of scripted nodes.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::TryStreamExt;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::wire::{self, Body, Decoder, Reply, reply, request};
use crate::{Database, Error, connect, lock};

const QUERIES: [u8; 5] = [request::SCAN, request::COUNT, request::FIND, request::COUNT_FOUND, request::NEAREST];
const ALL: &[usize] = &[0, 1, 2];

#[derive(Default)]
struct Script {
    addresses: Vec<String>,
    /// The node and the type of each request.
    log: Vec<(usize, u8)>,
    /// The topology that each node sends before its next reply.
    reports: [Option<Body>; 3],
    refuser: Option<usize>,
}

impl Script {
    fn topology(&self, leaders: &[i64], members: &[usize]) -> Body {
        let rows = Body::of(members.iter().map(|node| body![node.to_string(), self.addresses[*node], ""]));
        body![1_u8, leaders.len() as u64, 8_u8, rows, Body::of(leaders.iter().copied()), body![0_u8, body![]]]
    }

    fn answer(&self, node: usize, asked: &Reply, leaders: &[i64]) -> (u8, Body) {
        match asked.kind {
            request::HELLO => {
                let (limits, topology) = (body![0_u8, 0_u8, 60_000_u32], self.topology(leaders, ALL));
                (reply::WELCOME, body![1_u8, "", node.to_string(), None::<u8>, limits, topology])
            }
            request::DESCRIBE_BUCKET => (reply::BUCKETS, description(asked)),
            request::LIST_BUCKETS => (reply::BUCKETS, body![body![]]),
            _ if self.refuser == Some(node) => (reply::ERROR, body!["UNAVAILABLE", "scripted", 1_u8]),
            request::SCAN => (reply::PAGE, body![true, body![]]),
            request::COUNT => (reply::INTEGER, body![0_u8]),
            request::FIND => (reply::FOUND, body![body![], None::<u8>, None::<u8>, 0_u8]),
            request::COUNT_FOUND => (reply::COUNTED, body![0_u8]),
            request::NEAREST => (reply::NEIGHBOURS, body![body![]]),
            _ => (reply::DONE, body![1_u8]),
        }
    }
}

/// The buckets are "single" in shard 1, "narrow" of width 1, and "spread".
fn description(asked: &Reply) -> Body {
    let mut fields = asked.expect(asked.kind).unwrap();
    let (_deadline, name) = (fields.skip().unwrap(), fields.text().unwrap());
    let info = body![name, 1_u8, 1_u8, "sync", -1_i64, 0_u8, 0_u8, body![], (name == "single").then_some(1_u8)];
    body![body![info], body![body![if name == "spread" { 2_u8 } else { 1 }, false]]]
}

async fn serve(node: usize, listener: TcpListener, script: Arc<Mutex<Script>>, leaders: &[i64]) -> Option<()> {
    let (mut socket, _) = listener.accept().await.ok()?;
    let (mut decoder, _preamble) = (Decoder::new(), socket.read_u32().await.ok()?);
    while socket.read_buf(decoder.space()).await.ok()? > 0 {
        let mut out = Vec::new();
        while let Some((id, asked)) = decoder.next().unwrap() {
            let mut script = lock(&script);
            script.log.push((node, asked.kind));
            if let Some(topology) = script.reports[node].take() {
                wire::write_frame(&mut out, reply::TOPOLOGY, 0, &[&topology]);
            }
            if id != 0 {
                let (kind, body) = script.answer(node, &asked, leaders);
                wire::write_frame(&mut out, kind, id, &[&body]);
            }
        }
        socket.write_all(&out).await.ok()?;
    }
    None
}

struct Cluster {
    db: Database,
    script: Arc<Mutex<Script>>,
    tasks: Vec<JoinHandle<Option<()>>>,
}

impl Cluster {
    /// Starts the nodes 0, 1 and 2, which at first all name these leaders of the shards.
    async fn start(leaders: &'static [i64]) -> Self {
        let (script, mut tasks) = (Arc::<Mutex<Script>>::default(), Vec::new());
        for node in 0..3 {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            lock(&script).addresses.push(listener.local_addr().unwrap().to_string());
            tasks.push(tokio::spawn(serve(node, listener, script.clone(), leaders)));
        }
        let seed = lock(&script).addresses[0].clone();
        let cluster = Self { db: connect([&seed]).await.unwrap(), script, tasks };
        for node in 0..3 {
            cluster.hear(node).await;
        }
        cluster
    }

    fn arrivals(&self, kind: u8) -> [usize; 3] {
        [0, 1, 2].map(|node| lock(&self.script).log.iter().filter(|one| **one == (node, kind)).count())
    }

    async fn until(&self, holds: impl AsyncFn() -> bool) {
        for _ in 0..3_000 {
            lock(&self.script).log.clear();
            if holds().await {
                return;
            }
            sleep(Duration::from_millis(2)).await;
        }
        panic!("the condition never held");
    }

    /// Returns when the client has a further reply of this node, and so has read its report.
    async fn hear(&self, node: usize) {
        self.until(async || self.db.list_buckets().await.is_ok() && self.arrivals(request::LIST_BUCKETS)[node] > 0)
            .await
    }

    /// The leader is a position among the members, or -1.
    async fn report(&self, node: usize, leader: i64, members: &[usize]) {
        let topology = lock(&self.script).topology(&[leader], members);
        lock(&self.script).reports[node] = Some(topology);
        self.hear(node).await;
    }

    /// Returns when the counts of a bucket arrive like this, because the client learns in the background.
    async fn counts_reach(&self, name: &str, expected: [usize; 3]) {
        self.until(async || {
            for _ in 0..3 {
                self.db.bucket(name).scan().count().await.unwrap();
            }
            self.arrivals(request::COUNT) == expected && self.arrivals(request::DESCRIBE_BUCKET) == [0; 3]
        })
        .await
    }

    /// Makes three queries of each kind, and three transactions.
    async fn run(&self, name: &str) {
        lock(&self.script).log.clear();
        let bucket = self.db.bucket(name);
        for _ in 0..3 {
            bucket.scan().keys().try_collect::<Vec<_>>().await.unwrap();
            bucket.scan().count().await.unwrap();
            bucket.find(json!({})).entries::<u8>().try_collect::<Vec<_>>().await.unwrap();
            bucket.find(json!({})).count().await.unwrap();
            bucket.nearest::<u8>("v", &[1.0], 1).await.unwrap();
            self.db.transaction(async |_| Ok::<_, Error>(())).await.unwrap();
        }
    }
}

#[tokio::test]
async fn queries_go_to_the_leader_of_the_only_shard() {
    let cluster = Cluster::start(&[1, 2]).await;
    for (name, expected) in [("single", [0, 0, 3]), ("narrow", [0, 3, 0])] {
        cluster.counts_reach(name, expected).await;
        cluster.run(name).await;
        assert_eq!(QUERIES.map(|kind| cluster.arrivals(kind)), [expected; 5], "{name}");
    }
    cluster.counts_reach("spread", [1, 1, 1]).await;
}

#[tokio::test]
async fn with_one_shard_queries_and_transactions_go_to_its_leader() {
    let cluster = Cluster::start(&[2]).await;
    cluster.run("spread").await;
    assert_eq!(QUERIES.map(|kind| cluster.arrivals(kind)), [[0, 0, 3]; 5]);
    assert_eq!(cluster.arrivals(request::BEGIN), [0, 0, 3]);
}

#[tokio::test]
async fn a_retry_avoids_the_leader_that_has_failed() {
    let cluster = Cluster::start(&[2]).await;
    lock(&cluster.script).refuser = Some(2);
    cluster.run("spread").await;
    for kind in QUERIES.into_iter().chain([request::BEGIN]) {
        let [first, second, leader] = cluster.arrivals(kind);
        assert_eq!((first + second, leader), (3, 3), "{kind}");
    }
}

#[tokio::test]
async fn a_leader_that_cannot_be_dialled_is_left_out() {
    let cluster = Cluster::start(&[2]).await;
    cluster.tasks[2].abort();
    cluster.run("spread").await;
    assert_eq!(QUERIES.map(|kind| cluster.arrivals(kind)[..2].iter().sum::<usize>()), [3; 5]);
}

#[tokio::test]
async fn a_node_without_a_connection_loses_its_vote() {
    let cluster = Cluster::start(&[0]).await;
    cluster.report(1, 1, ALL).await;
    cluster.tasks[2].abort();
    cluster.counts_reach("spread", [0, 3, 0]).await;
}

#[tokio::test]
async fn the_leader_that_most_members_name_is_believed() {
    for (case, reports, expected) in [
        ("a former leader reports last", vec![(1, 1, ALL), (2, 1, ALL), (0, 0, ALL), (0, 0, ALL)], [0, 3, 0]),
        ("equals", vec![(2, 2, ALL), (1, 1, ALL)], [0, 3, 0]),
        ("equals, reported again", vec![(2, 2, ALL), (1, 1, ALL), (2, 2, ALL)], [0, 0, 3]),
        ("one node knows no leader", vec![(1, 1, ALL), (2, -1, ALL)], [0, 3, 0]),
        ("most nodes know no leader", vec![(1, -1, ALL), (2, -1, ALL), (0, 0, ALL)], [1, 1, 1]),
        ("nodes have left", vec![(2, 0, &[2])], [0, 0, 3]),
    ] {
        let cluster = Cluster::start(&[0]).await;
        for (node, leader, members) in reports {
            cluster.report(node, leader, members).await;
        }
        println!("{case}");
        cluster.counts_reach("spread", expected).await;
    }
}
