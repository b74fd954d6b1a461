//! Verified reads: checks proofs against a trust file, as `docs/internals/proof-formats.md` specifies.

use std::collections::{HashMap, HashSet};
use std::str::FromStr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{ED25519, UnparsedPublicKey};
use serde_json::Value;
use tokio::time::Instant;

use crate::transport::{Caller, Effect, Request, Route, Scope};
use crate::wire::{INT_MAX, reply, request, unescaped};
use crate::{Code, Error, Result, Retry, lock};

const DOCUMENT_BYTES_MAX: usize = 96 << 20;
const NOTE_BYTES_MAX: usize = 256 << 10;
const PATH_MAX: usize = 256;
const KEY_LISTS_MAX: usize = 256;
const KEYS_MAX: usize = 1024;
const NONCES_MAX: usize = 4096;
const LEAF: &[u8] = &[0];
const NODE: &[u8] = &[1];
const EMPTY: Hash = [0; 32];

type Hash = [u8; 32];
type Nonce = [u8; 16];

/// The kind of a bucket with proofs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Integrity {
    /// Records are only appended.
    Ledger,
    /// Keys may change, and their absence has a proof too.
    State,
}

/// The signed claims about a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The kind of the bucket.
    pub integrity: Integrity,
    /// The cluster, the name and the identity of the bucket.
    pub origin: String,
    /// The root of its Merkle tree.
    pub root: [u8; 32],
    /// The number of records of a ledger, or 0.
    pub size: u64,
    /// The time of a state in milliseconds since 1970, or 0.
    pub time_ms: u64,
}

/// The trusted keys of a client, and the heads that it has seen.
pub(crate) struct Verifier {
    trust: Option<Trust>,
    pub heads: Mutex<HashMap<String, Head>>,
    turns: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

impl Verifier {
    pub fn new(trust: Option<Trust>, heads: HashMap<String, Head>) -> Self {
        Self { trust, heads: Mutex::new(heads), turns: Mutex::default() }
    }

    pub async fn read(
        &self,
        caller: &Arc<Caller>,
        timeout: Duration,
        bucket: &str,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>> {
        let refusal = || Error::invalid("a verified read needs Connect::trust, with the output of `envelopedb trust`");
        let trust = self.trust.as_ref().ok_or_else(refusal)?;
        let head = || lock(&self.heads).get(bucket).cloned();
        // Two heads of a ledger could extend the last one and still contradict each other, so its reads take turns.
        let turn = lock(&self.turns).entry(bucket.into()).or_default().clone();
        let is_state = head().is_some_and(|head| head.integrity == Integrity::State);
        let _turn = if is_state { None } else { Some(turn.lock().await) };
        let (last, mut nonce) = (head(), Nonce::default());
        SystemRandom::new().fill(&mut nonce).map_err(|_| failed("the system has no random numbers for a nonce"))?;
        let fields = body![bucket, key, nonce[..], last.as_ref().map_or(0, |head| head.size)];
        let route = Route { bucket, scope: Scope::Key(key), level: None };
        let request = Request { kind: request::PROVE, effect: Effect::Read, route, fields };
        let answer = caller.call(request, Instant::now() + timeout).await.map_err(|error| match error.code() {
            Code::NoKey => failed("the node says that the ledger lacks this key, and nothing can prove that"),
            Code::InvalidArgument if last.is_some() => {
                failed(format!("the bucket had a head, but the node says {error}"))
            }
            _ => error,
        })?;
        let proof = document(answer.expect(reply::DOCUMENT)?.bin()?, "the proof")?;
        let head = verify_head(&proof, trust, bucket, &nonce)?;
        if let Some(last) = &last {
            check_succession(last, &head, &proof["consistency"])?;
        }
        let value = verify_value(&proof, &head, key)?;
        let mut heads = lock(&self.heads);
        if heads.get(bucket).is_none_or(|other| other.time_ms <= head.time_ms) {
            heads.insert(bucket.into(), head);
        }
        Ok(value)
    }
}

/// A numbered list of the members' public keys, by name and key id.
#[derive(Clone)]
pub(crate) struct Trust {
    cluster: String,
    number: u64,
    threshold: usize,
    keys: HashMap<(String, [u8; 4]), [u8; 32]>,
}

impl Trust {
    pub fn parse(text: &[u8]) -> Result<Self> {
        let file = document(text.strip_prefix("\u{FEFF}".as_bytes()).unwrap_or(text), "the trust file")?;
        let cluster = file["cluster"].as_str().ok_or_else(|| malformed("the name of the cluster"))?;
        let lines = list(&file["keys"], "the list of keys", KEYS_MAX)?.iter().map(|line| line.as_str().unwrap_or(""));
        let (number, threshold) = (whole(&file["number"], "the number")?, whole(&file["threshold"], "the threshold")?);
        Self::of(cluster, number, threshold, &Vec::from_iter(lines))
    }

    fn of(cluster: &str, number: u64, threshold: u64, lines: &[&str]) -> Result<Self> {
        let key_of = |line: &&str| {
            let (name, rest) = line.split_once('+')?;
            let (id, encoded) = rest.split_once('+').filter(|(id, _)| id.len() == 8)?;
            // The first byte names the algorithm, and 1 is Ed25519.
            let key = <[u8; 32]>::try_from(STANDARD.decode(encoded).ok()?.strip_prefix(&[1])?).ok()?;
            Some(((name.to_owned(), u32::from_str_radix(id, 16).ok()?.to_be_bytes()), key))
        };
        let keys: HashMap<_, _> = lines.iter().map(key_of).collect::<Option<_>>().ok_or_else(|| malformed("a key"))?;
        check(keys.values().collect::<HashSet<_>>().len() == lines.len(), "a trusted key is repeated")?;
        check((1..=keys.len() as u64).contains(&threshold), "the threshold is not within the number of keys")?;
        Ok(Self { cluster: cluster.into(), number, threshold: threshold as usize, keys })
    }

    /// Follows the signed lists that are newer than this one.
    fn follow(&self, key_lists: &Value) -> Result<Self> {
        let mut present = self.clone();
        for note in list(key_lists, "the chain of key lists", KEY_LISTS_MAX)? {
            let lines: Vec<_> = split_note(note)?.0.split_terminator('\n').collect();
            let [cluster, numbers, keys @ ..] = &lines[..] else { return Err(malformed("a list of keys")) };
            let numbers = numbers.strip_prefix("keys ").and_then(|numbers| numbers.split_once(' '));
            let (number, threshold) = numbers.ok_or_else(|| malformed("a list of keys"))?;
            let number: u64 = decimal(number)?;
            check(*cluster == self.cluster, "a list of keys is of another cluster")?;
            if number > self.number {
                check(number - 1 == present.number, "the chain of key lists has a gap")?;
                present.signed_text(note, present.keys.len() / 2 + 1)?;
                present = Self::of(cluster, number, decimal(threshold)?, keys)?;
            }
        }
        Ok(present)
    }

    /// Signatures of unknown keys are ignored, because witnesses may add theirs.
    fn signed_text<'a>(&self, note: &'a Value, needed: usize) -> Result<&'a str> {
        let ((text, signatures), mut signers) = (split_note(note)?, HashSet::new());
        for line in signatures.split_terminator('\n') {
            let parts = line.strip_prefix("\u{2014} ").and_then(|line| line.split_once(' '));
            let (name, encoded) = parts.ok_or_else(|| malformed("a signature"))?;
            let signed = bytes(Some(encoded), "a signature")?;
            let (id, signature) = signed.split_first_chunk().ok_or_else(|| malformed("a signature"))?;
            let Some(key) = self.keys.get(&(name.into(), *id)) else { continue };
            check(signers.insert(key), "a note repeats a signer")?;
            let is_valid = UnparsedPublicKey::new(&ED25519, key).verify(text.as_bytes(), signature).is_ok();
            check(is_valid, &format!("a note has a wrong signature of {name}"))?;
        }
        check(signers.len() >= needed, &format!("a note has too few trusted signers: {} of {needed}", signers.len()))?;
        Ok(text)
    }
}

/// The signed text, and the lines of the signatures.
fn split_note(note: &Value) -> Result<(&str, &str)> {
    let note = note.as_str().filter(|note| note.len() <= NOTE_BYTES_MAX && note.ends_with('\n')).unwrap_or("");
    let gap = note.rfind("\n\n").ok_or_else(|| malformed("a note"))?;
    Ok((&note[..=gap], &note[gap + 2..]))
}

fn verify_head(proof: &Value, trust: &Trust, bucket: &str, nonce: &Nonce) -> Result<Head> {
    let present = trust.follow(&proof["keyLists"])?;
    let lines: Vec<_> = present.signed_text(&proof["note"], present.threshold)?.split_terminator('\n').collect();
    let (integrity, name, origin, root, size, stamp) = match lines[..] {
        [origin, size, root] => (Integrity::Ledger, "ledger", origin, root, decimal(size)?, 0),
        [origin, stamp, root, nonces_hash] => {
            let nonces = list(&proof["nonces"], "the list of nonces", NONCES_MAX)?.iter();
            let nonces = nonces.map(|one| fixed(one.as_str(), "a nonce")).collect::<Result<Vec<Nonce>>>()?;
            let signed: Hash = fixed(Some(nonces_hash), "the hash of the nonces")?;
            check(hash(&[nonces.as_flattened()]) == signed, "the nonces are not the signed ones")?;
            check(nonces.contains(nonce), "the head lacks the nonce of the request, so it may be old")?;
            (Integrity::State, "state", origin, root, 0, decimal::<u64>(stamp.strip_prefix("state ").unwrap_or(""))?)
        }
        _ => return Err(malformed("the head")),
    };
    let [cluster, escaped, _id] = Vec::from_iter(origin.split('/'))[..] else { return Err(malformed("the origin")) };
    check(cluster == trust.cluster, "the head is of another cluster than the trust file")?;
    check(unescaped(escaped).as_deref() == Some(bucket) && proof["bucket"] == bucket, "the head is of another bucket")?;
    check(proof["integrity"] == name, "the head differs from its signed note")?;
    Ok(Head { integrity, origin: origin.into(), root: fixed(Some(root), "the root")?, size, time_ms: stamp >> 16 })
}

fn verify_value(proof: &Value, head: &Head, key: &[u8]) -> Result<Option<Vec<u8>>> {
    check(bytes(proof["key"].as_str(), "the key")? == key, "the proof is of another key")?;
    let is_state = head.integrity == Integrity::State;
    let is_absent = is_state && proof.get("value") == Some(&Value::Null);
    let value = if is_absent { None } else { Some(bytes(proof["value"].as_str(), "the value")?) };
    let path = hashes(&proof["path"], is_state)?;
    let (leaf, sides) = match &value {
        Some(value) if !is_state => {
            let number = whole(&proof["number"], "the number")?;
            check(number < head.size, "the record lies beyond the signed ledger")?;
            let time = whole(&proof["timeMs"], "the time")?.to_be_bytes();
            (hash(&[LEAF, &time, &hash(&[value]), key]), sides_of(number, head.size - 1))
        }
        _ => {
            let bits = hash(&[key]);
            let sides = (0..path.len()).rev().map(|depth| bits[depth / 8] >> (7 - depth % 8) & 1 == 1).collect();
            (state_leaf(proof, &bits, value.as_deref(), head)?, sides)
        }
    };
    check(root_of(leaf, &path, &sides) == Some(head.root), "the value and its path do not lead to the signed root")?;
    Ok(value)
}

fn state_leaf(proof: &Value, key_hash: &Hash, value: Option<&[u8]>, head: &Head) -> Result<Hash> {
    if let Some(value) = value {
        let expiry_ms = whole(&proof["expiryMs"], "the expiry")?;
        check(expiry_ms == 0 || expiry_ms > head.time_ms, "the key had expired at the time of the head")?;
        return Ok(hash(&[LEAF, key_hash, &hash(&[&expiry_ms.to_be_bytes(), value])]));
    }
    let neighbour = &proof["neighbour"];
    if neighbour.is_null() {
        return Ok(EMPTY);
    }
    let other: Hash = fixed(neighbour["keyHash"].as_str(), "the neighbour")?;
    check(other != *key_hash, "the neighbour of the absent key is the key itself")?;
    Ok(hash(&[LEAF, &other, &fixed::<32>(neighbour["valueHash"].as_str(), "the neighbour")?]))
}

fn check_succession(last: &Head, head: &Head, consistency: &Value) -> Result<()> {
    let is_same = last.origin == head.origin && last.integrity == head.integrity;
    check(is_same, "the head has another origin than the earlier one: the bucket was replaced")?;
    check(head.time_ms >= last.time_ms, "the head is older than the earlier one")?;
    check(head.size >= last.size, &format!("the ledger has {} records, but it had {} before", head.size, last.size))?;
    if last.size == 0 || (last.size, last.root) == (head.size, head.root) {
        return Ok(());
    }
    let inconsistent = "the ledger is inconsistent with the earlier head";
    check(head.size > last.size && consistency["from"] == last.size, inconsistent)?;
    // The path starts at the largest complete subtree that ends with the earlier ledger. It omits the earlier root.
    let levels = last.size.trailing_zeros();
    let (index, mut path) = ((last.size - 1) >> levels, hashes(&consistency["path"], false)?);
    let start = if index == 0 || path.is_empty() { last.root } else { path.remove(0) };
    let sides = sides_of(index, (head.size - 1) >> levels);
    let left: Vec<_> = path.iter().zip(&sides).filter_map(|(sibling, is_left)| is_left.then_some(*sibling)).collect();
    let earlier = root_of(start, &left, &vec![true; left.len()]);
    check(root_of(start, &path, &sides) == Some(head.root) && earlier == Some(last.root), inconsistent)
}

/// Whether each sibling on the way from a node to the root is on the left. `last` is the last node of its level.
fn sides_of(mut index: u64, mut last: u64) -> Vec<bool> {
    let mut sides = Vec::new();
    while last > 0 {
        sides.extend((index % 2 == 1 || index < last).then_some(index % 2 == 1));
        (index, last) = (index / 2, last / 2);
    }
    sides
}

fn root_of(leaf: Hash, path: &[Hash], sides: &[bool]) -> Option<Hash> {
    let parent = |node: Hash, (sibling, is_left): (&Hash, &bool)| {
        if *is_left { hash(&[NODE, sibling, &node]) } else { hash(&[NODE, &node, sibling]) }
    };
    (path.len() == sides.len()).then(|| path.iter().zip(sides).fold(leaf, parent))
}

fn hash(parts: &[&[u8]]) -> Hash {
    let (mut context, mut hash) = (ring::digest::Context::new(&ring::digest::SHA256), EMPTY);
    parts.iter().for_each(|part| context.update(part));
    hash.copy_from_slice(context.finish().as_ref());
    hash
}

fn failed(reason: impl Into<String>) -> Error {
    Error::new(Code::Proof, Retry::Never, reason)
}

fn malformed(what: &str) -> Error {
    failed(format!("{what} is missing or malformed"))
}

fn check(holds: bool, reason: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(failed(reason)) }
}

fn document(text: &[u8], what: &str) -> Result<Value> {
    check(text.len() <= DOCUMENT_BYTES_MAX, &format!("{what} is too large"))?;
    let document: Value = serde_json::from_slice(text).map_err(|_| failed(format!("{what} is cut, or is not JSON")))?;
    check(document["version"] == 1, &format!("{what} is not a document of version 1"))?;
    Ok(document)
}

fn bytes(text: Option<&str>, what: &str) -> Result<Vec<u8>> {
    text.and_then(|text| STANDARD.decode(text).ok()).ok_or_else(|| malformed(what))
}

fn fixed<const N: usize>(text: Option<&str>, what: &str) -> Result<[u8; N]> {
    bytes(text, what)?.try_into().map_err(|_| malformed(what))
}

fn whole(value: &Value, what: &str) -> Result<u64> {
    value.as_u64().filter(|number| *number <= INT_MAX).ok_or_else(|| malformed(what))
}

/// Accepts only the shortest form, without a sign.
fn decimal<T: FromStr + ToString>(text: &str) -> Result<T> {
    text.parse().ok().filter(|number: &T| number.to_string() == text).ok_or_else(|| malformed("a number of a note"))
}

fn list<'a>(value: &'a Value, what: &str, length_max: usize) -> Result<&'a Vec<Value>> {
    value.as_array().filter(|items| items.len() <= length_max).ok_or_else(|| malformed(what))
}

fn hashes(path: &Value, has_gaps: bool) -> Result<Vec<Hash>> {
    let read =
        |one: &Value| if has_gaps && one.is_null() { Ok(EMPTY) } else { fixed(one.as_str(), "a hash of a path") };
    list(path, "a path", PATH_MAX)?.iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replaces each text and number of the document in turn.
    fn forgeries(value: &Value) -> Vec<Value> {
        let with = |at: &dyn serde_json::value::Index, part: Value| {
            let mut whole = value.clone();
            whole[at] = part;
            whole
        };
        // In a note, this character belongs to the last signature.
        let changed = |text: &str| {
            let (front, back) = text.split_at(text.len().saturating_sub(10));
            format!("{front}{}{}", if back.starts_with('A') { 'B' } else { 'A' }, &back[1..])
        };
        let within = |at: &dyn serde_json::value::Index| {
            Vec::from_iter(forgeries(&value[at]).into_iter().map(|part| with(at, part)))
        };
        match value {
            Value::Object(members) => members.keys().flat_map(|name| within(name)).collect(),
            Value::Array(items) => (0..items.len()).flat_map(|at| within(&at)).collect(),
            Value::String(text) => vec![changed(text).into(), text[..text.len() - 1].into(), Value::Null],
            Value::Number(number) if *value != 0 => vec![(number.as_u64().unwrap() + 1).into(), u64::MAX.into()],
            _ => Vec::new(),
        }
    }

    #[test]
    fn the_vectors_of_the_manual_are_accepted_and_their_forgeries_are_not() {
        let page =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/internals/proof-formats.md"))
                .unwrap();
        let blocks = page.split_once("\n## Test vectors").unwrap().1.split("```json").skip(1);
        let blocks: Vec<_> = blocks.map(|block| block.split_once("```").unwrap().0.as_bytes()).collect();
        let (trust, mut first) = (Trust::parse(blocks[0]).unwrap(), None);
        assert!(blocks.len() >= 7);
        for vector in blocks[1..].iter().map(|block| document(block, "the vector").unwrap()) {
            let verify = |proof: &Value| {
                let proof = document(proof.to_string().as_bytes(), "the proof")?;
                let head = verify_head(&proof, &trust, vector["bucket"].as_str().unwrap(), &[7; 16])?;
                if let Some(first) = first.as_ref().filter(|_| vector["consistency"].is_object()) {
                    check_succession(first, &head, &proof["consistency"])?;
                }
                if let Ok(key) = bytes(vector["key"].as_str(), "the key") {
                    verify_value(&proof, &head, &key)?;
                }
                Ok::<_, Error>(head)
            };
            let head = verify(&vector).unwrap();
            for forgery in forgeries(&vector) {
                assert_eq!(verify(&forgery).map_err(|error| error.code()), Err(Code::Proof), "{forgery}");
            }
            first.get_or_insert(head);
        }
    }
}
