// This file has watches. A watch has no goroutine: the loop over its events reads the pages.

package envelopedb

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"envelopedb/internal/wire"
)

const watchCredits = 32

var errWatchClosed = errors.New("the watch was closed")

// An EventType says what happened to a key.
type EventType string

// The types of events.
const (
	EventPut    EventType = "put"
	EventDelete EventType = "delete"
	EventExpire EventType = "expire"
)

var eventTypes = map[int64]EventType{1: EventPut, 2: EventDelete, 3: EventExpire}

// An Event is a change of a key. Its Value is zero unless it is a put.
type Event[K Key, V any] struct {
	Entry[K, V]
	Type     EventType
	Previous *V // It is nil unless the watch asked for it and the key had a value.
	Version  Version
	Token    string // A watch with this token as Since continues after this event.
}

// WatchOptions are the options of [Bucket.Watch].
type WatchOptions struct {
	// Prefix watches all keys that begin with the key. A tuple matches whole parts.
	Prefix bool
	// Since is the token after which the watch begins. Without it, the watch begins now.
	Since string
	// Previous adds the value before each change.
	Previous bool
}

// A Watcher follows changes, without gaps or repetitions, through any failures of nodes.
type Watcher[K Key, V any] struct {
	bucket  Bucket[K, V]
	ctx     context.Context
	cancel  context.CancelCauseFunc
	skipped []byte // Keys with this prefix only extend the last part of the watched tuple.
	token   atomic.Pointer[string]

	mu      sync.Mutex
	pages   stream
	since   string // The token of the last page.
	changes []wire.Entry
}

// Watch follows the changes of a key or a prefix, in a bucket with the setting "changes". It returns when the watch has
// started, so the watch sees every later write. The watch lasts until the context ends or it is closed.
func (b Bucket[K, V]) Watch(ctx context.Context, key K, options WatchOptions) (*Watcher[K, V], error) {
	encode := keyBytes[K]
	if options.Prefix {
		encode = boundBytes[K]
	}
	watched, err := encode(key)
	if err != nil {
		return nil, err
	}
	if b.tx != nil {
		return nil, invalid("a transaction has no watches")
	}
	w := &Watcher[K, V]{bucket: b, since: options.Since}
	if isTuple[K]() {
		w.skipped = append(slices.Clip(watched), tupleEscape)
	}
	w.pages = stream{db: b.db, rest: func() *request {
		r := newRequest(wire.Watch, reads, wire.Changes,
			b.name, watched, options.Prefix, optional(w.since), options.Previous, watchCredits)
		r.credits = watchCredits
		return r
	}}
	first, err := w.pages.next(ctx)
	if err != nil {
		return nil, err
	}
	w.since, w.changes = first.Text, first.Entries
	w.token.Store(&first.Text)
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	context.AfterFunc(w.ctx, w.Close)
	return w, nil
}

// Events iterates over the changes, and waits as long as it takes, also while the cluster is down. A second loop
// continues where the first was left. After Close, the loop ends without an error. Any error ends it too, except for
// one about a key or value that cannot be decoded.
func (w *Watcher[K, V]) Events() iter.Seq2[Event[K, V], error] {
	return func(yield func(Event[K, V], error) bool) {
		for {
			change, err := w.next()
			if err != nil {
				if context.Cause(w.ctx) != errWatchClosed {
					yield(Event[K, V]{}, err)
				}
				return
			}
			if !yield(w.eventOf(change)) {
				return
			}
		}
	}
}

func (w *Watcher[K, V]) next() (wire.Entry, *Error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.ctx.Err() == nil {
		for len(w.changes) > 0 {
			change := w.changes[0]
			if w.changes = w.changes[1:]; w.skipped == nil || !bytes.HasPrefix(change.Key, w.skipped) {
				w.token.Store(&change.Token)
				return change, nil
			}
		}
		since := w.since
		w.token.Store(&since)
		if page, err := w.pages.next(w.ctx); err == nil {
			w.since, w.changes = page.Text, page.Entries
		} else if err.Code != ErrDeadlineExceeded {
			return wire.Entry{}, err
		}
	}
	return wire.Entry{}, ended(w.ctx, RetrySafe)
}

func (w *Watcher[K, V]) eventOf(change wire.Entry) (event Event[K, V], err error) {
	event = Event[K, V]{Type: eventTypes[change.Change], Version: Version(change.Version), Token: change.Token}
	if event.Entry, err = w.bucket.entryOf(change, change.Value == nil); err == nil && change.Previous != nil {
		event.Previous = new(V)
		*event.Previous, err = w.bucket.decode(change.Key, change.Previous)
	}
	return event, err
}

// Token returns the position after the last event that Events has yielded. It also advances while no watched key
// changes.
func (w *Watcher[K, V]) Token() string { return *w.token.Load() }

// Close ends the watch. Any goroutine may call it, and more than once.
func (w *Watcher[K, V]) Close() {
	w.cancel(errWatchClosed)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pages.end()
}
