//! The load of drivers.ts: tasks that share one client, and get or put values of 100 bytes.

use std::time::{Duration, Instant};

use envelopedb::{Bucket, Raw};
use redis::AsyncCommands;
use redis::aio::MultiplexedConnection;

const KEYS: usize = 1000;
const VALUE: &[u8] = &[b'x'; 100];

#[derive(Clone)]
enum Client {
    Ours(Bucket<Raw>),
    Theirs(MultiplexedConnection),
}

impl Client {
    async fn call(&mut self, is_put: bool, number: usize) {
        let key = format!("key:{:012}", number % KEYS);
        match (self, is_put) {
            (Self::Ours(bucket), true) => drop(bucket.put(key, VALUE).await.unwrap()),
            (Self::Ours(bucket), false) => assert_eq!(bucket.get::<Vec<u8>>(key).await.unwrap().unwrap(), VALUE),
            (Self::Theirs(redis), true) => redis.set(key, VALUE).await.unwrap(),
            (Self::Theirs(redis), false) => assert_eq!(redis.get::<_, Vec<u8>>(key).await.unwrap(), VALUE),
        }
    }

    /// Returns the calls per second.
    async fn measure(&self, is_put: bool, callers: usize, duration: Duration) -> f64 {
        let (start, mut tasks) = (Instant::now(), tokio::task::JoinSet::new());
        for caller in 0..callers {
            let (mut client, mut count) = (self.clone(), 0);
            tasks.spawn(async move {
                while start.elapsed() < duration {
                    client.call(is_put, caller * 20 + count).await;
                    count += 1;
                }
                count
            });
        }
        tasks.join_all().await.iter().sum::<usize>() as f64 / start.elapsed().as_secs_f64()
    }
}

#[tokio::main]
async fn main() {
    let numbers: Vec<f64> = std::env::args().skip(1).map(|number| number.parse().unwrap()).collect();
    let [port, callers, rounds, seconds] = numbers[..] else { panic!("the arguments are PORT CALLERS ROUNDS SECONDS") };
    let (callers, duration) = (callers as usize, Duration::from_secs_f64(seconds));
    let redis = redis::Client::open(format!("redis://127.0.0.1:{port}")).unwrap();
    // The default of redis-rs is half a second, which one slow sync exceeds.
    let config = redis::AsyncConnectionConfig::new().set_response_timeout(Some(Duration::from_secs(10)));
    let redis = redis.get_multiplexed_async_connection_with_config(&config).await.unwrap();
    let mut theirs = Client::Theirs(redis);
    for number in 0..KEYS {
        theirs.call(true, number).await;
    }
    let works = [("get", false, true), ("put", true, true), ("put, no session", true, false)];
    for (work, is_put, is_exactly_once) in works {
        let db = envelopedb::connect([format!("127.0.0.1:{port}")]).exactly_once(is_exactly_once).await.unwrap();
        let clients = [Client::Ours(db.bucket("0").raw()), theirs.clone()];
        let mut rates = [Vec::new(), Vec::new()];
        for client in &clients {
            client.measure(is_put, callers, duration).await;
        }
        for round in 0..rounds as usize {
            for side in [round % 2, 1 - round % 2] {
                rates[side].push(clients[side].measure(is_put, callers, duration).await);
            }
        }
        println!(r#"{{"work":"{work}","ours":{:?},"theirs":{:?}}}"#, rates[0], rates[1]);
    }
}
