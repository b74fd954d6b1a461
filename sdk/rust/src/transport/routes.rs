//! Finds the leader of a key or a bucket. A wrong result is harmless, because nodes forward requests.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;

use crate::Result;
use crate::wire::Fields;

const DEFAULT_PORT: u16 = 9001;
/// A larger ring is not built, and any node is used.
const POINTS_MAX: usize = 256 * 1024;

/// The keys whose leader gets a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope<'a> {
    Key(&'a [u8]),
    /// All keys of the bucket, or without one of the database. They have a leader if they lie in one shard.
    All,
    /// Any node will do.
    Anywhere,
}

/// The bucket and the keys that choose the node.
#[derive(Clone, Copy)]
pub struct Route<'a> {
    pub bucket: &'a str,
    pub scope: Scope<'a>,
    /// The level of the handle. The one that is sent depends on the node.
    pub level: Option<&'static str>,
}

impl Route<'_> {
    pub const ANY: Self = Self { bucket: "", scope: Scope::Anywhere, level: None };
    pub const DATABASE: Self = Self { scope: Scope::All, ..Self::ANY };
}

/// The rule by which a bucket places its keys.
#[derive(Clone, Copy)]
pub struct Place {
    pub seed: u32,
    /// The shard of a bucket that lies in one.
    pub shard: Option<usize>,
}

impl Place {
    /// Reads the first bucket of the reply `buckets`.
    pub fn read(fields: &mut Fields) -> Result<Option<Self>> {
        let infos = fields.rows(BucketInfo::read)?;
        let widths = fields.rows(|layout| layout.int::<usize>())?;
        let only_shard = (widths.first() == Some(&1)).then_some(0);
        Ok(infos.first().map(|info| Self { seed: info.seed, shard: info.shard.or(only_shard) }))
    }
}

/// A bucket in the list of [`Database::list_buckets`](crate::Database::list_buckets).
#[derive(Clone, Debug)]
pub struct BucketInfo {
    /// The name.
    pub name: String,
    /// The durability, and the settings that differ from their defaults.
    pub settings: BTreeMap<String, String>,
    pub(crate) seed: u32,
    pub(crate) shard: Option<usize>,
}

impl BucketInfo {
    pub(crate) fn read(row: &mut Fields) -> Result<Self> {
        let (name, _id, seed) = (row.text()?.into(), row.skip()?, row.int::<i64>()? as u32);
        let mut settings = BTreeMap::from([("durability".into(), row.text()?.into())]);
        let _key_count = row.skip()?;
        for name in ["history", "changes"] {
            let ms = row.optional(Fields::int::<u64>)?.filter(|ms| *ms > 0);
            settings.extend(ms.map(|ms| (name.into(), format!("{ms}ms"))));
        }
        let more = row.optional(|row| row.rows(|pair| Ok((pair.text()?.into(), pair.text()?.into()))))?;
        settings.extend(more.unwrap_or_default());
        Ok(Self { name, settings, seed, shard: row.optional(Fields::int)? })
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

impl Address {
    /// Reads `host`, `host:port` or `[IPv6]:port`.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => rest.split_once(']')?,
            None => text.split_at(text.find(':').unwrap_or(text.len())),
        };
        let port = if port.is_empty() { DEFAULT_PORT } else { port.strip_prefix(':')?.parse().ok()? };
        let is_host = !host.is_empty() && !host.contains(|one: char| one.is_whitespace() || "[]/@,?#".contains(one));
        (is_host && port != 0).then(|| Self { host: host.into(), port })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(out, "[{host}]:{port}") } else { write!(out, "{host}:{port}") }
    }
}

pub struct Member {
    pub name: String,
    pub address: Option<Address>,
    pub rack: String,
}

#[derive(Default)]
pub struct Topology {
    pub members: Vec<Member>,
    pub quorum_buckets: HashSet<String>,
    /// The buckets whose default level is LOCAL_QUORUM.
    pub local_reads: HashSet<String>,
    pub local_writes: HashSet<String>,
    pub database_id: Option<String>,
    epoch: u64,
    /// The number of shards, and of points for each.
    shape: (usize, usize),
    /// The position of each shard's leader among the members.
    leaders: Vec<i64>,
    /// The hash and the shard of each point, in ascending order.
    ring: Vec<(u32, usize)>,
}

impl Topology {
    pub fn read(fields: &mut Fields) -> Result<Self> {
        let (_version, shape) = (fields.skip()?, (fields.int()?, fields.int()?));
        let members = fields.rows(|row| {
            Ok(Member { name: row.text()?.into(), address: Address::parse(row.text()?), rack: row.text()?.into() })
        })?;
        let mut topology = Self { members, shape, leaders: fields.items(Fields::int)?, ..Self::default() };
        let mut quorum = fields.list()?;
        topology.epoch = quorum.int()?;
        topology.quorum_buckets = HashSet::from_iter(quorum.items(|list| Ok(list.text()?.into()))?);
        for local in [&mut topology.local_reads, &mut topology.local_writes] {
            let names: Option<Vec<String>> = quorum.optional(|rest| rest.items(|list| Ok(list.text()?.into())))?;
            local.extend(names.unwrap_or_default());
        }
        let _move_count = fields.optional(Fields::skip)?;
        topology.database_id = fields.optional(|rest| Ok(rest.text()?.into()))?;
        Ok(topology)
    }

    /// Adopts the report of a node, but keeps a newer list of quorum buckets.
    pub fn update(&mut self, report: Self) {
        let earlier = std::mem::replace(self, report);
        if earlier.epoch > self.epoch {
            (self.epoch, self.quorum_buckets) = (earlier.epoch, earlier.quorum_buckets);
            (self.local_reads, self.local_writes) = (earlier.local_reads, earlier.local_writes);
        }
        let (shards, points) = self.shape;
        if earlier.shape == self.shape {
            self.ring = earlier.ring;
        } else if (1..=POINTS_MAX).contains(&shards.saturating_mul(points)) {
            let point = |shard, at| (murmur3(format!("shard/{shard}/{at}").as_bytes(), 0), shard);
            self.ring = (0..shards * points).map(|index| point(index / points, index % points)).collect();
            self.ring.sort_unstable();
        }
    }

    pub fn shard_of(&self, place: Option<Place>, scope: Scope) -> Option<usize> {
        match scope {
            Scope::Anywhere => None,
            _ if self.shape.0 == 1 => Some(0),
            Scope::All => place?.shard,
            Scope::Key(key) => place?.shard.or_else(|| {
                let token = murmur3(tag_of(key).unwrap_or(key), place?.seed);
                Some(self.ring.get(self.ring.partition_point(|(hash, _)| *hash < token)).or(self.ring.first())?.1)
            }),
        }
    }

    pub fn rack_of(&self, name: &str) -> Option<&str> {
        self.members.iter().find(|member| member.name == name).map(|member| member.rack.as_str())
    }
}

/// The leader of each shard, chosen from the reports of all connected members. The latest report alone may be that of
/// a former leader that is cut off.
#[derive(Default)]
pub struct Leaders {
    /// Each node with the leaders that it names, the latest report first.
    reports: Vec<(String, Vec<Option<String>>)>,
    chosen: Vec<Option<String>>,
}

impl Leaders {
    pub fn of(&self, shard: usize) -> Option<&str> {
        self.chosen.get(shard)?.as_deref()
    }

    pub fn learn(&mut self, reporter: &str, latest: &Topology) {
        let name_at = |at: &i64| Some(latest.members.get(usize::try_from(*at).ok()?)?.name.clone());
        self.reports.retain(|(name, _)| name != reporter);
        self.reports.insert(0, (reporter.into(), latest.leaders.iter().map(name_at).collect()));
        self.choose(latest);
    }

    /// Drops the report of a node that is no longer connected, because nothing would update it.
    pub fn forget(&mut self, reporter: &str, latest: &Topology) {
        self.reports.retain(|(name, _)| name != reporter);
        self.choose(latest);
    }

    fn choose(&mut self, latest: &Topology) {
        let is_member = |name: &str| latest.members.iter().any(|member| member.name == name);
        let reports = Vec::from_iter(self.reports.iter().filter(|(name, _)| is_member(name)));
        let named = |shard: usize| Vec::from_iter(reports.iter().filter_map(|(_, leaders)| leaders.get(shard)));
        self.chosen = (0..latest.leaders.len()).map(|shard| most_named(&named(shard))).collect();
    }
}

/// The most frequent name, and of equals the first. There is none if more nodes know no leader, as during an election.
fn most_named(names: &[&Option<String>]) -> Option<String> {
    let mut votes = HashMap::<_, usize>::new();
    for name in names {
        *votes.entry(name).or_default() += 1;
    }
    names.iter().rev().max_by_key(|name| (votes[name], name.is_some())).and_then(|name| (*name).clone())
}

/// The bytes between the first `{` and the next `}`, if there are any.
fn tag_of(key: &[u8]) -> Option<&[u8]> {
    let rest = &key[key.iter().position(|byte| *byte == b'{')? + 1..];
    Some(&rest[..rest.iter().position(|byte| *byte == b'}')?]).filter(|tag| !tag.is_empty())
}

/// MurmurHash3_x86_32.
pub fn murmur3(bytes: &[u8], seed: u32) -> u32 {
    let mut hash = seed;
    for chunk in bytes.chunks(4) {
        let word = chunk.iter().rfold(0, |word, byte| word << 8 | u32::from(*byte));
        hash ^= word.wrapping_mul(0xCC9E_2D51).rotate_left(15).wrapping_mul(0x1B87_3593);
        if chunk.len() == 4 {
            hash = hash.rotate_left(13).wrapping_mul(5).wrapping_add(0xE654_6B64);
        }
    }
    hash ^= bytes.len() as u32;
    hash = (hash ^ hash >> 16).wrapping_mul(0x85EB_CA6B);
    hash = (hash ^ hash >> 13).wrapping_mul(0xC2B2_AE35);
    hash ^ hash >> 16
}
