// This file executes a request: it picks a node, and repeats the request where that cannot apply it twice.

package envelopedb

import (
	"context"
	"time"

	"envelopedb/internal/wire"
)

// An effect decides when a request may be sent again.
type effect int

const (
	reads       effect = iota // At any time.
	writes                    // With the same session and sequence, except in a quorum bucket.
	administers               // Only if it was certainly not executed.
)

// A scope decides which node gets a request for a Raft bucket.
type scope int

const (
	oneKey      scope = iota // The leader of the key.
	wholeBucket              // The leader of the bucket's only shard, or any node if it has several.
	anyReplica               // Any node.
)

type request struct {
	kind    wire.Type
	effect  effect
	answers []wire.Type
	fields  []any     // The first is the deadline.
	once    wire.Once // The fields of a write point to it.
	// A request without a bucket goes to any node.
	bucket string
	key    []byte
	scope  scope
	// avoided has the node at which the stream or the commit that this request continues has failed.
	avoided []string
	// A request with credits is a scan or a watch. After its first reply, the caller owns the stream.
	credits int
	stream  *call
}

func newRequest(kind wire.Type, effect effect, answer wire.Type, fields ...any) *request {
	return &request{kind: kind, effect: effect, answers: []wire.Type{answer}, fields: append([]any{0}, fields...)}
}

// isScan says whether the request counts towards a connection's limit of scans.
func (r *request) isScan() bool { return r.kind == wire.Scan || r.kind == wire.Count }

// limited gives the default timeout to a context without a deadline.
func (db *DB) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, db.config.Timeout)
}

// remainingMs is at least 1, because 0 means no limit to a node, and at most the 24 days that its timers can wait.
func remainingMs(ctx context.Context) int64 {
	deadline, _ := ctx.Deadline()
	return min(max(time.Until(deadline).Milliseconds()+1, 1), 1<<31-1)
}

// perform executes a request of the program, for which Close waits.
func (db *DB) perform(ctx context.Context, r *request) (*wire.Reply, *Error) {
	ctx, cancel := db.limited(ctx)
	defer cancel()
	call := db.calls.begin(ctx, false)
	if call == nil {
		return nil, closed()
	}
	defer db.calls.end(call)
	return db.execute(ctx, r)
}

// execute also serves the client's own requests and its streams, which Close neither refuses nor waits for.
func (db *DB) execute(ctx context.Context, r *request) (*wire.Reply, *Error) {
	ctx, cancel := db.limited(ctx)
	defer cancel()
	if r.effect != writes || db.routes.isQuorum(r.bucket) {
		return db.attempts(ctx, r, nil)
	}
	for attempt := 0; ; attempt++ {
		held, err := db.acquire(ctx, &r.once)
		if err != nil {
			return nil, err
		}
		reply, err := db.attempts(ctx, r, held)
		db.sessions.release(held, r.once, err)
		if err == nil || err.Code != ErrSessionGone || err.Retry != RetrySafe {
			return reply, err
		}
		sleep(ctx, backoff(attempt))
	}
}

func (db *DB) attempts(ctx context.Context, r *request, held *session) (*wire.Reply, *Error) {
	var last, doubt *Error // The error of the last attempt, and of one that may have been executed.
	avoided := r.avoided
	isLocal := db.isLocal(r)
	for attempt := 0; ; attempt++ {
		unwanted := avoided
		if r.isScan() && !db.routes.isQuorum(r.bucket) {
			// A scan must not wait for a slot at the leader while another node has room.
			unwanted = append(db.nodes.fullOfScans(), avoided...)
		}
		c, err := db.nodes.pick(ctx, db.nodeFor(r), unwanted, false)
		if err != nil {
			return nil, r.verdict(explained(err, last), doubt)
		}
		// A quorum bucket ignores sessions. The client may have learned only now that this is one.
		if doubt != nil && (held.hasEnded() || db.routes.isQuorum(r.bucket)) {
			return nil, doubt
		}
		if r.credits == 0 {
			r.fields[0] = remainingMs(ctx)
		}
		// LocalQuorum means the rack of the node that gets the request, so in another site it becomes Quorum.
		lastField := &r.fields[len(r.fields)-1]
		given := *lastField
		if isLocal && !db.nodes.isNear(c.Node) {
			*lastField = string(Quorum)
		}
		reply, err := c.exchange(ctx, r)
		*lastField = given
		switch {
		case err == nil:
			return reply, nil
		case err.Code == ErrSessionGone && held != nil && doubt == nil:
			return nil, failure(ErrSessionGone, RetrySafe, "the session had ended before the write")
		case reply != nil && err.isOfCommand():
			return nil, err
		case reply == nil && ctx.Err() != nil:
			return nil, r.verdict(explained(err, last), doubt)
		case !err.isPassing() || err.Retry == RetryUnknown && r.effect != reads && held == nil:
			return nil, r.verdict(err, doubt)
		case err.Retry == RetryUnknown && r.effect != reads:
			doubt = err
		}
		last = err
		if err.Code == ErrNoQuorum && db.routes.isQuorum(r.bucket) {
			// Another node may reach more replicas, so each is asked once.
			if avoided = append(avoided, c.Node); !db.nodes.hasOther(ctx, avoided) {
				return nil, r.verdict(err, doubt)
			}
		} else if avoided = []string{c.Node}; !sleep(ctx, backoff(attempt)) {
			return nil, r.verdict(explained(ended(ctx, RetrySafe), last), doubt)
		}
	}
}

// isLocal says whether a request is at LocalQuorum, by the level in its last field or by the bucket's default.
func (db *DB) isLocal(r *request) bool {
	if r.kind != wire.Operation && r.kind != wire.Batch && r.kind != wire.Scan && r.kind != wire.Count {
		return false
	}
	level := r.fields[len(r.fields)-1]
	return level == string(LocalQuorum) || level == nil && db.routes.isLocalByDefault(r.bucket, r.effect)
}

// isPassing says whether another attempt may succeed.
func (e *Error) isPassing() bool {
	return (e.Retry == RetrySafe || e.Retry == RetryUnknown) &&
		!e.isOneOf(ErrDiskFull, ErrQuotaExceeded, ErrDeadlineExceeded, ErrCancelled, ErrSessionGone, ErrProtocol)
}

// isOfCommand says whether the error is the result of the command, which is the same for all attempts in a session.
func (e *Error) isOfCommand() bool {
	return e.isOneOf(ErrConflict, ErrDuplicate, ErrNotAnInteger, ErrNotAFloat, ErrNotJSON, ErrNoKey, ErrOverflow,
		ErrInvalidArgument, ErrCrossShard, ErrAppendOnly)
}

// verdict turns the error of the last attempt into that of the whole call.
func (r *request) verdict(err, doubt *Error) *Error {
	final := *err
	if r.effect == reads && err.Retry == RetryUnknown {
		final.Retry = RetrySafe
	} else if doubt != nil || err.Retry == RetryUnknown {
		final.Retry = RetryUnknown
		final.Message += "; the call may have been executed"
	}
	return &final
}

// explained adds an earlier error to the message. errors.Is does not match it, because its advice no longer holds.
func explained(err, earlier *Error) *Error {
	if earlier == nil {
		return err
	}
	return &Error{err.Code, err.Retry, err.Message + "; before that " + string(earlier.Code) + ": " + earlier.Message, err.cause}
}
