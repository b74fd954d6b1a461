package envelopedb

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"envelopedb/internal/wire"
)

const safe, unknown, never = 1, 2, 3

// outcome shows an error as its code and advice.
func outcome(err error) string {
	if known := new(Error); errors.As(err, &known) {
		return fmt.Sprint(known.Code, " ", known.Retry)
	}
	return fmt.Sprint(err)
}

func check(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func inTurn(answers ...func(exchange)) func(exchange, int) {
	return func(e exchange, count int) { answers[min(count, len(answers))-1](e) }
}

func cut(e exchange)     { e.Close() }
func done(e exchange)    { e.reply(wire.Done, 1) }
func garbage(e exchange) { e.reply(wire.Done, "text") }
func silent(exchange)    {}

func failing(code Code, retry int) func(exchange) { return func(e exchange) { e.fail(code, retry) } }

func TestAWriteIsRepeatedOnlyWhereItCannotApplyTwice(t *testing.T) {
	gone := failing(ErrSessionGone, unknown)
	for name, c := range map[string]struct {
		answers       func(exchange, int)
		outcome, once string
	}{
		"cut":                   {inTurn(cut, done), "<nil>", "[[1 1] [1 1]]"},
		"malformed":             {inTurn(garbage, done), "<nil>", "[[1 1] [1 1]]"},
		"refused":               {inTurn(failing(ErrOverloaded, safe), done), "<nil>", "[[1 1] [1 1]]"},
		"session gone":          {inTurn(gone, done), "<nil>", "[[1 1] [2 1]]"},
		"cut, session gone":     {inTurn(cut, gone, done), "SESSION_GONE unknown", "[[1 1] [1 1]]"},
		"cut, forbidden":        {inTurn(cut, failing(ErrForbidden, never)), "FORBIDDEN unknown", "[[1 1] [1 1]]"},
		"cut, conflict":         {inTurn(cut, failing(ErrConflict, safe)), "CONFLICT decide", "[[1 1] [1 1]]"},
		"disk full":             {inTurn(failing(ErrDiskFull, safe)), "DISKFULL safe", "[[1 1]]"},
		"reply of another type": {inTurn(func(e exchange) { e.reply(wire.Absent) }), "PROTOCOL unknown", "[[1 1]]"},
	} {
		t.Run(name, func(t *testing.T) {
			db, node := connectFake(t, Config{}, script{wire.Operation: c.answers})
			_, err := db.Bucket("b").Put(t.Context(), "k", 1)
			check(t, outcome(err), c.outcome)
			check(t, errors.Is(err, ErrUnknownOutcome), fmt.Sprint(strings.HasSuffix(c.outcome, "unknown")))
			var once []any
			for _, e := range node.all(wire.Operation) {
				once = append(once, e.fields[4])
			}
			check(t, once, c.once)
		})
	}
}

func TestAWriteIsNotRepeatedInABucketThatTurnsOutToBeAQuorumBucket(t *testing.T) {
	db, node := connectFake(t, Config{}, script{wire.Operation: inTurn(cut, done)})
	node.mu.Lock()
	node.quorum = []any{"b"}
	node.mu.Unlock()
	_, err := db.Bucket("b").Put(t.Context(), "k", 1)
	check(t, outcome(err), "UNKNOWN_OUTCOME unknown")
}

func TestEmptyingABucketIsNotRepeatedAfterALostReply(t *testing.T) {
	db, _ := connectFake(t, Config{}, script{wire.EmptyBucket: inTurn(cut, done)})
	check(t, outcome(db.EmptyBucket(t.Context(), "b")), "UNKNOWN_OUTCOME unknown")
}

func TestAPageTellsItsIndexAndTheExaminedValues(t *testing.T) {
	found := func(end ...any) func(exchange) {
		return func(e exchange) { e.reply(wire.Found, append([]any{[]any{}, "next"}, end...)...) }
	}
	db, _ := connectFake(t, Config{}, script{wire.Find: inTurn(found("by", 21, "back"), found(nil, 3))})
	for _, wanted := range []string{"{[] next back by 21}", "{[] next   3}"} {
		page, err := db.Bucket("b").Page(t.Context(), Query[string]{})
		check(t, outcome(err), "<nil>")
		check(t, page, wanted)
	}
}

func TestASilentNodeIsGivenUp(t *testing.T) {
	answers := script{wire.Operation: inTurn(silent, done), wire.Ping: inTurn(silent)}
	db, _ := connectFake(t, Config{Silence: 100 * time.Millisecond}, answers)
	_, err := db.Bucket("b").Put(t.Context(), "k", 1)
	check(t, outcome(err), "<nil>")
}

func TestOpenWritesStayWithinTheWindowAndEndWithTheirContextButNotWithClose(t *testing.T) {
	for _, want := range []string{"CANCELLED unknown", "<nil>"} {
		t.Run(want, func(t *testing.T) {
			db, node := connectFake(t, Config{}, script{wire.Operation: inTurn(silent)})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var callers sync.WaitGroup
			callers.Add(300)
			for range 300 {
				go func() {
					defer callers.Done()
					_, err := db.Bucket("b").Put(ctx, "k", 1)
					check(t, outcome(err), want)
					check(t, errors.Is(err, context.Canceled), fmt.Sprint(ctx.Err() != nil))
				}()
			}
			eventually(t, "all writes arrive", func() bool { return len(node.all(wire.Operation)) == 300 })
			check(t, len(node.all(wire.OpenSession)), "3")
			if want == "CANCELLED unknown" {
				cancel()
			} else {
				startClose(t, db)
				for _, e := range node.all(wire.Operation) {
					done(e)
				}
			}
			callers.Wait()
		})
	}
}

func startClose(t *testing.T, db *DB) {
	go db.Close()
	eventually(t, "new calls are refused", func() bool { return errors.Is(db.EmptyBucket(t.Context(), "b"), ErrShuttingDown) })
}

func TestCloseWaitsForAllStepsOfBatchesAndTransactions(t *testing.T) {
	db, node := connectFake(t, Config{}, script{wire.Operation: inTurn(silent, done)})
	b, last := db.Bucket("b"), make(chan error, 1)
	go func() {
		results, _ := b.Batch().Put("k", 1).Put("k", 2).Send(t.Context())
		last <- results[1].Err
	}()
	eventually(t, "the first step arrives", func() bool { return len(node.all(wire.Operation)) == 1 })
	check(t, db.Transact(t.Context(), func(ctx context.Context, tx *Tx) error {
		startClose(t, db)
		_, nested := b.Put(ctx, "n", 1)
		_, own := b.In(tx).Put(ctx, "t", 1)
		return errors.Join(nested, own)
	}), "<nil>")
	done(node.all(wire.Operation)[0])
	check(t, <-last, "<nil>")
}

func TestCloseDoesNotWaitForTheTransactionThatCallsIt(t *testing.T) {
	db, _ := connectFake(t, Config{}, script{})
	check(t, outcome(db.Transact(t.Context(), func(ctx context.Context, tx *Tx) error {
		db.Close()
		_, err := db.Bucket("b").In(tx).Put(ctx, "k", 1)
		return err
	})), "SHUTTING_DOWN safe")
}

func TestABatchSendsNoStepsAfterATimeout(t *testing.T) {
	db, _ := connectFake(t, Config{}, script{wire.Operation: inTurn(failing(ErrDeadlineExceeded, unknown), done)})
	results, _ := db.Bucket("b").Batch().Put("k", 1).Put("k", 2).Send(t.Context())
	check(t, []string{outcome(results[0].Err), outcome(results[1].Err)}, "[DEADLINE_EXCEEDED unknown DEADLINE_EXCEEDED safe]")
}

func TestALostCommitIsSettled(t *testing.T) {
	flag := func(value bool) func(exchange) { return func(e exchange) { e.reply(wire.Flag, value) } }
	for want, settle := range map[string]func(exchange){
		"<nil> 1":                   flag(true),
		"<nil> 2":                   flag(false),
		"UNKNOWN_OUTCOME unknown 1": failing(ErrSessionGone, unknown),
	} {
		t.Run(want, func(t *testing.T) {
			db, _ := connectFake(t, Config{}, script{wire.Commit: inTurn(cut, done), wire.Settle: inTurn(settle)})
			runs := 0
			err := db.Transact(t.Context(), func(ctx context.Context, tx *Tx) error {
				runs++
				_, err := db.Bucket("b").In(tx).Put(ctx, "k", 1)
				return err
			})
			check(t, fmt.Sprint(outcome(err), " ", runs), want)
		})
	}
}

func TestAPanicRollsATransactionBack(t *testing.T) {
	db, node := connectFake(t, Config{}, nil)
	var kept *Tx
	defer func() {
		check(t, recover(), "oops")
		check(t, len(node.all(wire.Rollback)), "1")
		_, err := db.Bucket("b").In(kept).Put(t.Context(), "k", 1)
		check(t, outcome(err), "INVALID_ARGUMENT never")
	}()
	db.Transact(t.Context(), func(_ context.Context, tx *Tx) error {
		kept = tx
		panic("oops")
	})
}

func TestAScanContinuesAfterItsLastEntry(t *testing.T) {
	page := func(isLast bool, key string) func(exchange) {
		return func(e exchange) { e.reply(wire.Page, isLast, []any{[]any{[]byte(key), 0, []byte("1")}}) }
	}
	db, node := connectFake(t, Config{}, script{wire.Scan: inTurn(page(false, "a"), page(true, "b")), wire.Credit: inTurn(cut)})
	var keys []string
	for entry, err := range db.Bucket("b").Scan(t.Context(), Range[string]{Limit: 5}) {
		check(t, err, "<nil>")
		keys = append(keys, entry.Key)
	}
	check(t, keys, "[a b]")
	check(t, node.all(wire.Scan)[1].fields[3:8], "[[[97] false] <nil> false false 4]")
}

func TestPagesWithoutCreditsEndTheConnection(t *testing.T) {
	db, node := connectFake(t, Config{}, script{wire.Watch: func(e exchange, _ int) {
		for range 10 * watchCredits {
			e.reply(wire.Changes, "token", []any{})
		}
	}})
	db.Bucket("b").Watch(t.Context(), "k", WatchOptions{})
	eventually(t, "the client connects again", func() bool {
		db.EmptyBucket(t.Context(), "b")
		return len(node.all(wire.Hello)) > 1
	})
}

func TestAWatchEndsWithCloseOrItsContext(t *testing.T) {
	db, node := connectFake(t, Config{}, script{wire.Watch: func(e exchange, _ int) { e.reply(wire.Changes, "token", []any{}) }})
	for i, want := range []string{"[]", "[CANCELLED safe]"} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		watcher, _ := db.Bucket("b").Watch(ctx, "k", WatchOptions{})
		time.AfterFunc(10*time.Millisecond, []func(){watcher.Close, cancel}[i])
		var outcomes []string
		for _, err := range watcher.Events() {
			outcomes = append(outcomes, outcome(err))
		}
		check(t, outcomes, want)
		check(t, watcher.Token(), "token")
		eventually(t, "the node gets a cancel", func() bool { return len(node.all(wire.Cancel)) == i+1 })
	}
}

func TestBadArgumentsSendNothing(t *testing.T) {
	db, node := connectFake(t, Config{}, nil)
	ctx, b := t.Context(), db.Bucket("b")
	errorOf := func(_ any, err error) error { return err }
	for _, err := range []error{
		errorOf(b.Put(ctx, "k", make(chan int))),
		errorOf(b.Put(ctx, "k", 1, IfAbsent(), IfPresent())),
		errorOf(b.Put(ctx, "k", 1, TTL(0))),
		errorOf(b.Put(ctx, "k", 1, ExpiresAt(time.Time{}))),
		errorOf(b.Expire(ctx, "k", KeepTTL())),
		errorOf(b.Batch().Put("a", 1).Put("b", 1, TTL(-1)).Send(ctx)),
		errorOf(b.Batch().Put("a", 1).Check("b", IfAbsent()).Send(ctx)),
		errorOf(Connect(ctx, Config{Nodes: []string{"localhost"}})),
		errorOf(Connect(ctx, Config{Nodes: db.config.Nodes, Trust: []byte("{}")})),
	} {
		check(t, outcome(err), "INVALID_ARGUMENT never")
	}
	check(t, outcome(errorOf(b.Put(ctx, "k", strings.Repeat("x", 5000)))), "TOO_LARGE never")
	check(t, len(node.all(wire.Operation)), "0")
}
