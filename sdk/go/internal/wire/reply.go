// This file has the fields of the replies.

package wire

import "fmt"

// The replies.
const (
	Welcome    Type = 129
	Done       Type = 131
	Absent     Type = 132
	Value      Type = 133
	Integer    Type = 135
	Flag       Type = 136
	Results    Type = 137
	Page       Type = 138
	Buckets    Type = 139
	Session    Type = 140
	Cluster    Type = 141
	Entries    Type = 143
	Changes    Type = 153
	List       Type = 160
	Document   Type = 161
	Indexes    Type = 168
	Found      Type = 170
	Counted    Type = 171
	Neighbours Type = 172
	Aggregated Type = 175
	Totaled    Type = 176
	Error      Type = 255
)

// A Reply has the fields of its Type. Its bytes are views of the frame.
type Reply struct {
	Type     Type
	Flag     bool  // Also isLast of a page, and isCut of entries.
	Int      int64 // Also a session, a count, an expiry, the examined values of a page, and the advice of an error.
	Version  uint64
	Bytes    []byte
	Text     string // A token, a cursor, the JSON of an aggregate, or the message of an error.
	Code     string
	Index    string // The index that has found a page.
	Previous string // The cursor of the previous page.
	Items    []Reply
	Groups   []Group
	Parts    []Part
	Entries  []Entry
	Buckets  []Bucket
	Indexes  []Index
	Topology *Topology
	Greeting *Greeting
}

// An Entry belongs to a scan, a query or a watch. The values of a change are nil where they are missing.
type Entry struct {
	Key, Value, Previous []byte
	ExpiryMs, Change     int64
	Version              uint64
	Token                string
	Distance             float64
}

// A Group belongs to an aggregate. Both fields are JSON.
type Group struct{ Value, Result string }

// A Part belongs to totals. Values and results are JSON. A part without groups has no values, and one result.
type Part struct {
	Name            string
	Values, Results []string
}

// A Bucket describes a bucket. Shard is -1 unless it lies in one shard.
type Bucket struct {
	Name        string
	Seed, Shard int64
}

// An Index describes an index.
type Index struct {
	Name, Definition, Error string
	State                   int64
}

// A Greeting has the fields of a welcome besides the topology.
type Greeting struct {
	Node                       string
	FrameBytesMax, InflightMax int64
}

// A Topology is one node's view of the cluster.
type Topology struct {
	ShardCount, PointsPerShard, Epoch int64
	Members                           []Member
	Leaders                           []int64
	QuorumBuckets                     []string
	// These quorum buckets have the default level LOCAL_QUORUM.
	LocalReads, LocalWrites []string
	// DatabaseID is empty if the node has none.
	DatabaseID string
}

// A Member is a node of the cluster.
type Member struct{ Name, Address, Rack string }

// Decode reads the body of a frame. A reply of an unknown type has no fields.
func Decode(kind Type, body []byte) (*Reply, error) {
	d := decoder{rest: body, left: 1}
	reply := &Reply{Type: kind}
	d.record(func() { d.reply(reply) })
	if d.err == nil && len(d.rest) > 0 {
		d.err = fmt.Errorf("%d bytes follow the body", len(d.rest))
	}
	if d.err != nil {
		return nil, fmt.Errorf("a reply of type %d is malformed: %w", kind, d.err)
	}
	return reply, nil
}

func (d *decoder) reply(r *Reply) {
	switch r.Type {
	case Welcome:
		d.welcome(r)
	case Cluster:
		r.Topology = d.topology()
	case Done, Integer:
		if r.Int = d.int(); d.hasMore() && d.isPresent() {
			r.Version = d.uint()
		}
	case Value:
		r.Bytes, r.Int, r.Version = d.bytes(), d.int(), d.uint()
	case Flag:
		r.Flag = d.bool()
	case Session, Counted:
		r.Int = d.int()
	case Document:
		r.Bytes = d.bytes()
	case Results, List:
		r.Items = recordsOf(d, func(item *Reply) {
			item.Type = Type(d.int())
			d.record(func() { d.reply(item) })
		})
	case Page, Entries:
		r.Flag, r.Entries = d.bool(), recordsOf(d, d.entry)
	case Found:
		d.found(r)
	case Aggregated:
		if d.isPresent() {
			r.Text = d.text()
		}
		r.Groups = recordsOf(d, func(g *Group) { g.Value, g.Result = d.text(), d.text() })
	case Totaled:
		r.Parts = recordsOf(d, d.part)
	case Neighbours:
		r.Entries = recordsOf(d, func(hit *Entry) {
			d.entry(hit)
			hit.Distance = d.float()
		})
	case Changes:
		r.Text, r.Entries = d.text(), recordsOf(d, d.change)
	case Buckets:
		d.buckets(r)
	case Indexes:
		r.Indexes = recordsOf(d, d.index)
	case Error:
		r.Code, r.Text, r.Int = d.text(), d.text(), d.int()
	}
}

func (d *decoder) found(r *Reply) {
	if r.Entries = recordsOf(d, d.entry); d.isPresent() {
		r.Text = d.text()
	}
	if d.isPresent() {
		r.Index = d.text()
	}
	if r.Int = d.int(); d.hasMore() && d.isPresent() {
		r.Previous = d.text()
	}
}

func (d *decoder) part(p *Part) {
	text := func(item *string) { *item = d.text() }
	if p.Name = d.text(); d.isPresent() {
		p.Values = listOf(d, text)
	}
	p.Results = listOf(d, text)
}

func (d *decoder) skipMany(count int) {
	for range count {
		d.skip()
	}
}

func (d *decoder) welcome(r *Reply) {
	d.skipMany(2) // The versions of the protocol and the server.
	r.Greeting = &Greeting{Node: d.text()}
	d.skip() // The compression.
	d.record(func() {
		d.skipMany(2) // The limits of keys and values.
		r.Greeting.FrameBytesMax, r.Greeting.InflightMax = d.int(), d.int()
	})
	d.record(func() { r.Topology = d.topology() })
}

func (d *decoder) topology() *Topology {
	d.skip() // The version.
	t := &Topology{ShardCount: d.int(), PointsPerShard: d.int()}
	t.Members = recordsOf(d, func(m *Member) { m.Name, m.Address, m.Rack = d.text(), d.text(), d.text() })
	t.Leaders = listOf(d, func(leader *int64) { *leader = d.int() })
	names := func() []string { return listOf(d, func(name *string) { *name = d.text() }) }
	d.record(func() {
		t.Epoch, t.QuorumBuckets = d.int(), names()
		if d.hasMore() {
			t.LocalReads, t.LocalWrites = names(), names()
		}
	})
	if d.left > 1 { // The id follows the count of moves.
		if d.skip(); d.isPresent() {
			t.DatabaseID = d.text()
		}
	}
	return t
}

func (d *decoder) entry(e *Entry) { e.Key, e.ExpiryMs, e.Value = d.bytes(), d.int(), d.bytes() }

func (d *decoder) change(e *Entry) {
	e.Change, e.Key = d.int(), d.bytes()
	if d.isPresent() {
		e.Value = d.bytes()
	}
	if d.isPresent() {
		e.Previous = d.bytes()
	}
	e.ExpiryMs, e.Version, e.Token = d.int(), d.uint(), d.text()
}

func (d *decoder) buckets(r *Reply) {
	r.Buckets = recordsOf(d, d.bucket)
	for at, width := range recordsOf(d, func(width *int64) { *width = d.int() }) {
		if width == 1 && at < len(r.Buckets) && r.Buckets[at].Shard < 0 {
			r.Buckets[at].Shard = 0
		}
	}
}

func (d *decoder) bucket(b *Bucket) {
	b.Name, b.Shard = d.text(), -1
	d.skip() // The id.
	b.Seed = d.int()
	d.skipMany(2)   // The durability and the number of keys.
	if d.left > 3 { // The shard follows two times and the settings.
		if d.skipMany(3); d.isPresent() {
			b.Shard = d.int()
		}
	}
}

func (d *decoder) index(i *Index) {
	i.Name, i.Definition = d.text(), d.text()
	d.skip() // The prefixes.
	i.State = d.int()
	if d.skipMany(3); d.isPresent() { // The error follows three figures of progress.
		i.Error = d.text()
	}
}
