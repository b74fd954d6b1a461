//! The runner of the Rust driver. `sdk/contract/README.md` describes the steps. A malformed step is a panic.

use std::collections::HashMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use envelopedb::write::{Conditional, Put, Write};
use envelopedb::*;
use futures_util::{StreamExt, TryStreamExt};
use serde_json::{Value, json};

/// A value of the contract, in the form that the step's `codec` names.
struct Typed<'a>(&'a Value, &'a Value);

/// The codec of the runner, which passes each value to a codec of the driver.
enum Chosen {}

impl Encode<Typed<'_>> for Chosen {
    fn encode(Typed(step, value): &Typed) -> Result<Vec<u8>> {
        match step["codec"].as_str() {
            Some("text") => Raw::encode(text(value)),
            Some("bytes") => Raw::encode(&bytes_in(value)),
            _ => Json::encode(value),
        }
    }
}

impl Decode<Vec<u8>> for Chosen {
    fn decode(stored: Vec<u8>) -> Result<Vec<u8>> {
        Raw::decode(stored)
    }
}

fn value_out(step: &Value, stored: Vec<u8>) -> Result<Value> {
    match step["codec"].as_str() {
        Some("text") => <Raw as Decode<String>>::decode(stored).map(Value::from),
        Some("bytes") => Ok(hex(&stored)),
        _ => Json::decode(stored),
    }
}

fn found(step: &Value, stored: Option<Vec<u8>>) -> Result<Value> {
    stored.map_or(Ok(Value::Null), |stored| Ok(json!({ "value": value_out(step, stored)? })))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn ms(value: &Value) -> Duration {
    Duration::from_millis(value.as_u64().unwrap())
}

fn ms_out(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

fn hex(bytes: &[u8]) -> Value {
    json!({ "hex": bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>() })
}

fn bytes_in(value: &Value) -> Vec<u8> {
    let hex = text(&value["hex"]);
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn part_in(part: &Value) -> Part {
    match part {
        Value::String(text) => Part::Text(text.clone()),
        Value::Bool(flag) => Part::Bool(*flag),
        Value::Number(number) => Part::Number(number.as_f64().unwrap()),
        _ if part["hex"].is_string() => Part::Bytes(bytes_in(part)),
        _ if part["bigint"].is_string() => Part::BigInt(text(&part["bigint"]).parse().unwrap()),
        _ => Part::Number(text(&part["float"]).parse().unwrap()),
    }
}

fn part_out(part: Part) -> Value {
    match part {
        Part::Text(text) => json!(text),
        Part::Bool(flag) => json!(flag),
        Part::Bytes(bytes) => hex(&bytes),
        Part::BigInt(number) => json!({ "bigint": number.to_string() }),
        Part::Number(number) if number.is_finite() => json!(number),
        Part::Number(number) => json!({ "float": number.to_string().replace("inf", "Infinity") }),
    }
}

/// Evaluates the expression with the key as a tuple, as text or as bytes, which are different types.
macro_rules! with_key {
    ($given:expr, |$key:ident| $call:expr) => {
        match &$given {
            Value::Array(parts) => {
                let $key: Vec<Part> = parts.iter().map(part_in).collect();
                $call
            }
            Value::String($key) => $call,
            bytes => {
                let $key = bytes_in(bytes);
                $call
            }
        }
    };
}

/// Applies each option that the step has to the builder.
macro_rules! with_options {
    ($builder:expr, $step:expr, |$so_far:ident, $given:ident| $($name:literal => $change:expr,)*) => {{
        let mut $so_far = $builder;
        $(if let Some($given) = $step.get($name).filter(|given| **given != false) {
            let _ = $given;
            $so_far = $change;
        })*
        $so_far
    }};
}

fn key_out(step: &Value, key: &Key) -> Result<Value> {
    Ok(match step["keys"].as_str() {
        Some("bytes") => hex(key.as_bytes()),
        Some("tuple") => key.to_tuple()?.into_iter().map(part_out).collect(),
        _ => json!(key.to_str()?),
    })
}

fn entry_out(step: &Value, entry: Entry<Vec<u8>>) -> Result<Value> {
    Ok(json!({ "key": key_out(step, &entry.key)?, "value": value_out(step, entry.value)? }))
}

async fn entries(step: &Value, entries: Entries<Vec<u8>>) -> Result<Value> {
    let all: Vec<_> = entries.take(step["take"].as_u64().unwrap_or(u64::MAX) as usize).try_collect().await?;
    all.into_iter().map(|entry| entry_out(step, entry)).collect()
}

fn answer_out(answer: Answer, done: &Value) -> Value {
    match answer {
        Answer::Done => done.clone(),
        Answer::Flag(flag) => json!(flag),
        Answer::Integer(number) => json!(number.to_string()),
        Answer::Bytes(bytes) => hex(&bytes),
        Answer::List(answers) => answers.into_iter().map(|answer| answer_out(answer, done)).collect(),
        _ => Value::Null,
    }
}

fn conditional<K: Conditional>(write: Write<K, Chosen>, step: &Value, outer: &Value) -> Write<K, Chosen> {
    with_options! { write, step, |write, given|
        "ifAbsent" => write.if_absent(),
        "ifPresent" => write.if_present(),
        "ifVersion" => write.if_version(text(given).parse::<u64>().unwrap()),
        "ifValue" => write.if_value(&Typed(outer, given)),
    }
}

fn put<S>(bucket: &Bucket<Chosen, S>, step: &Value, outer: &Value) -> Write<Put, Chosen> {
    let put = with_key!(step["key"], |key| bucket.put(key, &Typed(outer, &step["value"])));
    with_options! { conditional(put, step, outer), step, |put, given|
        "ttlMs" => put.ttl(ms(given)),
        "expiresAtMs" => put.expires_at(UNIX_EPOCH + ms(given)),
        "keepTtl" => put.keep_ttl(),
    }
}

fn scan<S>(bucket: &Bucket<Chosen, S>, step: &Value) -> Scan<Chosen, S> {
    with_options! { bucket.scan(), step, |scan, given|
        "prefix" => with_key!(given, |key| scan.prefix(key)),
        "start" => with_key!(given, |key| scan.start(key)),
        "end" => with_key!(given, |key| scan.end(key)),
        "reverse" => scan.reverse(),
        "limit" => scan.limit(given.as_u64().unwrap()),
    }
}

fn order_in(field: &Value) -> Order<'_> {
    let path = text(field.get("field").unwrap_or(field));
    if field["reverse"] == true { Order::Descending(path) } else { Order::Ascending(path) }
}

fn find(bucket: &Bucket<Chosen>, step: &Value) -> Find<Chosen> {
    let mut find =
        bucket.find(trusted(step["where"].clone())).after(step["after"].as_str()).before(step["before"].as_str());
    find = find.until(step["until"].as_str());
    if let Some(include) = step["includeMissing"].as_bool() {
        find = find.include_missing(include);
    }
    with_options! { find, step, |find, given|
        "orderBy" => match given {
            Value::Array(fields) => find.order_by_fields(&fields.iter().map(order_in).collect::<Vec<_>>()),
            path => find.order_by(text(path)),
        },
        "reverse" => find.reverse(),
        "limit" => find.limit(given.as_u64().unwrap()),
        "prefix" => with_key!(given, |key| find.prefix(key)),
        "scan" => find.allow_scan(),
    }
}

async fn aggregate(find: Find<Chosen>, step: &Value) -> Result<Value> {
    let path = text(&step["field"]);
    Ok(match (text(&step["function"]), step["by"].as_str()) {
        ("sum", None) => find.sum(path).await?,
        ("min", None) => json!(find.min::<Value>(path).await?),
        ("max", None) => json!(find.max::<Value>(path).await?),
        ("average", None) => json!(find.average(path).await?),
        ("sum", Some(by)) => json!(find.sum_by::<Value, Value>(path, by).await?),
        ("min", Some(by)) => json!(find.min_by::<Value, Value>(path, by).await?),
        ("max", Some(by)) => json!(find.max_by::<Value, Value>(path, by).await?),
        ("average", Some(by)) => json!(find.average_by::<Value>(path, by).await?),
        (function, _) => panic!("the function {function} is unknown"),
    })
}

fn total_of(part: &Value) -> Total {
    let functions = [
        ("sum", Total::sum as fn(&str) -> Total),
        ("average", Total::average),
        ("min", Total::min),
        ("max", Total::max),
    ];
    let total = functions.iter().find_map(|(name, of)| part[name].as_str().map(of)).unwrap_or_else(Total::count);
    let by = &part["by"];
    let units =
        [("hour", Unit::Hour), ("day", Unit::Day), ("week", Unit::Week), ("month", Unit::Month), ("year", Unit::Year)];
    let total = match (by.as_str(), by["ranges"].as_array(), units.iter().find(|(name, _)| by["unit"] == *name)) {
        (Some(path), ..) => total.by(path),
        (_, Some(bounds), _) => total.by_ranges(text(&by["field"]), bounds.clone()),
        (.., Some((_, unit))) => total.by_period(text(&by["field"]), *unit, by["timeZone"].as_str().unwrap_or("UTC")),
        _ => total,
    };
    part["top"].as_u64().into_iter().fold(total, Total::top)
}

async fn totals(find: Find<Chosen>, step: &Value) -> Result<Value> {
    let parts = step["parts"].as_object().unwrap();
    let totals = find.totals(parts.iter().map(|(name, part)| (name.as_str(), total_of(part)))).await?;
    let result_of = |name: &str, part: &Value| match part["by"] {
        Value::Null => totals.get(name),
        _ => Ok(json!(totals.groups::<Value, Value>(name)?)),
    };
    parts.iter().map(|(name, part)| Ok((name, result_of(name, part)?))).collect()
}

/// The steps that a bucket has both inside and outside a transaction.
async fn on_keys<S>(bucket: &Bucket<Chosen, S>, step: &Value) -> Result<Value> {
    let key = || with_key!(step["key"], |key| key.to_key());
    Ok(match text(&step["op"]) {
        "get" => found(step, bucket.get(key()?).await?)?,
        "put" => json!(put(bucket, step, step).await?.map(|version| version.to_string())),
        "delete" => json!(conditional(bucket.delete(key()?), step, step).await?),
        "increment" => json!(bucket.increment(key()?, text(&step["by"]).parse().unwrap()).await?.to_string()),
        "expire" => json!(bucket.expire(key()?, ms(&step["ttlMs"])).await?),
        "persist" => json!(bucket.persist(key()?).await?),
        "scan" => entries(step, scan(bucket, step).entries()).await?,
        "call" => {
            let arguments: Vec<_> = list(&step["args"]).iter().map(text).collect();
            answer_out(bucket.call(text(&step["name"]), key()?, &arguments).await?, &json!(true))
        }
        op => panic!("the step {op} is unknown"),
    })
}

fn bucket_of(db: &Database, step: &Value) -> Bucket<Chosen> {
    with_options! { db.bucket(text(&step["bucket"])).with_codec(), step, |bucket, given|
        "timeoutMs" => bucket.with_timeout(ms(given)),
        "read" => bucket.with_read(if given == "lease" { Read::Lease } else { Read::Follower }),
        "staleMs" => bucket.with_read(Read::Stale(ms(given))),
        "level" => bucket.with_level(match text(given) {
            "one" => Level::One,
            "quorum" => Level::Quorum,
            "local_quorum" => Level::LocalQuorum,
            _ => Level::All,
        }),
    }
}

async fn batch(bucket: &Bucket<Chosen>, step: &Value) -> Result<Value> {
    let mut batch = with_options!(bucket.batch(), step, |batch, given| "atomic" => batch.atomic(),);
    for one in list(&step["steps"]) {
        let key = with_key!(one["key"], |key| key.to_key())?;
        batch = match text(&one["op"]) {
            "put" => batch.push(put(bucket, one, step)),
            "delete" => batch.push(conditional(bucket.delete(key), one, step)),
            "check" => batch.push(conditional(bucket.check(key), one, step)),
            _ => batch.push(bucket.increment(key, text(&one["by"]).parse().unwrap())),
        };
    }
    Ok(results_out(&batch.await?))
}

fn results_out(results: &[Result<Answer>]) -> Value {
    let failed = |error: Error| json!({ "error": error.code_name() });
    results.iter().cloned().map(|one| one.map_or_else(failed, |answer| answer_out(answer, &Value::Null))).collect()
}

async fn on_bucket(db: &Database, step: &Value) -> Result<Value> {
    let bucket = bucket_of(db, step);
    let key = |given: &Value| with_key!(given, |key| key.to_key());
    Ok(match text(&step["op"]) {
        "get" if step["verify"] == true => found(step, bucket.get_verified(key(&step["key"])?).await?)?,
        "getVersioned" => match bucket.get_versioned(key(&step["key"])?).await? {
            Some(Versioned { value, version, expires_at }) => json!({
                "value": value_out(step, value)?, "version": version.to_string(), "expiresAtMs": expires_at.map(ms_out),
            }),
            None => Value::Null,
        },
        "getMany" => {
            let keys = list(&step["list"]).iter().map(key).collect::<Result<Vec<_>>>()?;
            bucket.get_many(keys).await?.into_iter().map(|stored| found(step, stored)).collect::<Result<_>>()?
        }
        "batch" => batch(&bucket, step).await?,
        "count" => json!(scan(&bucket, step).count().await?),
        "createIndex" => {
            let index = bucket.create_index(text(&step["name"]));
            let index =
                list(&step["fields"]).iter().fold(index, |index, one| index.field(text(&one[0]), one[1].clone()));
            json!(with_options!(index, step, |index, given| "unique" => index.unique(),).await?)
        }
        "find" => {
            let find = find(&bucket, step);
            let (bucket, value) = (bucket.with_codec::<Json>(), step["rewrite"].clone());
            let rewritten = find.entries().and_then(move |entry: Entry<Vec<u8>>| {
                let put = (!value.is_null()).then(|| bucket.put(&entry.key, &value));
                async move {
                    if let Some(put) = put {
                        put.await?;
                    }
                    Ok(entry)
                }
            });
            entries(step, rewritten.boxed()).await?
        }
        "page" => {
            let Page { entries, cursor, previous, index, examined, .. } = find(&bucket, step).page().await?;
            let keys = entries.iter().map(|entry| key_out(step, &entry.key)).collect::<Result<Value>>()?;
            json!({ "keys": keys, "cursor": cursor, "previous": previous, "index": index, "examined": examined })
        }
        "countFound" => json!(find(&bucket, step).count().await?),
        "totals" => totals(find(&bucket, step), step).await?,
        "aggregate" => aggregate(find(&bucket, step), step).await?,
        "nearest" => {
            let vector: Vec<_> = list(&step["vector"]).iter().map(|number| number.as_f64().unwrap() as f32).collect();
            let search = bucket.nearest(text(&step["field"]), &vector, step["k"].as_u64().unwrap() as u32);
            let hits =
                with_options!(search, step, |search, given| "where" => search.filter(trusted(given.clone())),).await?;
            let hit_out = |hit: Neighbour<Vec<u8>>| {
                let mut entry = entry_out(step, hit.entry)?;
                entry["distance"] = json!(hit.distance);
                Ok(entry)
            };
            hits.into_iter().map(hit_out).collect::<Result<_>>()?
        }
        _ => on_keys(&bucket, step).await?,
    })
}

/// The error of a transaction's function, which is the runner's own if it is `None`.
type Failure = Option<Error>;

async fn transaction(db: &Database, step: &Value) -> Result<Value> {
    let work = |tx: Transaction| async move {
        let mut results = Vec::new();
        for one in list(&step["steps"]) {
            results.push(on_keys(&tx.bucket(text(&one["bucket"])).with_codec(), one).await?);
            if step["interfere"].is_object() && tx.attempt() == 1 && results.len() == 1 {
                on_bucket(db, &step["interfere"]).await?;
            }
        }
        if step["fail"] == true { Err(None) } else { Ok(json!({ "attempts": tx.attempt(), "results": results })) }
    };
    let db = with_options!(db.clone(), step, |db, given| "timeoutMs" => db.with_timeout(ms(given)),);
    db.transaction(work).await.or_else(|failure: Failure| failure.map_or(Ok(json!("rolled back")), Err))
}

async fn count_up(db: Database, step: Value) -> Result<Vec<i64>> {
    let (name, key, mut counts) = (text(&step["bucket"]), text(&step["key"]), Vec::new());
    let work = |tx: Transaction| async move {
        let next = tx.bucket(name).get::<i64>(key).await?.unwrap_or(0) + 1;
        tx.bucket(name).put(key, &next).await.map(|_| next)
    };
    let bucket = bucket_of(&db, &step);
    for _ in 0..step["times"].as_u64().unwrap() {
        counts.push(if step["transactional"] == true {
            db.transaction(work).await
        } else {
            bucket.increment(key, 1).await
        }?);
    }
    Ok(counts)
}

#[derive(Default)]
struct Runner {
    clients: HashMap<String, Database>,
    watches: HashMap<String, (Value, Watch<Vec<u8>>)>,
}

impl Runner {
    async fn execute(&mut self, step: &Value) -> Result<Value> {
        let (client, bucket) = (text(&step["client"]), || text(&step["bucket"]));
        if step["op"] == "connect" {
            let builder = with_options! { connect(list(&step["nodes"]).iter().map(text)), step, |builder, given|
                "password" => builder.password(step["user"].as_str().unwrap_or("default"), text(given)),
                "token" => builder.token(text(given)),
                "ca" => builder.tls_ca(text(given)),
                "trust" => builder.trust(text(given)),
                "timeoutMs" => builder.timeout(ms(given)),
            };
            self.clients.insert(client.into(), builder.await?);
            return Ok(Value::Null);
        }
        let db = &self.clients[client];
        match text(&step["op"]) {
            "close" => db.close().await,
            "createBucket" => {
                let settings = step["settings"].as_object().into_iter().flatten();
                let create =
                    with_options!(db.create_bucket(bucket()), step, |all, given| "ifAbsent" => all.if_absent(),);
                settings.fold(create, |all, (name, value)| all.set(name, text(value))).await?
            }
            "dropBucket" => db.drop_bucket(bucket()).await?,
            "emptyBucket" => db.empty_bucket(bucket()).await?,
            "listBuckets" => return Ok(db.list_buckets().await?.into_iter().map(|info| info.name).collect()),
            "transaction" => return transaction(db, step).await,
            "countUp" => {
                let tasks =
                    (0..step["tasks"].as_u64().unwrap()).map(|_| tokio::spawn(count_up(db.clone(), step.clone())));
                let counts = futures_util::future::try_join_all(tasks).await.unwrap();
                return Ok(json!(counts.into_iter().collect::<Result<Vec<_>>>()?.concat()));
            }
            "watch" => {
                let watch = match step.get("key") {
                    Some(given) => with_key!(given, |key| bucket_of(db, step).watch(key)),
                    None => with_key!(step["prefix"], |key| bucket_of(db, step).watch_prefix(key)),
                };
                let watch = with_options! { watch, step, |watch, given|
                    "since" => watch.since(text(given)),
                    "previous" => watch.with_previous(),
                };
                self.watches.insert(text(&step["watch"]).into(), (step.clone(), watch.await?));
            }
            "next" => {
                let (start, watch) = self.watches.get_mut(text(&step["watch"])).unwrap();
                let events: Vec<_> = watch.take(step["count"].as_u64().unwrap() as usize).try_collect().await?;
                return events.into_iter().map(|event| event_out(start, event)).collect();
            }
            "unwatch" => drop(self.watches.remove(text(&step["watch"]))),
            _ => return on_bucket(db, step).await,
        }
        Ok(Value::Null)
    }
}

fn event_out(step: &Value, event: Event<Vec<u8>>) -> Result<Value> {
    Ok(json!({
        "type": format!("{:?}", event.change).to_lowercase(),
        "key": key_out(step, &event.key)?,
        "value": found(step, event.value)?["value"],
        "previous": found(step, event.previous)?["value"],
        "version": event.version.to_string(),
        "token": event.token,
    }))
}

#[tokio::main]
async fn main() {
    let mut runner = Runner::default();
    // This blocks only the main thread, and the tasks of the driver run on the others.
    for line in std::io::stdin().lines().map(Result::unwrap).filter(|line| !line.is_empty()) {
        let result = match runner.execute(&serde_json::from_str(&line).unwrap()).await {
            Ok(result) => json!({ "ok": result }),
            Err(error) => {
                let retry = format!("{:?}", error.retry()).to_lowercase();
                let results = results_out(error.results());
                json!({ "error": { "code": error.code_name(), "retry": retry, "message": error.message(), "results": results } })
            }
        };
        println!("{result}");
    }
}
