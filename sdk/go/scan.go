// This file has scans, and the stream of pages that they share with watches.

package envelopedb

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"envelopedb/internal/wire"
)

const scanCredits = 2

// A stream has the pages of a scan or a watch, over any number of connections. The node sends a page for each credit,
// so a slow reader needs no more memory and delays no other call.
type stream struct {
	db *DB
	// rest returns the request for the pages that next has not returned yet.
	rest     func() *request
	request  *request
	consumed int
}

func (s *stream) next(ctx context.Context) (*wire.Reply, *Error) {
	var avoided []string
	if r := s.request; r != nil {
		if s.consumed++; s.consumed == r.credits/2 {
			r.stream.conn.post(wire.Credit, int64(r.stream.id), s.consumed)
			s.consumed = 0
		}
		page, err := r.stream.wait(ctx)
		if err == nil {
			err = expect(page, reads, r.answers...)
		}
		if err == nil {
			return page, nil
		}
		if s.end(); !err.isPassing() {
			return nil, r.verdict(err, nil)
		}
		avoided = []string{r.stream.conn.Node}
		sleep(ctx, backoff(0))
	}
	r := s.rest()
	r.avoided = avoided
	page, err := s.db.execute(ctx, r)
	if err == nil {
		s.request, s.consumed = r, 0
	}
	return page, err
}

func (s *stream) end() {
	if s.request != nil {
		s.request.stream.end()
		s.request = nil
	}
}

// A Range selects keys. Its zero value selects all, in ascending order of their bytes.
type Range[K Key] struct {
	// Prefix selects the keys that begin with it. A tuple matches whole parts.
	Prefix K
	// Start is included, and End is excluded, also with Reverse. An empty one is no bound.
	Start, End K
	Reverse    bool
	// Limit is the most entries. 0 means all.
	Limit int
	// KeysOnly leaves the values zero.
	KeysOnly bool
}

// A span is the rest of a range. A bound is nil, or a key and whether it is included.
type span struct {
	prefix              []byte
	lower, upper        []any
	isReverse, keysOnly bool
	limit               int
}

func spanOf[K Key](r Range[K]) (*span, *Error) {
	prefix, prefixErr := boundBytes(r.Prefix)
	start, startErr := boundBytes(r.Start)
	end, endErr := boundBytes(r.End)
	if r.Limit < 0 {
		return nil, invalid("a Limit cannot be negative")
	}
	if isTuple[K]() && len(prefix) > 0 {
		// Without this bound, the prefix {"a"} would also match {"a\x00"}.
		if after := append(slices.Clip(prefix), tupleEscape); len(end) == 0 || string(after) < string(end) {
			end = after
		}
	}
	s := &span{prefix: prefix, isReverse: r.Reverse, keysOnly: r.KeysOnly, limit: wireLimit(r.Limit)}
	if len(start) > 0 {
		s.lower = []any{start, true}
	}
	if len(end) > 0 {
		s.upper = []any{end, false}
	}
	return s, cmp.Or(prefixErr, startErr, endErr)
}

// wireLimit treats a limit beyond the protocol's integers, such as math.MaxInt, as none.
func wireLimit(limit int) int {
	if int64(limit) >= exactIntegerMax {
		return 0
	}
	return limit
}

// pass removes a page from the span, and reports whether the limit allows more entries.
func (s *span) pass(entries []wire.Entry) bool {
	if len(entries) == 0 {
		return true
	}
	if last := []any{entries[len(entries)-1].Key, false}; s.isReverse {
		s.upper = last
	} else {
		s.lower = last
	}
	if s.limit == 0 {
		return true
	}
	s.limit -= len(entries)
	return s.limit > 0
}

// pages calls visit for each page until it returns false.
func (t target) pages(ctx context.Context, s *span, visit func([]wire.Entry) bool) *Error {
	if t.tx != nil {
		return t.tx.pages(ctx, t.name, s, visit)
	}
	pages := stream{db: t.db, rest: func() *request {
		r := newRequest(wire.Scan, reads, wire.Page,
			t.name, s.prefix, s.lower, s.upper, s.isReverse, s.keysOnly, s.limit, 0, scanCredits, optional(t.level))
		r.bucket, r.scope, r.credits = t.name, wholeBucket, scanCredits
		return r
	}}
	defer pages.end()
	for {
		limited, cancel := t.db.limited(ctx)
		page, err := pages.next(limited)
		cancel()
		if err != nil || !visit(page.Entries) || page.Flag || !s.pass(page.Entries) {
			return err
		}
	}
}

// yieldAll reports whether the loop wants more entries.
func (b Bucket[K, V]) yieldAll(entries []wire.Entry, keysOnly bool, yield func(Entry[K, V], error) bool) bool {
	for _, stored := range entries {
		if !yield(b.entryOf(stored, keysOnly)) {
			return false
		}
	}
	return true
}

// Scan iterates over a range in the order of the keys. If a node fails, another one continues after the last entry.
// Leaving the loop ends the scan. An error ends it too, except for one about a key or value that cannot be decoded.
func (b Bucket[K, V]) Scan(ctx context.Context, r Range[K]) iter.Seq2[Entry[K, V], error] {
	return func(yield func(Entry[K, V], error) bool) {
		s, err := spanOf(r)
		if err == nil {
			err = b.pages(ctx, s, func(page []wire.Entry) bool { return b.yieldAll(page, r.KeysOnly, yield) })
		}
		if err != nil {
			yield(Entry[K, V]{}, err)
		}
	}
}

// Count returns the number of keys in a range, whatever its Limit.
func (b Bucket[K, V]) Count(ctx context.Context, r Range[K]) (count int64, _ error) {
	s, err := spanOf(Range[K]{Prefix: r.Prefix, Start: r.Start, End: r.End, KeysOnly: true})
	if err != nil {
		return 0, err
	}
	if b.tx != nil {
		err = b.pages(ctx, s, func(page []wire.Entry) bool {
			count += int64(len(page))
			return true
		})
		return count, err.orNil()
	}
	request := newRequest(wire.Count, reads, wire.Integer, b.name, s.prefix, s.lower, s.upper, optional(b.level))
	request.bucket, request.scope = b.name, wholeBucket
	reply, err := b.db.perform(ctx, request)
	if err != nil {
		return 0, err
	}
	return reply.Int, nil
}
