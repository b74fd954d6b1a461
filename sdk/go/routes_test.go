package envelopedb

import (
	"context"
	"fmt"
	"iter"
	"net"
	"slices"
	"strings"
	"testing"

	"envelopedb/internal/wire"
)

// A fakeCluster has the nodes "0", "1" and "2". Its buckets are "single" in shard 1, "narrow" of width 1, and "spread".
type fakeCluster struct {
	db        *DB
	nodes     []*fakeNode
	listeners []net.Listener
}

// connectCluster starts nodes that name these leaders of the shards. The faults replace the answers of node 2.
func connectCluster(t *testing.T, leaders []any, faults script) *fakeCluster {
	c, members, started := &fakeCluster{}, []any{}, make(chan struct{})
	for i := range 3 {
		answers := script{
			wire.Hello: func(e exchange, _ int) {
				<-started
				topology := []any{1, len(leaders), 8, members, leaders, []any{0, []any{}}}
				e.reply(wire.Welcome, 1, "", fmt.Sprint(i), nil, []any{100, 100, 4096, 1024, 100}, topology)
			},
			wire.Describe:   describe,
			wire.Scan:       func(e exchange, _ int) { e.reply(wire.Page, true, []any{}) },
			wire.Count:      func(e exchange, _ int) { e.reply(wire.Integer, 0) },
			wire.Find:       func(e exchange, _ int) { e.reply(wire.Found, []any{}, nil, nil, 0) },
			wire.CountFound: func(e exchange, _ int) { e.reply(wire.Counted, 0) },
			wire.Nearest:    func(e exchange, _ int) { e.reply(wire.Neighbours, []any{}) },
		}
		for kind, fault := range faults {
			if i == 2 {
				answers[kind] = fault
			}
		}
		node, listener := startFake(t, answers)
		c.nodes, c.listeners = append(c.nodes, node), append(c.listeners, listener)
		members = append(members, []any{fmt.Sprint(i), listener.Addr().String(), ""})
	}
	close(started)
	c.db = connectChecked(t, Config{Nodes: []string{c.listeners[0].Addr().String()}})
	eventually(t, "all nodes report", func() bool {
		c.db.nodes.pick(t.Context(), "0", nil, false)
		return c.reportCount() == 3
	})
	return c
}

func describe(e exchange, _ int) {
	info, width := []any{e.fields[1], 1, 1, "sync", -1}, 1
	switch e.fields[1] {
	case "single":
		info = append(info, 0, 0, []any{}, 1)
	case "spread":
		width = 2
	}
	e.reply(wire.Buckets, []any{info}, []any{[]any{width, false}})
}

func (c *fakeCluster) reportCount() int {
	c.db.routes.mu.Lock()
	defer c.db.routes.mu.Unlock()
	return len(c.db.routes.reports)
}

// arrivals returns the number of requests of this type at each node.
func (c *fakeCluster) arrivals(kind wire.Type) (counts []int) {
	for _, node := range c.nodes {
		counts = append(counts, len(node.all(kind)))
	}
	return counts
}

var queryKinds = []wire.Type{wire.Scan, wire.Count, wire.Find, wire.CountFound, wire.Nearest}

// run makes three queries of each kind, and three transactions.
func (c *fakeCluster) run(t *testing.T, bucket string) {
	c.db.askPlace(bucket)
	b, ctx := Open[string, int](c.db, bucket), t.Context()
	for range 3 {
		for _, err := range b.Scan(ctx, Range[string]{}) {
			t.Error(err)
		}
		for _, err := range b.Find(ctx, Query[string]{}) {
			t.Error(err)
		}
		_, countErr := b.Count(ctx, Range[string]{})
		_, foundErr := b.CountFound(ctx, Query[string]{})
		_, nearestErr := b.Nearest(ctx, "v", []float32{1}, NearestOptions[string]{})
		txErr := c.db.Transact(ctx, func(context.Context, *Tx) error { return nil })
		check(t, []error{countErr, foundErr, nearestErr, txErr}, "[<nil> <nil> <nil> <nil>]")
	}
}

func TestQueriesGoToTheLeaderOfTheOnlyShard(t *testing.T) {
	for bucket, want := range map[string]string{"single": "[0 0 3]", "narrow": "[0 3 0]"} {
		t.Run(bucket, func(t *testing.T) {
			c := connectCluster(t, []any{1, 2}, nil)
			c.run(t, bucket)
			for _, kind := range queryKinds {
				check(t, c.arrivals(kind), want)
			}
		})
	}
}

func TestQueriesOfASpreadBucketGoToAllNodes(t *testing.T) {
	c := connectCluster(t, []any{2, 2}, nil)
	c.db.askPlace("spread")
	for range 3 {
		Open[string, int](c.db, "spread").Count(t.Context(), Range[string]{})
	}
	check(t, c.arrivals(wire.Count), "[1 1 1]")
}

func TestWithOneShardQueriesAndTransactionsGoToItsLeader(t *testing.T) {
	c := connectCluster(t, []any{2}, nil)
	c.run(t, "spread")
	for _, kind := range append(queryKinds, wire.Begin) {
		check(t, c.arrivals(kind), "[0 0 3]")
	}
}

func TestARetryAvoidsTheLeaderThatHasFailed(t *testing.T) {
	refuse := func(e exchange, _ int) { e.fail(ErrUnavailable, safe) }
	c := connectCluster(t, []any{2}, script{wire.Find: refuse, wire.Begin: refuse, wire.Scan: func(e exchange, _ int) {
		e.reply(wire.Page, false, []any{})
		e.fail(ErrUnavailable, safe)
	}})
	c.run(t, "spread")
	for _, kind := range []wire.Type{wire.Find, wire.Begin, wire.Scan} {
		counts := c.arrivals(kind)
		check(t, []int{counts[0] + counts[1], counts[2]}, "[3 3]")
	}
}

func TestALeaderThatCannotBeDialledIsLeftOutAndLosesItsVote(t *testing.T) {
	c := connectCluster(t, []any{2}, nil)
	c.listeners[2].Close()
	c.nodes[2].all(wire.Hello)[0].Close()
	eventually(t, "its report is dropped", func() bool { return c.reportCount() == 2 })
	c.run(t, "spread")
	counts := c.arrivals(wire.Find)
	check(t, []int{counts[0] + counts[1], counts[2]}, "[3 0]")
}

func TestAScanGoesToAnotherNodeWhileTheLeaderHasNoRoom(t *testing.T) {
	page := func(e exchange, _ int) { e.reply(wire.Page, false, []any{[]any{[]byte("k"), 0, []byte("1")}}) }
	c := connectCluster(t, []any{2}, script{wire.Scan: page})
	for range scansMax + 1 {
		next, stop := iter.Pull2(Open[string, int](c.db, "spread").Scan(t.Context(), Range[string]{}))
		defer stop()
		_, err, _ := next()
		check(t, err, "<nil>")
	}
	counts := c.arrivals(wire.Scan)
	check(t, []int{counts[0] + counts[1], counts[2]}, "[1 16]")
}

func TestTheLeaderThatMostMembersNameIsBelieved(t *testing.T) {
	// A report is the node, the leader that it names or "-", and its members.
	for name, c := range map[string]struct{ reports, leader string }{
		"a former leader reports last": {"bbabc cbabc aaabc", "b"},
		"equals":                       {"aaabc bbabc", "b"},
		"equals, reported again":       {"aaabc bbabc aaabc", "a"},
		"a node has one vote":          {"bbabc cbabc aaabc aaabc aaabc", "b"},
		"one node knows no leader":     {"bbabc a-abc", "b"},
		"most nodes know no leader":    {"b-abc c-abc aaabc", ""},
		"nodes have left":              {"aaabc baabc cccd", "c"},
	} {
		var r routes
		for _, report := range strings.Fields(c.reports) {
			letters := strings.Split(report, "")
			topology := &wire.Topology{ShardCount: 1, Leaders: []int64{int64(slices.Index(letters[2:], letters[1]))}}
			for _, member := range letters[2:] {
				topology.Members = append(topology.Members, wire.Member{Name: member})
			}
			r.learn(letters[0], topology)
		}
		check(t, name+": "+r.onlyLeader(), name+": "+c.leader)
	}
}
