// This file finds the leader of a key or a bucket. A wrong result is harmless, because nodes forward requests.

package envelopedb

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"envelopedb/internal/wire"
	"github.com/twmb/murmur3"
)

const (
	ringPointsMax = 256 << 10
	// placeAgeMax exists because a bucket that was dropped and created again has another place.
	placeAgeMax = time.Minute
)

type point struct {
	hash  uint32
	shard int64
}

type place struct {
	bucket  *wire.Bucket // It is nil until the first answer.
	askedAt time.Time
}

// A report has the leader of each shard as one node sees it, or "" where it knows none.
type report struct {
	node    string
	leaders []string
}

type routes struct {
	mu       sync.Mutex
	topology wire.Topology
	reports  []report // One for each connected node, the latest first.
	leaders  map[int64]string
	ring     []point
	places   map[string]place
	epoch    int64
	quorum   map[string]bool
	// local has the buckets whose default level is LocalQuorum, for reads and for writes.
	local map[effect][]string
}

func (r *routes) learn(node string, t *wire.Topology) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.ShardCount != r.topology.ShardCount || t.PointsPerShard != r.topology.PointsPerShard {
		r.ring = ringOf(t.ShardCount, t.PointsPerShard)
	}
	r.topology = *t
	latest := report{node, make([]string, len(t.Leaders))}
	for shard, at := range t.Leaders {
		if uint64(at) < uint64(len(t.Members)) {
			latest.leaders[shard] = t.Members[at].Name
		}
	}
	r.reports = slices.Insert(r.reportsWithout(node), 0, latest)
	r.chooseLeaders()
	if t.Epoch >= r.epoch {
		r.epoch, r.quorum = t.Epoch, map[string]bool{}
		r.local = map[effect][]string{reads: t.LocalReads, writes: t.LocalWrites}
		for _, name := range t.QuorumBuckets {
			r.quorum[name] = true
		}
	}
}

// forget drops the report of a node that is no longer connected, because nothing would update it.
func (r *routes) forget(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports = r.reportsWithout(node)
	r.chooseLeaders()
}

func (r *routes) reportsWithout(node string) []report {
	return slices.DeleteFunc(r.reports, func(one report) bool { return one.node == node })
}

// chooseLeaders counts the reports of the members, because a former leader that is cut off may report last.
// It needs the lock.
func (r *routes) chooseLeaders() {
	named := map[int64][]string{}
	for _, one := range r.reports {
		if slices.ContainsFunc(r.topology.Members, func(m wire.Member) bool { return m.Name == one.node }) {
			for shard, leader := range one.leaders {
				named[int64(shard)] = append(named[int64(shard)], leader)
			}
		}
	}
	r.leaders = map[int64]string{}
	for shard, names := range named {
		r.leaders[shard] = mostNamed(names)
	}
}

// mostNamed returns the most frequent name, and of equals the first. It returns "" if more nodes know no leader, as
// during an election.
func mostNamed(names []string) (leader string) {
	votes := map[string]int{}
	for _, name := range names {
		votes[name]++
	}
	for _, name := range names {
		if name != "" && (votes[name] > votes[leader] || leader == "" && votes[name] == votes[leader]) {
			leader = name
		}
	}
	return leader
}

func ringOf(shards, points int64) (ring []point) {
	if shards < 1 || points < 1 || points > ringPointsMax/shards {
		return nil
	}
	for shard := range shards {
		for p := range points {
			ring = append(ring, point{murmur3.StringSum32(fmt.Sprintf("shard/%d/%d", shard, p)), shard})
		}
	}
	slices.SortFunc(ring, func(a, b point) int { return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.shard, b.shard)) })
	return ring
}

func (r *routes) isLocalByDefault(bucket string, effect effect) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.local[effect], bucket)
}

func (r *routes) isQuorum(bucket string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.quorum[bucket]
}

// onlyLeader returns the leader of a database with one shard, or "".
func (r *routes) onlyLeader() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topology.ShardCount != 1 {
		return ""
	}
	return r.leaders[0]
}

// leaderOf returns "" if the request has no single leader, or that is unknown. With mustAsk, the caller asks for the
// place of the bucket.
func (r *routes) leaderOf(bucket string, scope scope, key []byte) (leader string, mustAsk bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := &r.topology
	if len(t.Members) < 2 || r.ring == nil {
		return "", false
	}
	if t.ShardCount == 1 {
		return r.leaders[0], false
	}
	known := r.places[bucket]
	if mustAsk = time.Since(known.askedAt) > placeAgeMax; mustAsk {
		r.places[bucket] = place{known.bucket, time.Now()}
	}
	if known.bucket == nil {
		return "", mustAsk
	}
	shard := known.bucket.Shard
	if shard < 0 && scope == oneKey {
		token := murmur3.SeedSum32(uint32(known.bucket.Seed), hashedPart(key))
		at, _ := slices.BinarySearchFunc(r.ring, token, func(p point, token uint32) int { return cmp.Compare(p.hash, token) })
		shard = r.ring[at%len(r.ring)].shard
	}
	return r.leaders[shard], mustAsk
}

func hashedPart(key []byte) []byte {
	_, rest, _ := bytes.Cut(key, []byte("{"))
	if tag, _, isClosed := bytes.Cut(rest, []byte("}")); isClosed && len(tag) > 0 {
		return tag
	}
	return key
}

// nodeFor returns the node that can answer a request without forwarding, or "".
func (db *DB) nodeFor(r *request) string {
	if db.routes.isQuorum(r.bucket) {
		return db.nodes.near(murmur3.Sum32(r.key))
	}
	if r.bucket == "" || r.scope == anyReplica {
		return ""
	}
	leader, mustAsk := db.routes.leaderOf(r.bucket, r.scope, r.key)
	if mustAsk {
		db.nodes.background(func() { db.askPlace(r.bucket) })
	}
	if r.scope == wholeBucket {
		return db.nodes.forQueries(leader)
	}
	return leader
}

// askPlace ignores a failure, because the call on the bucket reports it.
func (db *DB) askPlace(bucket string) {
	reply, err := db.execute(db.nodes.life, newRequest(wire.Describe, reads, wire.Buckets, bucket, false))
	db.routes.mu.Lock()
	defer db.routes.mu.Unlock()
	if err != nil || len(reply.Buckets) == 0 {
		delete(db.routes.places, bucket)
	} else {
		db.routes.places[bucket] = place{&reply.Buckets[0], time.Now()}
	}
}
