// This file has the calls on many keys.

package envelopedb

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"envelopedb/internal/wire"
)

const (
	keysOfRequestMax = 64
	parallelMax      = 64
)

// inParallel runs a task for each group, and waits for all.
func inParallel(groups [][]int, task func(group []int)) {
	if len(groups) == 1 {
		task(groups[0])
		return
	}
	var tasks sync.WaitGroup
	slots := make(chan struct{}, parallelMax)
	for _, group := range groups {
		slots <- struct{}{}
		tasks.Add(1)
		go func() {
			defer tasks.Done()
			task(group)
			<-slots
		}()
	}
	tasks.Wait()
}

// grouped returns the positions of the operations that have the same label, in groups of at most sizeMax.
func grouped(ops []operation, sizeMax int, labelOf func(key []byte) string) (groups [][]int) {
	positions := map[string][]int{}
	for i, op := range ops {
		label := labelOf(op.key)
		positions[label] = append(positions[label], i)
	}
	for _, all := range positions {
		groups = slices.AppendSeq(groups, slices.Chunk(all, sizeMax))
	}
	return groups
}

// batch sends reads, or writes that are atomic, to the leader of the first key.
func (t target) batch(ctx context.Context, ops []operation) ([]wire.Reply, *Error) {
	list := make([]any, len(ops))
	for i, op := range ops {
		list[i] = op.fields
	}
	r := &request{kind: wire.Batch, effect: ops[0].effect, answers: []wire.Type{wire.Results}, bucket: t.name, key: ops[0].key}
	mode, isAtomic := t.modeOf(r), r.effect == writes
	if isAtomic {
		t.db.written.add(t.name, 1)
	}
	r.fields = []any{0, t.name, mode.code, mode.staleMs, &r.once, isAtomic, list, isAtomic, optional(t.level)}
	reply, err := t.outside(ctx, "batches", r)
	if err != nil {
		return nil, err
	}
	if len(reply.Items) != len(ops) {
		return nil, r.verdict(failure(ErrProtocol, RetryUnknown, "%d operations got %d results", len(ops), len(reply.Items)), nil)
	}
	return reply.Items, nil
}

// GetMany returns the values in the order of the keys, with nil for an absent key. Outside a transaction, the values
// need not be those of one moment.
func (b Bucket[K, V]) GetMany(ctx context.Context, keys ...K) ([]*V, error) {
	ops := make([]operation, len(keys))
	for i, key := range keys {
		if ops[i] = operationOf(wire.OpGet, key, nil, false); ops[i].err != nil {
			return nil, ops[i].err
		}
	}
	ctx, cancel := b.db.limited(ctx)
	defer cancel()
	ctx, end := b.db.calls.whole(ctx)
	defer end()
	replies, errs := make([]*wire.Reply, len(ops)), make([]*Error, len(ops))
	nodeOf := func(key []byte) string { return b.db.nodeFor(&request{bucket: b.name, key: key}) }
	inParallel(grouped(ops, keysOfRequestMax, nodeOf), func(group []int) {
		errs[group[0]] = b.readGroup(ctx, ops, group, replies)
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	values := make([]*V, len(ops))
	for i, reply := range replies {
		if reply.Type == wire.Value {
			value, err := b.decode(ops[i].key, reply.Bytes)
			if err != nil {
				return nil, err
			}
			values[i] = &value
		}
	}
	return values, nil
}

// readGroup reads a key alone if the batch has no result for it: its value may not have fitted, or its shard may have
// had no leader.
func (t target) readGroup(ctx context.Context, ops []operation, group []int, replies []*wire.Reply) (err *Error) {
	results := make([]wire.Reply, len(group))
	if t.tx == nil {
		own := make([]operation, len(group))
		for i, at := range group {
			own[i] = ops[at]
		}
		results, err = t.batch(ctx, own)
	}
	for i := 0; i < len(group) && err == nil; i++ {
		at := group[i]
		if replies[at] = &results[i]; !slices.Contains(ops[at].answers, results[i].Type) {
			replies[at], err = t.operate(ctx, ops[at])
		}
	}
	return err
}

// A Batch collects writes to one bucket. An invalid argument is reported by Commit or Send, which then write nothing.
// A Batch is not safe for concurrent use.
type Batch[K Key, V any] struct {
	bucket Bucket[K, V]
	ops    []operation
}

// A Result belongs to one step of a [Batch].
type Result struct {
	Err     error   // The step has failed alone.
	Version Version // Of a put or an increment.
	Sum     int64   // Of an increment.
	Existed bool    // Of a delete.
}

// Batch returns an empty batch.
func (b Bucket[K, V]) Batch() *Batch[K, V] { return &Batch[K, V]{bucket: b} }

func (b *Batch[K, V]) add(op operation) *Batch[K, V] {
	b.ops = append(b.ops, op)
	return b
}

// Put adds a [Bucket.Put].
func (b *Batch[K, V]) Put(key K, value V, options ...PutOption) *Batch[K, V] {
	return b.add(b.bucket.putOperation(key, value, options))
}

// Delete adds a [Bucket.Delete].
func (b *Batch[K, V]) Delete(key K, condition ...Condition) *Batch[K, V] {
	return b.add(deleteOperation(key, condition))
}

// Increment adds a [Bucket.Increment].
func (b *Batch[K, V]) Increment(key K, by int64) *Batch[K, V] {
	return b.add(operationOf(wire.OpIncrement, key, nil, by))
}

// Check adds a condition on a key that the batch does not write. Only Commit allows it.
func (b *Batch[K, V]) Check(key K, condition Condition) *Batch[K, V] {
	if condition.fields == nil {
		condition.err = invalid("a check needs a condition")
	}
	return b.add(operationOf(wire.OpCheck, key, condition.err, condition.fields))
}

func (b *Batch[K, V]) check(isAtomic bool) *Error {
	for _, op := range b.ops {
		if op.err != nil {
			return op.err
		}
		if !isAtomic && op.fields[0] == wire.OpCheck {
			return invalid("a batch with a check needs Commit")
		}
	}
	return nil
}

// Commit executes the steps atomically, across any shards. If a step fails, nothing is written. The error of a
// condition that does not hold is [ErrConflict].
func (b *Batch[K, V]) Commit(ctx context.Context) ([]Result, error) {
	if err := b.check(true); err != nil || len(b.ops) == 0 {
		return nil, err.orNil()
	}
	replies, err := b.bucket.batch(ctx, b.ops)
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(replies))
	for i := range replies {
		results[i] = resultOf(&replies[i], expect(&replies[i], writes, b.ops[i].answers...))
	}
	return results, nil
}

// Send executes each step as a call of its own: those on one key in order, and the others concurrently. A condition
// that does not hold is only the Err of its result. If a step fails otherwise, Send returns all results and an error.
// After a step has timed out, the steps that have not started fail with [RetrySafe].
func (b *Batch[K, V]) Send(ctx context.Context) ([]Result, error) {
	if err := b.check(false); err != nil || len(b.ops) == 0 {
		return nil, err.orNil()
	}
	ctx, end := b.bucket.db.calls.whole(ctx)
	defer end()
	results := make([]Result, len(b.ops))
	var hasTimedOut atomic.Bool
	inParallel(grouped(b.ops, len(b.ops), func(key []byte) string { return string(key) }), func(group []int) {
		for _, at := range group {
			if hasTimedOut.Load() {
				results[at].Err = failure(ErrDeadlineExceeded, RetrySafe, "the step was not sent, because another one timed out")
				continue
			}
			reply, err := b.bucket.operate(ctx, b.ops[at])
			if results[at] = resultOf(reply, err); err != nil && err.Code == ErrDeadlineExceeded {
				hasTimedOut.Store(true)
			}
		}
	})
	return results, errorOfSteps(results).orNil()
}

// errorOfSteps reports a step with an unknown outcome before any other.
func errorOfSteps(results []Result) *Error {
	var cause *Error
	step, doneCount := 0, 0
	for i, result := range results {
		if err, isFailed := result.Err.(*Error); !isFailed {
			doneCount++
		} else if err.Code != ErrConflict && (cause == nil || cause.Retry != RetryUnknown && err.Retry == RetryUnknown) {
			step, cause = i, err
		}
	}
	if cause == nil {
		return nil
	}
	retry := cause.Retry
	if retry == RetrySafe && doneCount > 0 {
		retry = RetryUnknown
	}
	return failure(cause.Code, retry, "%d of %d steps are done; step %d: %s", doneCount, len(results), step, cause.Message)
}

func resultOf(reply *wire.Reply, err *Error) Result {
	if err != nil {
		return Result{Err: err}
	}
	result := Result{Version: Version(reply.Version), Existed: reply.Flag}
	if reply.Type == wire.Integer {
		result.Sum = reply.Int
	}
	return result
}
