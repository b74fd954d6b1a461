// This file has the nodes that a client knows, with one connection to each. Any node takes any request, so a call
// never waits for its preferred node while another one is connected.

package envelopedb

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"envelopedb/internal/wire"
)

const (
	membersMax = 1024
	// refusalPause keeps a wrong password from using up the logins that a node allows.
	refusalPause = time.Second
	// otherNodeWait is how long a refused call waits for connections to other nodes.
	otherNodeWait = 250 * time.Millisecond
)

type node struct {
	address, name, rack string
	isSeed              bool // The configuration names it.
	isDialing           bool
	conn                *conn
	failure             *Error // Why the last attempt to connect has failed.
	failures            int
	retryAt             time.Time
}

func (n *node) isOpen() bool { return n.conn != nil && n.conn.isOpen() }

type nodes struct {
	config *Config
	routes *routes
	// life ends when the client is closed, and tasks counts all goroutines of the client.
	life  context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup

	mu         sync.Mutex
	all        []*node
	turn       int
	databaseID string        // That of the seeds. It is empty until one of them has reported it.
	changed    chan struct{} // It is closed and replaced after each attempt to connect.
}

// backoff grows with the attempts. It is random, so that many clients do not return at the same moment.
func backoff(attempt int) time.Duration {
	return time.Millisecond + rand.N(min(time.Second, 25*time.Millisecond<<min(attempt, 6)))
}

// sleep returns false if the context has ended.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// spawn needs the lock, so that no goroutine starts after close.
func (p *nodes) spawn(task func()) {
	if p.life.Err() != nil {
		return
	}
	p.tasks.Add(1)
	go func() {
		defer p.tasks.Done()
		task()
	}()
}

func (p *nodes) background(task func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spawn(task)
}

func (p *nodes) close() {
	p.mu.Lock()
	p.stop()
	p.mu.Unlock()
	p.tasks.Wait()
}

// connTo returns the connection to a node, or nil while that is probed. Without one, it starts to connect and returns
// nil. It needs the lock.
func (p *nodes) connTo(n *node) *conn {
	if n.isOpen() {
		if n.conn.isProbed.Load() {
			return nil
		}
		return n.conn
	}
	if !n.isDialing && !time.Now().Before(n.retryAt) {
		n.isDialing = true
		p.spawn(func() { p.connect(n) })
	}
	return nil
}

func (p *nodes) connect(n *node) {
	c, topology, err := dial(p.life, p.config, n.address)
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.changed = make(chan struct{})
	if n.conn = c; err == nil && !p.admits(n, c, topology) {
		err = foreign(n)
	}
	n.isDialing, n.failure, n.retryAt = false, err, time.Now().Add(backoff(n.failures))
	if err != nil {
		if n.failures++; err.Retry == RetryNever {
			n.retryAt = n.retryAt.Add(refusalPause)
		}
		return
	}
	if p.life.Err() != nil {
		c.close(closed())
		return
	}
	n.name, n.failures = c.Node, 0
	p.learn(c.Node, topology)
	p.spawn(func() {
		c.close(c.readLoop(func(topology *wire.Topology) {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.admits(n, c, topology) {
				p.learn(c.Node, topology)
			}
		}))
		p.forget(c.Node)
	})
	p.spawn(func() { c.close(c.writeLoop()) })
	p.spawn(func() {
		if err := c.silenceLoop(p.config.Silence); err != nil {
			p.probe()
			c.close(err)
		}
	})
	p.spawn(func() {
		select {
		case <-p.life.Done():
			c.close(closed())
		case <-c.done:
		}
	})
}

// admits closes the connections to other databases than that of the seeds, and returns whether this one stays. A node
// without an id matches any. The id changes only when no seed is connected with it, as after the database was created
// anew. It needs the lock.
func (p *nodes) admits(reporter *node, c *conn, topology *wire.Topology) bool {
	if c.databaseID = topology.DatabaseID; c.databaseID == "" {
		return true
	}
	confirms := func(n *node) bool { return n.isSeed && n.isOpen() && n.conn.databaseID == p.databaseID }
	if reporter.isSeed && (p.databaseID == "" || !slices.ContainsFunc(p.all, confirms)) {
		p.databaseID = c.databaseID
	}
	isForeign := func(c *conn) bool { return p.databaseID != "" && c.databaseID != "" && c.databaseID != p.databaseID }
	for _, n := range p.all {
		if n.isOpen() && isForeign(n.conn) {
			n.conn.close(foreign(n))
		}
	}
	return !isForeign(c)
}

func foreign(n *node) *Error {
	const advice = "check the addresses that the nodes announce"
	return failure(ErrUnavailable, RetrySafe, "%s belongs to another database than the given addresses; %s", n.address, advice)
}

// probe follows the silence of one connection. A firewall may have forgotten all of them, so a call takes the first
// that answers or is opened anew.
func (p *nodes) probe() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.all {
		if n.isOpen() {
			n.conn.probe()
		}
	}
}

// forget follows the end of a connection. The node may still be connected under another address.
func (p *nodes) forget(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.ContainsFunc(p.all, func(n *node) bool { return n.name == name && n.isOpen() }) {
		p.routes.forget(name)
	}
}

// learn needs the lock. A connected node keeps the address that worked, which may differ from the one it announces.
func (p *nodes) learn(reporter string, topology *wire.Topology) {
	p.routes.learn(reporter, topology)
	members := topology.Members[:min(len(topology.Members), membersMax)]
	p.all = slices.DeleteFunc(p.all, func(n *node) bool {
		isMember := slices.ContainsFunc(members, func(m wire.Member) bool { return m.Address == n.address })
		return !isMember && !n.isSeed && !n.isDialing && !n.isOpen()
	})
	for _, member := range members {
		isKnown := false
		for _, n := range p.all {
			if n.isOpen() && n.name == member.Name || !n.isOpen() && n.address == member.Address {
				n.name, n.rack, isKnown = member.Name, member.Rack, true
			}
		}
		if !isKnown && member.Address != "" && len(p.all) < 2*membersMax {
			p.all = append(p.all, &node{address: member.Address, name: member.Name, rack: member.Rack})
		}
	}
}

// choose returns an open connection, or nil. It prefers the wanted node, and takes an avoided one last.
// It needs the lock.
func (p *nodes) choose(wanted string, avoided []string) (chosen *conn) {
	// This connects to all nodes, because their reports decide who leads, and a retry needs another node at once.
	for _, n := range p.all {
		if c := p.connTo(n); c != nil && c.Node == wanted {
			chosen = c
		}
	}
	if chosen != nil && !slices.Contains(avoided, wanted) {
		return chosen
	}
	p.turn = (p.turn + 1) % len(p.all)
	for i := range p.all {
		if c := p.connTo(p.all[(p.turn+i)%len(p.all)]); c != nil {
			if chosen = c; !slices.Contains(avoided, c.Node) {
				break
			}
		}
	}
	return chosen
}

// forQueries returns the node for a query or a transaction: this leader, with two exceptions. If it is in another site,
// any node will do, because a near follower needs fewer round trips. If it is silent, another node is chosen, because
// the others still name a leader that only the client cannot reach.
func (p *nodes) forQueries(leader string) string {
	if !p.isNear(leader) {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.ContainsFunc(p.all, func(n *node) bool { return n.name == leader && n.isOpen() && n.conn.pingIfSilent() }) {
		return leader
	}
	if other := p.choose("", []string{leader}); other != nil {
		return other.Node
	}
	return ""
}

// pick waits for a connection. It fails early if the nodes refuse the client, or with isHasty if all have failed once.
func (p *nodes) pick(ctx context.Context, wanted string, avoided []string, isHasty bool) (*conn, *Error) {
	for {
		if p.life.Err() != nil {
			return nil, closed()
		}
		p.mu.Lock()
		if c := p.choose(wanted, avoided); c != nil {
			p.mu.Unlock()
			return c, nil
		}
		changed, outage := p.changed, p.outage(isHasty)
		p.mu.Unlock()
		if outage != nil && (isHasty || outage.Retry == RetryNever) {
			return nil, outage
		}
		select {
		case <-changed:
		case <-time.After(25 * time.Millisecond):
		case <-ctx.Done():
			return nil, explained(ended(ctx, RetrySafe), outage)
		}
	}
}

// outage says why no node is connected, or is nil while a node has not been tried. It needs the lock.
func (p *nodes) outage(isHasty bool) *Error {
	var reasons []string
	var refusal *Error
	for _, n := range p.all {
		if n.failure == nil {
			return nil
		}
		if reasons = append(reasons, n.failure.Message); n.failure.Retry == RetryNever && (isHasty || !n.isDialing) {
			refusal = n.failure
		}
	}
	if refusal != nil {
		return &Error{refusal.Code, RetryNever, refusal.Message, nil}
	}
	return &Error{ErrUnavailable, RetrySafe, "no node can be reached: " + strings.Join(reasons, "; "), p.all[0].failure.cause}
}

// hasOther says whether a node outside of this list is connected, or connects soon.
func (p *nodes) hasOther(ctx context.Context, refusers []string) bool {
	for end := time.Now().Add(otherNodeWait); ; {
		p.mu.Lock()
		c := p.choose("", refusers)
		isDialing := slices.ContainsFunc(p.all, func(n *node) bool { return n.isDialing })
		p.mu.Unlock()
		if c != nil && !slices.Contains(refusers, c.Node) {
			return true
		}
		if !isDialing || time.Now().After(end) || !sleep(ctx, 10*time.Millisecond) {
			return false
		}
	}
}

// fullOfScans returns the nodes whose connections have no room for another scan.
func (p *nodes) fullOfScans() (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.all {
		if n.isOpen() && len(n.conn.scanSlots) == scansMax {
			names = append(names, n.name)
		}
	}
	return names
}

// near selects by a hash among the nodes in the racks of the seeds, because LocalQuorum means the rack of the node
// that gets a request.
func (p *nodes) near(hash uint32) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	near := make([]*node, 0, 16)
	for _, n := range p.all {
		if p.isInSite(n) {
			near = append(near, n)
		}
	}
	for i := range near {
		if c := p.connTo(near[(int(hash>>1)+i)%len(near)]); c != nil {
			return c.Node
		}
	}
	return ""
}

func (p *nodes) isNear(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.all, func(n *node) bool { return n.name == name && p.isInSite(n) })
}

// isInSite needs the lock.
func (p *nodes) isInSite(n *node) bool {
	return slices.ContainsFunc(p.all, func(seed *node) bool { return seed.isSeed && seed.name != "" && seed.rack == n.rack })
}
