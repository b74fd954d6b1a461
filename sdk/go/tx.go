// This file has interactive transactions. A transaction lives at one node, so an attempt uses one connection.

package envelopedb

import (
	"context"
	"sync"
	"time"

	"envelopedb/internal/wire"
)

const (
	transactionsMax  = 256
	transactionMsMax = 600_000
	rateLimitPause   = 50 * time.Millisecond
	// At the timeout, the node withdraws a commit that still waits for a lock. The client waits so long to hear that.
	withdrawalWait = time.Second
)

// A Tx is one attempt of a transaction. Use it with [Bucket.In]. Its calls are executed one at a time.
type Tx struct {
	db     *DB
	conn   *conn
	number int64

	mu         sync.Mutex
	failure    *Error // The first request that fails ends the attempt, even if the function ignores the error.
	hasWritten bool
}

// Transact runs a function as a serializable transaction over any buckets, and commits it exactly once if it returns
// nil. If it returns an error or panics, nothing is written, and the error or panic is passed on.
//
// After a conflict or the loss of a node, the function runs again, so it should have no other effects. The context
// that it gets ends with the timeout, which covers all attempts.
func (db *DB) Transact(ctx context.Context, work func(ctx context.Context, tx *Tx) error) error {
	ctx, cancel := db.limited(ctx)
	defer cancel()
	call := db.calls.begin(ctx, true)
	if call == nil {
		return closed()
	}
	defer db.calls.end(call)
	ctx = db.calls.within(ctx, call)
	if err := enter(ctx, db.txSlots); err != nil {
		return err
	}
	defer func() { <-db.txSlots }()
	number := db.lastTx.Add(1)
	var c *conn
	var last *Error
	var avoided []string
	wanted := db.nodes.forQueries(db.routes.onlyLeader())
	for outages := 0; ; {
		if c == nil {
			var err *Error
			if c, err = db.nodes.pick(ctx, wanted, avoided, false); err != nil {
				return explained(err, last)
			}
		}
		tx := &Tx{db: db, conn: c, number: number}
		failed, own := tx.attempt(ctx, work)
		switch {
		case failed == nil:
			return own
		case failed.Retry == RetryUnknown:
			return failed
		case ctx.Err() != nil:
			return explained(ended(ctx, RetrySafe), last)
		case failed.isContention():
			// The same node keeps the age of the transaction, and first locks the contended keys.
		case failed.isOneOf(ErrUnavailable, ErrOverloaded, ErrShuttingDown, ErrFenced, ErrNoQuorum, ErrAborted):
			wanted, avoided, c = "", []string{c.Node}, nil
			sleep(ctx, backoff(outages))
			outages++
		default:
			return failed
		}
		last = failed
	}
}

func (e *Error) isContention() bool { return e != nil && e.isOneOf(ErrConflict, ErrDeadlock) }

// attempt returns the failure of a request, or else the function's own error.
func (tx *Tx) attempt(ctx context.Context, work func(context.Context, *Tx) error) (failed *Error, own error) {
	isCommitted := false
	defer func() {
		tx.end()
		if !isCommitted && (!failed.isContention() || ctx.Err() != nil) {
			tx.rollback(ctx)
		}
	}()
	begin := newRequest(wire.Begin, reads, wire.Done, tx.number, min(remainingMs(ctx), transactionMsMax))
	if _, failed = tx.ask(ctx, begin); failed != nil {
		return failed, nil
	}
	own = work(ctx, tx)
	// An attempt without writes needs no commit, because its reads were those of one moment.
	if failed = tx.end(); failed == nil && own == nil && tx.hasWritten {
		failed = tx.commit(ctx)
		isCommitted = failed == nil
	}
	return failed, own
}

// end refuses further calls, and returns the failure of an earlier one.
func (tx *Tx) end() *Error {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	failed := tx.failure
	tx.failure = invalid("the transaction has ended; use it only inside its function")
	return failed
}

// rollback ignores a failure, because the node also ends a transaction at its timeout or with its connection.
func (tx *Tx) rollback(ctx context.Context) {
	if _, err := tx.send(ctx, newRequest(wire.Rollback, reads, wire.Done, tx.number)); err != nil {
		tx.conn.post(wire.Rollback, 0, tx.number)
	}
}

func (tx *Tx) send(ctx context.Context, r *request) (*wire.Reply, *Error) {
	for {
		reply, err := tx.conn.exchange(ctx, r)
		if err == nil || err.Code != ErrRateLimited {
			return reply, err
		}
		sleep(ctx, rateLimitPause)
	}
}

// ask sends a request before the commit. Whatever becomes of it, nothing has been written yet.
func (tx *Tx) ask(ctx context.Context, r *request) (reply *wire.Reply, _ *Error) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.failure != nil {
		return nil, tx.failure
	}
	tx.hasWritten = tx.hasWritten || r.effect == writes
	reply, err := tx.send(ctx, r)
	if err != nil && err.Code == ErrUnknownOutcome {
		err = failure(ErrUnavailable, RetrySafe, "the transaction was interrupted: %s", err.Message)
	} else if err != nil && err.Retry == RetryUnknown {
		err = &Error{err.Code, RetrySafe, err.Message, err.cause}
	}
	tx.failure = err
	return reply, err
}

// commit never sends a commit twice. If its reply is lost, any node can settle it: it has then happened, or never will.
func (tx *Tx) commit(ctx context.Context) (err *Error) {
	var once wire.Once
	held, err := tx.db.acquire(ctx, &once)
	if err != nil {
		return err
	}
	_, err = tx.send(ctx, newRequest(wire.Commit, writes, wire.Done, tx.number, &once))
	defer tx.db.sessions.release(held, once, err)
	if err == nil || err.Retry != RetryUnknown || ctx.Err() != nil {
		return err
	}
	if err.Code == ErrSessionGone {
		return failure(ErrUnavailable, RetrySafe, "the session had ended before the commit")
	}
	settle := newRequest(wire.Settle, reads, wire.Flag, &once)
	settle.avoided = []string{tx.conn.Node} // It may be cut off, and would use up the time that is left.
	settled, unsettled := tx.db.execute(ctx, settle)
	switch {
	case unsettled != nil:
		return failure(ErrUnknownOutcome, RetryUnknown, "no node could tell the outcome of the commit: %s", unsettled.Message)
	case settled.Flag:
		return nil
	case held.hasEnded(): // The cluster may have forgotten the outcome.
		return err
	}
	return failure(ErrUnavailable, RetrySafe, "the commit was interrupted, and nothing was written")
}

// step returns the error of an operation, such as a failed condition, without ending the attempt.
func (tx *Tx) step(ctx context.Context, bucket string, op operation) (*wire.Reply, *Error) {
	reply, err := tx.ask(ctx, newRequest(wire.Step, op.effect, wire.Results, tx.number, bucket, []any{op.fields}))
	if err != nil {
		return nil, err
	}
	if len(reply.Items) != 1 {
		return nil, failure(ErrProtocol, RetryNever, "an operation got %d results", len(reply.Items))
	}
	return &reply.Items[0], expect(&reply.Items[0], reads, op.answers...)
}

func (tx *Tx) pages(ctx context.Context, bucket string, s *span, visit func([]wire.Entry) bool) *Error {
	for {
		page, err := tx.ask(ctx, newRequest(wire.Range, reads, wire.Entries,
			tx.number, bucket, s.prefix, s.lower, s.upper, s.isReverse, s.keysOnly, s.limit))
		if err != nil || !visit(page.Entries) || !page.Flag || !s.pass(page.Entries) {
			return err
		}
	}
}

// Lock takes exclusive locks on keys until the end of the handle's transaction. On contended keys, this saves attempts.
func (b Bucket[K, V]) Lock(ctx context.Context, keys ...K) error {
	if b.tx == nil {
		return invalid("Lock needs a handle from In")
	}
	list := make([]any, len(keys))
	for i, key := range keys {
		var err *Error
		if list[i], err = keyBytes(key); err != nil {
			return err
		}
	}
	_, err := b.tx.ask(ctx, newRequest(wire.Lock, reads, wire.Done, b.tx.number, b.name, false, list))
	return err.orNil()
}
