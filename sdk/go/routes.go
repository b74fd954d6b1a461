// This file finds the leader of a key. A wrong result is harmless, because nodes forward requests.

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

type routes struct {
	mu       sync.Mutex
	topology wire.Topology
	ring     []point
	places   map[string]place
	epoch    int64
	quorum   map[string]bool
	// local has the buckets whose default level is LocalQuorum, for reads and for writes.
	local map[effect][]string
}

func (r *routes) learn(t *wire.Topology) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.ShardCount != r.topology.ShardCount || t.PointsPerShard != r.topology.PointsPerShard {
		r.ring = ringOf(t.ShardCount, t.PointsPerShard)
	}
	r.topology = *t
	if t.Epoch >= r.epoch {
		r.epoch, r.quorum = t.Epoch, map[string]bool{}
		r.local = map[effect][]string{reads: t.LocalReads, writes: t.LocalWrites}
		for _, name := range t.QuorumBuckets {
			r.quorum[name] = true
		}
	}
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

// leaderOf returns "" if the leader is unknown. With mustAsk, the caller asks for the place of the bucket.
func (r *routes) leaderOf(bucket string, key []byte) (leader string, mustAsk bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := &r.topology
	if len(t.Members) < 2 || r.ring == nil {
		return "", false
	}
	known := r.places[bucket]
	if mustAsk = time.Since(known.askedAt) > placeAgeMax; mustAsk {
		r.places[bucket] = place{known.bucket, time.Now()}
	}
	if known.bucket == nil {
		return "", mustAsk
	}
	shard := known.bucket.Shard
	if shard < 0 {
		token := murmur3.SeedSum32(uint32(known.bucket.Seed), hashedPart(key))
		at, _ := slices.BinarySearchFunc(r.ring, token, func(p point, token uint32) int { return cmp.Compare(p.hash, token) })
		shard = r.ring[at%len(r.ring)].shard
	}
	if shard < int64(len(t.Leaders)) && uint64(t.Leaders[shard]) < uint64(len(t.Members)) {
		leader = t.Members[t.Leaders[shard]].Name
	}
	return leader, mustAsk
}

func hashedPart(key []byte) []byte {
	_, rest, _ := bytes.Cut(key, []byte("{"))
	if tag, _, isClosed := bytes.Cut(rest, []byte("}")); isClosed && len(tag) > 0 {
		return tag
	}
	return key
}

// nodeFor returns the node that can answer for a key without forwarding, or "".
func (db *DB) nodeFor(bucket string, key []byte) string {
	if db.routes.isQuorum(bucket) {
		return db.nodes.near(murmur3.Sum32(key))
	}
	leader, mustAsk := db.routes.leaderOf(bucket, key)
	if mustAsk {
		db.nodes.background(func() { db.askPlace(bucket) })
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
