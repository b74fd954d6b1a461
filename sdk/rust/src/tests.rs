//! The tests that real nodes cannot give: the formats, and the behaviour towards a node that is faulty or silent.

use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use futures_util::{FutureExt, StreamExt, TryStreamExt};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use crate::transport::{Address, Leaders, Place, Scope, Topology, murmur3};
use crate::wire::{self, Body, Decoder, Fields, Reply, reply, request};
use crate::*;

mod routing;

/// A xorshift generator. `SEED` in the environment replaces the seed, and a failed test shows it.
struct Random(u64);

impl Random {
    fn new() -> Self {
        let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
        println!("SEED={seed}");
        Self(seed << 1 | 1)
    }

    fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % end as u64) as usize
    }

    fn mutated(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        for _ in 0..=self.below(3) {
            let at = self.below(bytes.len() + 1);
            let huge = [0xDD, 0xC6, 0xDB, 0xCF, 0xD3, 0x1D][self.below(6)];
            match self.below(4) {
                0 => bytes.truncate(at),
                1 => drop(bytes.splice(at..at, [huge, 0xFF, 0xFF, 0xFF, 0xFF])),
                _ => drop(bytes.splice(at..bytes.len().min(at + 1), [self.below(256) as u8])),
            }
        }
        bytes
    }
}

/// The example frames of the repository, which the node's encoder has written.
fn golden_frames() -> Vec<Vec<u8>> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../test/wire/vectors/replies.golden.json");
    let vectors: Vec<Value> = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let bytes = |hex: &str| (0..hex.len() / 2).map(|at| u8::from_str_radix(&hex[2 * at..][..2], 16).unwrap()).collect();
    let frames = vectors.iter().map(|vector| bytes(vector["frame"].as_str().unwrap()));
    // The driver agrees on no compression.
    frames.filter(|frame: &Vec<u8>| frame[9] == 0).collect()
}

fn decoded(bytes: &[u8], piece_bytes: usize) -> Result<Vec<Reply>> {
    let (mut decoder, mut replies) = (Decoder::new(), Vec::new());
    for piece in bytes.chunks(piece_bytes) {
        decoder.space().extend(piece);
        while let Some((_, answer)) = decoder.next()? {
            replies.push(answer);
        }
    }
    Ok(replies)
}

fn read_whole(answer: Reply) -> Result<()> {
    answer.has_more()?;
    let mut fields = answer.expect(answer.kind)?;
    match answer.kind {
        reply::TOPOLOGY => {
            let mut topology = Topology::default();
            topology.update(Topology::read(&mut fields)?);
            topology.shard_of(None, Scope::Key(b"k"));
            Leaders::default().learn("n1", &topology);
        }
        reply::BUCKETS => drop(Place::read(&mut fields)?),
        reply::PAGE | reply::ENTRIES => drop((fields.flag()?, fields.rows(Entry::read)?)),
        reply::NEIGHBOURS => drop(fields.rows(|row| Ok((Entry::read(row)?, row.float()?)))?),
        reply::CHANGES => drop((fields.text()?, fields.rows(Event::read)?)),
        reply::RESULTS => drop(fields.results()?),
        reply::ERROR => drop(answer.checked()),
        reply::LIST | reply::VALUE | reply::INTEGER | reply::FLAG => drop(Answer::read(answer, 0)?),
        _ => drop(fields.optional(Fields::skip)?),
    }
    Ok(())
}

#[test]
fn the_example_replies_are_read_in_pieces_of_any_size() {
    let frames = golden_frames();
    for piece_bytes in [1, 7, 100_000] {
        let replies = decoded(&frames.concat(), piece_bytes).unwrap();
        assert_eq!(replies.len(), frames.len());
        replies.into_iter().try_for_each(read_whole).unwrap();
    }
}

#[test]
fn damaged_frames_are_refused_and_hostile_bodies_cause_no_panic() {
    let (frames, mut random) = (golden_frames(), Random::new());
    for _ in 0..20_000 {
        let frame = &frames[random.below(frames.len())];
        let damaged = random.mutated(frame);
        assert!(damaged.starts_with(frame) || !decoded(&damaged, 1000).is_ok_and(|replies| !replies.is_empty()));
        read_whole(Reply { kind: frame[8], body: random.mutated(&frame[wire::HEADER_BYTES..]) }).ok();
    }
    let nested = [0x91, 0x91, 0x92, 0xCC, reply::LIST].repeat(20_000).into_iter().chain([0x91, 0x90]).collect();
    assert_eq!(read_whole(Reply { kind: reply::LIST, body: nested }).unwrap_err().code(), Code::Protocol);
}

#[test]
fn tuples_read_back_and_sort_like_their_parts() {
    let mut random = Random::new();
    let part = |random: &mut Random| match random.below(5) {
        0 => Part::Bytes((0..random.below(3)).map(|_| [0, 1, 0xFF][random.below(3)]).collect()),
        1 => Part::Text((0..random.below(3)).map(|_| ['\0', 'a', 'é'][random.below(3)]).collect()),
        2 => Part::BigInt([i128::MIN, i128::MAX][random.below(2)] >> random.below(128)),
        3 => Part::Number([f64::NEG_INFINITY, -1.5, -0.0, 0.0, 5e-324, 1e300][random.below(6)]),
        _ => Part::Bool(random.below(2) == 0),
    };
    for _ in 0..5_000 {
        let [a, b] = [(); 2].map(|()| Vec::from_iter((0..random.below(4)).map(|_| part(&mut random))));
        let key = a.to_key().unwrap();
        assert_eq!(key.to_tuple().unwrap(), a);
        assert_eq!(key.partial_cmp(&b.to_key().unwrap()), a.partial_cmp(&b), "{a:?} {b:?}");
        Key(random.mutated(key.as_bytes())).to_tuple().ok();
    }
    assert_eq!(("a", 1_u64 << 53).to_key().unwrap(), ("a", 9007199254740992.0).to_key().unwrap());
    assert_eq!(("a", (1_u64 << 53) + 1).to_key().unwrap_err().code(), Code::InvalidArgument);
}

#[tokio::test]
async fn bad_settings_are_refused_without_quoting_them() {
    assert_eq!(murmur3(b"The quick brown fox jumps over the lazy dog", 0x9747B28C), 0x2FA826CD);
    assert_eq!(Address::parse("[::1]").unwrap().to_string(), "[::1]:9001");
    let node = Node::start(|_, _| Act::Hold).await;
    for url in ["http://secret@", "envelopedb://a:secret%zz@", "envelopedb://a:secret/@", "envelopedb://secret:x,"] {
        let error = connect_url(&format!("{url}{}", node.address)).await.unwrap_err();
        assert!(error.code() == Code::InvalidArgument && !error.message().contains("secret"), "{url}: {error}");
    }
    for builder in [connect([&node.address]).tls_ca("nonsense"), connect([&node.address]).trust("{}")] {
        assert_eq!(builder.await.unwrap_err().code(), Code::InvalidArgument);
    }
    connect_url(&format!("envelopedb://ann:p%40ss@{}/", node.address)).timeout(Duration::MAX).await.unwrap();
    assert!(node.requests(request::HELLO)[0].windows(9).any(|bytes| bytes == b"\xA3ann\xA4p@ss"));
}

enum Act {
    Send(u8, Body),
    Flood(u8, Body),
    Hold,
    Cut,
}

fn refusal(code: &str, advice: u8) -> Act {
    Act::Send(reply::ERROR, body![code, "refused", advice])
}

/// A node whose script gets the type of each request, and the number of earlier requests of that type.
#[derive(Clone)]
struct Node {
    address: String,
    script: fn(u8, usize) -> Act,
    log: Arc<Mutex<Vec<Reply>>>,
}

impl Node {
    async fn start(script: fn(u8, usize) -> Act) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let node = Self { address: listener.local_addr().unwrap().to_string(), script, log: Arc::default() };
        let serving = node.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serving.clone().serve(socket));
            }
        });
        node
    }

    async fn with_client(script: fn(u8, usize) -> Act) -> (Self, Database) {
        let node = Self::start(script).await;
        let db = connect([&node.address]).await.unwrap();
        (node, db)
    }

    async fn serve(self, mut socket: TcpStream) -> Option<()> {
        let (mut decoder, _preamble) = (Decoder::new(), socket.read_u32().await.ok()?);
        while socket.read_buf(decoder.space()).await.ok()? > 0 {
            while let Some((id, asked)) = decoder.next().unwrap() {
                let (kind, count) = (asked.kind, self.requests(asked.kind).len());
                lock(&self.log).push(asked);
                let (limits, topology) =
                    (body![0_u8, 0_u8, 60_000_u32], body![1_u8, 1_u8, 1_u8, body![], body![], body![0_u8, body![]]]);
                let act = match kind {
                    request::HELLO => Act::Send(reply::WELCOME, body![1_u8, "", "n", None::<u8>, limits, topology]),
                    request::OPEN_SESSION => Act::Send(reply::SESSION, body![count as u64]),
                    request::BEGIN | request::ROLLBACK => Act::Send(reply::DONE, body![1_u8]),
                    request::CREDIT | request::CANCEL | request::DESCRIBE_BUCKET => Act::Hold,
                    _ => (self.script)(kind, count),
                };
                let mut out = Vec::new();
                match act {
                    Act::Send(kind, body) => wire::write_frame(&mut out, kind, id, &[&body]),
                    Act::Flood(kind, body) => (0..100).for_each(|_| wire::write_frame(&mut out, kind, id, &[&body])),
                    Act::Hold => {}
                    Act::Cut => return None,
                }
                socket.write_all(&out).await.ok()?;
            }
        }
        None
    }

    fn requests(&self, kind: u8) -> Vec<Vec<u8>> {
        lock(&self.log).iter().filter(|asked| asked.kind == kind).map(|asked| asked.body.clone()).collect()
    }

    /// The session and the sequence of each operation.
    fn onces(&self) -> Vec<Vec<u64>> {
        let once = |body| {
            let asked = Reply { kind: 0, body };
            let mut fields = asked.expect(0)?;
            (0..4).try_for_each(|_| fields.skip().map(drop))?;
            fields.items(Fields::int)
        };
        self.requests(request::OPERATION).into_iter().map(once).collect::<Result<_>>().unwrap()
    }

    async fn sees(&self, kind: u8, count: usize) {
        let waiting = async {
            while self.requests(kind).len() < count {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(Duration::from_secs(10), waiting).await.unwrap();
    }
}

fn fate<T>(result: Result<T>) -> (Code, Retry) {
    result.err().map(|error| (error.code(), error.retry())).unwrap()
}

#[tokio::test]
async fn a_write_in_doubt_keeps_its_sequence_and_stays_unknown() {
    let (node, db) = Node::with_client(|_, count| match count {
        0 | 3 => Act::Cut,
        1 => refusal("UNAVAILABLE", 1),
        2 => refusal("FORBIDDEN", 3),
        4 | 5 => refusal("SESSION_GONE", 2),
        _ => Act::Send(reply::INTEGER, body![7_u8]),
    })
    .await;
    assert_eq!(fate(db.bucket("b").increment("n", 1).await), (Code::Forbidden, Retry::Unknown));
    assert_eq!(fate(db.bucket("b").increment("n", 1).await), (Code::SessionGone, Retry::Unknown));
    // This write is not in doubt, so it moves to a new session.
    assert_eq!(db.bucket("b").increment("n", 1).await.unwrap(), 7);
    assert_eq!(node.onces(), [[0, 1], [0, 1], [0, 1], [0, 2], [0, 2], [0, 3], [1, 1]]);
}

thread_local! {
    static PROCESS_ID: std::cell::Cell<u32> = const { std::cell::Cell::new(1) };
}

/// It replaces the id from the system, because a real fork needs unsafe code.
pub fn process_id() -> u32 {
    PROCESS_ID.get()
}

#[tokio::test]
async fn a_child_of_fork_has_its_own_connection_and_session() {
    let (node, db) = Node::with_client(|_, _| Act::Send(reply::INTEGER, body![7_u8])).await;
    db.bucket("b").increment("n", 1).await.unwrap();
    PROCESS_ID.set(2);
    db.bucket("b").increment("n", 1).await.unwrap();
    assert_eq!(node.onces(), [[0, 1], [1, 1]]);
    assert_eq!(node.requests(request::HELLO).len(), 2);
    PROCESS_ID.set(3);
    db.close().await;
    assert!(node.requests(request::CLOSE_SESSION).is_empty());
}

#[tokio::test]
async fn a_lost_write_without_a_session_is_not_sent_again() {
    let node = Node::start(|_, _| Act::Cut).await;
    let db = connect([&node.address]).exactly_once(false).await.unwrap();
    assert_eq!(fate(db.bucket("b").increment("n", 1).await), (Code::UnknownOutcome, Retry::Unknown));
    assert_eq!((node.requests(request::OPEN_SESSION).len(), node.requests(request::OPERATION).len()), (0, 1));
}

#[tokio::test]
async fn closing_waits_for_whole_calls_but_not_for_the_transaction_that_closes() {
    let (_node, db) = Node::with_client(|_, _| Act::Send(reply::INTEGER, body![7_u8])).await;
    let bucket = db.bucket("b");
    let batch = (0..20).fold(bucket.batch(), |batch, _| batch.push(bucket.increment("n", 1)));
    let slow = db.transaction(|_| sleep(Duration::from_millis(50)).then(|()| bucket.increment("n", 1).into_future()));
    let closing = db.transaction(|tx| db.close().then(move |()| tx.bucket("b").increment("n", 1).into_future()));
    let (results, slow, closing) = tokio::join!(batch.into_future(), slow, closing);
    assert!(results.unwrap().iter().all(Result::is_ok));
    assert_eq!((slow.unwrap(), fate(closing).0), (7, Code::ShuttingDown));
}

#[tokio::test]
async fn closing_refuses_new_calls_and_keeps_the_session_of_a_write_that_is_not_polled() {
    let (node, db) = Node::with_client(|_, _| Act::Hold).await;
    let mut write = db.bucket("b").with_timeout(Duration::from_secs(2)).increment("n", 1).into_future();
    futures_util::future::select(&mut write, Box::pin(node.sees(request::OPERATION, 1))).await;
    let late = sleep(Duration::from_millis(10)).then(|()| db.bucket("b").increment("n", 1).into_future());
    assert_eq!(fate(tokio::join!(db.close(), late).1), (Code::ShuttingDown, Retry::Never));
    assert_eq!(fate(write.await).1, Retry::Unknown);
    assert!(node.requests(request::CLOSE_SESSION).is_empty());
}

#[tokio::test]
async fn dropped_writes_are_cancelled_and_free_their_sequences() {
    let (node, db) = Node::with_client(|_, _| Act::Hold).await;
    for round in 1..=3 {
        let writes = futures_util::future::join_all((0..200).map(|_| db.bucket("b").put("k", &1).into_future()));
        tokio::select! { _ = writes => panic!("no write has a reply"), () = node.sees(request::OPERATION, 200 * round) => {} }
        node.sees(request::CANCEL, 200 * round).await;
    }
    assert_eq!(node.requests(request::OPEN_SESSION).len(), 2);
    assert_eq!(std::collections::HashSet::<_>::from_iter(node.onces()).len(), 600);
}

#[tokio::test]
async fn a_dropped_transaction_or_step_is_never_committed() {
    let (node, db) = Node::with_client(|_, _| Act::Hold).await;
    let waiting = db.transaction(|tx| tx.bucket("b").put("k", &1).into_future());
    tokio::select! { _ = waiting => panic!("the step has no reply"), () = node.sees(request::STEP, 1) => {} }
    node.sees(request::ROLLBACK, 1).await;
    let careless = db.transaction(|tx| async move { Ok(tx.bucket("b").put("k", &1).into_future().now_or_never()) });
    assert_eq!(fate(careless.await), (Code::InvalidArgument, Retry::Never));
    node.sees(request::ROLLBACK, 2).await;
    assert!(node.requests(request::COMMIT).is_empty());
}

#[tokio::test]
async fn a_lost_commit_runs_again_only_if_it_is_settled_as_absent() {
    let (node, db) = Node::with_client(|kind, count| match (kind, count) {
        (request::STEP, _) => Act::Send(reply::RESULTS, body![body![body![reply::DONE, body![1_u8]]]]),
        (request::SETTLE, 0) => Act::Send(reply::FLAG, body![false]),
        (request::SETTLE, _) => refusal("SESSION_GONE", 2),
        _ => Act::Cut,
    })
    .await;
    let outcome = db.transaction(|tx| tx.bucket("b").put("k", &1).into_future()).await;
    assert_eq!(fate(outcome), (Code::UnknownOutcome, Retry::Unknown));
    assert_eq!(node.requests(request::COMMIT).len(), 2);
}

#[tokio::test]
async fn a_silent_node_is_given_up() {
    let (node, db) = Node::with_client(|kind, count| match (kind, count) {
        (request::OPERATION, 1) => Act::Send(reply::ABSENT, body![]),
        _ => Act::Hold,
    })
    .await;
    assert_eq!(db.bucket("b").get::<u8>("k").await.unwrap(), None);
    assert_eq!((node.requests(request::PING).len(), node.requests(request::HELLO).len()), (1, 2));
}

#[tokio::test]
async fn a_scan_continues_after_its_last_key_and_refuses_a_flood() {
    fn page(is_last: bool, key: &[u8]) -> Body {
        body![is_last, body![body![key, 0_u8, b"1"[..]]]]
    }
    let (node, db) = Node::with_client(|_, count| match count {
        0 => Act::Flood(reply::PAGE, page(false, b"first")),
        _ => Act::Send(reply::PAGE, page(true, b"last")),
    })
    .await;
    // Each future of `next` is dropped after one poll.
    let (mut scan, mut keys) = (db.bucket("b").scan().keys(), Vec::new());
    loop {
        match scan.next().now_or_never() {
            Some(Some(key)) => keys.push(key.unwrap().to_string()),
            Some(None) => break,
            None => sleep(Duration::from_millis(1)).await,
        }
    }
    assert_eq!(keys, ["first", "first", "first", "last"]);
    assert!(node.requests(request::SCAN)[1].windows(6).any(|bytes| bytes == b"first\xC2"));
}

#[tokio::test]
async fn errors_name_their_cause_and_a_closed_client_ends_its_watches() {
    let (node, db) = Node::with_client(|kind, count| match (kind, count) {
        (request::WATCH, _) => Act::Send(reply::CHANGES, body!["token", body![]]),
        (_, 0) => Act::Send(reply::VALUE, body![b"\"text\""[..]]),
        (_, 1) => refusal("NEW_CODE", 3),
        (_, 2) => Act::Send(reply::FLAG, body![true]),
        _ => Act::Hold,
    })
    .await;
    let bucket = db.bucket("b");
    assert!(bucket.get::<u8>("age").await.unwrap_err().message().ends_with("the key is age"));
    assert_eq!(bucket.get::<u8>("k").await.unwrap_err().code_name(), "NEW_CODE");
    assert_eq!(fate(bucket.put("k", &1).await), (Code::Protocol, Retry::Unknown));
    assert_eq!(fate(bucket.put("k", &json!("x".repeat(70_000))).await), (Code::TooLarge, Retry::Never));
    assert_eq!(fate(bucket.put("k", &1).if_absent().if_present().await).0, Code::InvalidArgument);
    assert_eq!(fate(bucket.put("k", &1).expires_at(UNIX_EPOCH).await).0, Code::InvalidArgument);
    assert_eq!(fate(bucket.batch().push(db.bucket("other").delete("k")).await).0, Code::InvalidArgument);
    let hasty = bucket.with_timeout(Duration::from_millis(300));
    let error = hasty.batch().push(bucket.delete("k")).push(bucket.delete("k")).await.unwrap_err();
    assert_eq!(error.retry(), Retry::Unknown);
    let results = error.results().to_vec();
    assert_eq!(Vec::from_iter(results.into_iter().map(|result| fate(result).1)), [Retry::Unknown, Retry::Safe]);
    assert_eq!(node.requests(request::OPERATION).len(), 4);
    let mut watch = bucket.watch::<u8>("k").await.unwrap();
    db.close().await;
    assert_eq!(fate(watch.try_next().await), (Code::ShuttingDown, Retry::Never));
}

#[test]
fn the_first_errors_name_their_remedy() {
    for (code, remedy) in
        [("NO_BUCKET", "create_bucket"), ("BUCKET_EXISTS", "if_absent"), ("INVALID_ARGUMENT", "alter_bucket")]
    {
        assert!(crate::Error::of_node(code, "its setting `changes` is off", 3).message().contains(remedy));
    }
}

#[test]
fn json_refuses_a_number_that_it_would_store_as_null() {
    #[derive(serde::Serialize)]
    struct Reading {
        values: Vec<Option<f32>>,
        id: u128,
    }
    let encode = |value| Json::encode(&Reading { values: vec![None, Some(value)], id: 1 });
    assert_eq!(encode(1.5).unwrap(), br#"{"values":[null,1.5],"id":1}"#);
    for value in [f32::NAN, f32::INFINITY] {
        assert_eq!(encode(value).unwrap_err().code(), Code::InvalidArgument);
    }
}
