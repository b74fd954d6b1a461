// Package envelopedb is the Go driver for EnvelopeDB, a distributed key-value database.
//
// [Connect] returns a [DB], which finds all nodes of the cluster and sends each key to its leader. [Open] returns a
// [Bucket] with typed keys and values. Both are safe for concurrent use, and a program needs only one DB.
//
// # Failures
//
// A call is repeated through lost connections and changes of leaders until its context ends, or for [Config].Timeout if
// the context has no deadline. A write is executed once, however often it is sent. If the driver cannot learn whether
// a write was executed, its error matches [ErrUnknownOutcome]. Every failure is an [*Error] with a [Code] and advice on
// a [Retry].
package envelopedb

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"envelopedb/internal/proof"
	"envelopedb/internal/wire"
)

// Config has the settings of a [DB]. Only Nodes is required.
type Config struct {
	// Nodes has the addresses of some nodes, as host:port. For [LocalQuorum], list only nodes of your own site.
	Nodes []string

	// A client logs in with User and Password, with Token, or with the result of TokenFunc, which is called for each
	// new connection, possibly by several goroutines.
	User, Password, Token string
	TokenFunc             func(context.Context) (string, error)

	// TLS turns on TLS if it is not nil.
	TLS *tls.Config

	// Trust is the output of "envelopedb trust". [Bucket.GetVerified] needs it.
	Trust []byte

	// ClientName identifies the program in the nodes' lists of connections.
	ClientName string

	// Timeout limits a call whose context has no deadline, and each page of such a scan or query. The default is 10 s.
	Timeout time.Duration

	// ConnectTimeout limits one attempt to connect to a node and to log in. The default is 5 s.
	ConnectTimeout time.Duration

	// Silence is how long a node may leave calls and a ping unanswered before its connection is closed. The default
	// is 3 s.
	Silence time.Duration
}

func (c *Config) check() *Error {
	hasToken := c.Token != "" || c.TokenFunc != nil
	switch {
	case len(c.Nodes) == 0:
		return invalid("Nodes needs at least one address")
	case (c.User == "") != (c.Password == ""):
		return invalid("a User needs a Password, and a Password needs a User")
	case hasToken && c.User != "" || c.Token != "" && c.TokenFunc != nil:
		return invalid("set only one of User, Token and TokenFunc")
	case min(c.Timeout, c.ConnectTimeout, c.Silence) < 0:
		return invalid("a timeout cannot be negative")
	}
	for i, address := range c.Nodes {
		// The message leaves out the address, because a URL may contain a password.
		if _, port, err := net.SplitHostPort(address); err != nil || port == "" || port[0] == '/' {
			return invalid("Nodes[%d] is not of the form host:port", i)
		}
	}
	return nil
}

func (c *Config) credentials(ctx context.Context) ([]any, error) {
	switch {
	case c.TokenFunc != nil:
		token, err := c.TokenFunc(ctx)
		return []any{2, token}, err
	case c.Token != "":
		return []any{2, c.Token}, nil
	case c.User != "":
		return []any{1, c.User, c.Password}, nil
	}
	return nil, nil
}

// A DB is a client of one cluster.
type DB struct {
	config   Config
	nodes    nodes
	routes   routes
	sessions sessions
	trust    *proof.Trust
	heads    sync.Map // It maps the name of a bucket to its *pinnedHead.
	txSlots  chan struct{}
	lastTx   atomic.Int64
	calls    openCalls
	written  writeCounts
	closing  sync.Once
}

// Connect returns when one node has accepted the client, and fails when all have been tried once. The context limits
// only this call.
func Connect(ctx context.Context, config Config) (*DB, error) {
	if err := config.check(); err != nil {
		return nil, err
	}
	config.ClientName = cmp.Or(config.ClientName, "envelopedb-go")
	config.Timeout = cmp.Or(config.Timeout, 10*time.Second)
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, 5*time.Second)
	config.Silence = cmp.Or(config.Silence, 3*time.Second)
	db := &DB{config: config, txSlots: make(chan struct{}, transactionsMax)}
	if config.Trust != nil {
		var err error
		if db.trust, err = proof.ParseTrust(config.Trust); err != nil {
			return nil, invalid("Trust is not a trust file: %w", err)
		}
	}
	db.calls.all = map[*openCall]struct{}{}
	db.routes.places = map[string]place{}
	db.sessions.turn, db.sessions.freed = make(chan struct{}, 1), make(chan struct{}, 1)
	db.nodes.config, db.nodes.routes, db.nodes.changed = &db.config, &db.routes, make(chan struct{})
	db.nodes.life, db.nodes.stop = context.WithCancel(context.Background())
	for _, address := range config.Nodes {
		db.nodes.all = append(db.nodes.all, &node{address: address, isSeed: true})
	}
	if _, err := db.nodes.pick(ctx, "", nil, true); err != nil {
		db.nodes.close()
		return nil, err
	}
	return db, nil
}

// Settings are the settings of a bucket under their names in the manual, such as {"changes": "1h"}.
type Settings map[string]string

// CreateBucket creates a bucket, or fails with [ErrBucketExists]. The settings may be nil.
func (db *DB) CreateBucket(ctx context.Context, name string, settings Settings) error {
	return db.setBucket(ctx, name, true, settings)
}

// ConfigureBucket changes the given settings of a bucket.
func (db *DB) ConfigureBucket(ctx context.Context, name string, settings Settings) error {
	return db.setBucket(ctx, name, false, settings)
}

func (db *DB) setBucket(ctx context.Context, name string, creates bool, settings Settings) error {
	pairs := []any{}
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, []any{setting, settings[setting]})
	}
	return db.administer(ctx, wire.SetBucket, name, creates, pairs)
}

// DropBucket removes a bucket with all its keys.
func (db *DB) DropBucket(ctx context.Context, name string) error {
	return db.administer(ctx, wire.DropBucket, name)
}

// EmptyBucket deletes all keys of a bucket.
func (db *DB) EmptyBucket(ctx context.Context, name string) error {
	return db.administer(ctx, wire.EmptyBucket, name)
}

func (db *DB) administer(ctx context.Context, kind wire.Type, fields ...any) error {
	_, err := db.perform(ctx, newRequest(kind, administers, wire.Done, fields...))
	return err.orNil()
}

// Buckets returns the names of the buckets in which the user has a right.
func (db *DB) Buckets(ctx context.Context) ([]string, error) {
	reply, err := db.perform(ctx, newRequest(wire.ListBuckets, reads, wire.Buckets))
	if err != nil {
		return nil, err
	}
	names := make([]string, len(reply.Buckets))
	for i, bucket := range reply.Buckets {
		names[i] = bucket.Name
	}
	return names, nil
}
