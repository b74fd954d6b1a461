// This file has the calls on one key.

package envelopedb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"envelopedb/internal/wire"
)

// A Bucket is a handle for the keys of one bucket. It is a small immutable value: methods such as [Bucket.WithLevel]
// return a changed copy.
type Bucket[K Key, V any] struct {
	target
	codec Codec[V]
}

// A target has the parts of a handle that do not depend on its types.
type target struct {
	db    *DB
	tx    *Tx
	name  string
	level Level
	mode  ReadMode
}

// Open returns a handle whose values are stored as [JSON]. It sends nothing, and does not create the bucket.
func Open[K Key, V any](db *DB, name string) Bucket[K, V] {
	return Bucket[K, V]{target{db: db, name: name}, JSON[V]{}}
}

// Bucket returns a handle with text keys and untyped JSON values. [Open] returns one with other types.
func (db *DB) Bucket(name string) Bucket[string, any] { return Open[string, any](db, name) }

// Name returns the name of the bucket.
func (b Bucket[K, V]) Name() string { return b.name }

// WithCodec returns a handle that stores values with another codec, such as [Text] or [Bytes].
func (b Bucket[K, V]) WithCodec(codec Codec[V]) Bucket[K, V] {
	b.codec = codec
	return b
}

// WithLevel returns a handle whose calls on a quorum bucket use this level.
func (b Bucket[K, V]) WithLevel(level Level) Bucket[K, V] {
	b.level = level
	return b
}

// WithReadMode returns a handle whose Get and GetMany use this mode.
func (b Bucket[K, V]) WithReadMode(mode ReadMode) Bucket[K, V] {
	b.mode = mode
	return b
}

// In returns a handle whose calls belong to a transaction. It has no batches, watches, queries or versions.
func (b Bucket[K, V]) In(tx *Tx) Bucket[K, V] {
	b.tx = tx
	return b
}

// An Entry is a key with its value.
type Entry[K Key, V any] struct {
	Key       K
	Value     V
	ExpiresAt time.Time // It is zero if the key does not expire.
}

// Versioned is a value with its version.
type Versioned[V any] struct {
	Value     V
	Version   Version
	ExpiresAt time.Time // It is zero if the key does not expire.
}

// An operation on a key carries the error of its arguments, so that a batch can report it later.
type operation struct {
	key     []byte
	fields  []any
	effect  effect
	answers []wire.Type
	err     *Error
}

var answersOf = [...][]wire.Type{
	wire.OpGet:       {wire.Value, wire.Absent},
	wire.OpPut:       {wire.Done},
	wire.OpDelete:    {wire.Flag},
	wire.OpIncrement: {wire.Integer},
	wire.OpExpire:    {wire.Flag},
	wire.OpPersist:   {wire.Flag},
	wire.OpCheck:     {wire.Done},
	wire.OpCall:      {wire.Done, wire.Absent, wire.Integer, wire.Value, wire.List},
}

func operationOf[K Key](code int, key K, err *Error, fields ...any) operation {
	stored, keyErr := keyBytes(key)
	op := operation{key: stored, effect: writes, answers: answersOf[code], err: cmp.Or(keyErr, err)}
	op.fields = append(append(make([]any, 0, 2+len(fields)), code, stored), fields...)
	if code == wire.OpGet {
		op.effect = reads
	}
	return op
}

func (b Bucket[K, V]) putOperation(key K, value V, options []PutOption) operation {
	all, err := putOptionsOf(options)
	stored, valueErr := b.encode(value)
	return operationOf(wire.OpPut, key, cmp.Or(err, valueErr), stored, all.expiry, all.condition, false)
}

func deleteOperation[K Key](key K, conditions []Condition) operation {
	all, err := putOptionsOf(conditions)
	return operationOf(wire.OpDelete, key, err, all.condition, false)
}

func (t target) operate(ctx context.Context, op operation) (*wire.Reply, *Error) {
	if op.err != nil {
		return nil, op.err
	}
	if op.effect == writes {
		t.db.written.add(t.name, 1)
	}
	if t.tx != nil {
		return t.tx.step(ctx, t.name, op)
	}
	r := &request{kind: wire.Operation, effect: op.effect, answers: op.answers, bucket: t.name, key: op.key}
	mode := t.modeOf(r)
	r.fields = []any{0, t.name, mode.code, mode.staleMs, &r.once, op.fields, op.effect == writes, optional(t.level)}
	return t.db.perform(ctx, r)
}

// modeOf also frees a request from its leader if any replica can answer.
func (t target) modeOf(r *request) ReadMode {
	if r.effect != reads || t.mode.code == 0 {
		return ReadMode{code: 1}
	}
	if t.mode != Lease() {
		r.scope = anyReplica
	}
	return t.mode
}

// outside performs a request that a transaction does not have.
func (t target) outside(ctx context.Context, what string, r *request) (*wire.Reply, *Error) {
	if t.tx != nil {
		return nil, invalid("a transaction has no %s", what)
	}
	return t.db.perform(ctx, r)
}

func (b Bucket[K, V]) encode(value V) ([]byte, *Error) {
	stored, err := b.codec.Encode(value)
	if err != nil {
		return nil, invalid("the value cannot be encoded: %w", err)
	}
	switch any(b.codec).(type) {
	case JSON[V], Text:
		return stored, nil
	}
	// A batch keeps the bytes, and another codec may return a buffer that the program reuses.
	return bytes.Clone(stored), nil
}

func (b Bucket[K, V]) decode(key, stored []byte) (V, error) {
	value, err := b.codec.Decode(stored)
	if err == nil {
		return value, nil
	}
	code := ErrInvalidArgument
	if known := new(Error); errors.As(err, &known) && known.cause != nil {
		code, err = known.Code, known.cause
	}
	return *new(V), failure(code, RetryNever, "the value of %.100q cannot be decoded: %w", key, err)
}

func (b Bucket[K, V]) entryOf(stored wire.Entry, isKeyOnly bool) (entry Entry[K, V], err error) {
	entry.ExpiresAt = timeOf(stored.ExpiryMs)
	if entry.Key, err = keyOf[K](stored.Key); err == nil && !isKeyOnly {
		entry.Value, err = b.decode(stored.Key, stored.Value)
	}
	return entry, err
}

// Get returns the value of a key, or [ErrNotFound].
func (b Bucket[K, V]) Get(ctx context.Context, key K) (V, error) {
	found, err := b.get(ctx, operationOf(wire.OpGet, key, nil, false))
	return found.Value, err
}

// GetVersioned returns the value of a key with its version and expiry, or [ErrNotFound]. It is always linearizable.
func (b Bucket[K, V]) GetVersioned(ctx context.Context, key K) (Versioned[V], error) {
	if b.tx != nil {
		return Versioned[V]{}, invalid("a transaction has no versions")
	}
	return b.WithReadMode(ReadMode{}).get(ctx, operationOf(wire.OpGet, key, nil, true))
}

func (b Bucket[K, V]) get(ctx context.Context, op operation) (Versioned[V], error) {
	reply, failed := b.operate(ctx, op)
	if failed != nil {
		return Versioned[V]{}, failed
	}
	if reply.Type == wire.Absent {
		return Versioned[V]{}, ErrNotFound
	}
	value, err := b.decode(op.key, reply.Bytes)
	return Versioned[V]{value, Version(reply.Version), timeOf(reply.Int)}, err
}

// Put sets the value of a key, and returns its new version. In a transaction, the version is 0.
func (b Bucket[K, V]) Put(ctx context.Context, key K, value V, options ...PutOption) (Version, error) {
	reply, err := b.operate(ctx, b.putOperation(key, value, options))
	if err != nil {
		return 0, err
	}
	return Version(reply.Version), nil
}

// IfValue holds if the key has the bytes that the bucket's codec makes of this value.
func (b Bucket[K, V]) IfValue(value V) Condition {
	stored, err := b.encode(value)
	return Condition{[]any{4, stored}, err}
}

// Delete removes a key, and reports whether it existed. It takes at most one condition.
func (b Bucket[K, V]) Delete(ctx context.Context, key K, condition ...Condition) (bool, error) {
	return b.flag(ctx, deleteOperation(key, condition))
}

// Increment adds to the integer in a key, and returns the sum. An absent key counts as 0.
func (b Bucket[K, V]) Increment(ctx context.Context, key K, by int64) (int64, error) {
	reply, err := b.operate(ctx, operationOf(wire.OpIncrement, key, nil, by))
	if err != nil {
		return 0, err
	}
	return reply.Int, nil
}

// Expire gives a key the expiry [TTL] or [ExpiresAt], and reports whether the key existed.
func (b Bucket[K, V]) Expire(ctx context.Context, key K, expiry Expiry) (bool, error) {
	if len(expiry.fields) < 2 {
		return false, cmp.Or(expiry.err, invalid("Expire needs a TTL or a time"))
	}
	return b.flag(ctx, operationOf(wire.OpExpire, key, nil, expiry.fields, 1))
}

// Persist removes the expiry of a key, and reports whether it had one.
func (b Bucket[K, V]) Persist(ctx context.Context, key K) (bool, error) {
	return b.flag(ctx, operationOf(wire.OpPersist, key, nil))
}

func (t target) flag(ctx context.Context, op operation) (bool, error) {
	reply, err := t.operate(ctx, op)
	return err == nil && reply.Flag, err.orNil()
}

// Call runs a command on one key by its name, such as "append" or "json.set". The arguments are those that follow the
// key in the Redis command, and may hold any bytes. The result is true for OK, nil, an int64, a []byte, or a []any of
// these. The driver treats every such command as a write.
func (b Bucket[K, V]) Call(ctx context.Context, command string, key K, args ...string) (any, error) {
	list := make([]any, len(args))
	for i, arg := range args {
		list[i] = []byte(arg)
	}
	reply, err := b.operate(ctx, operationOf(wire.OpCall, key, nil, command, list))
	if err != nil {
		return nil, err
	}
	return callResult(reply)
}

func callResult(reply *wire.Reply) (_ any, err error) {
	switch reply.Type {
	case wire.Done:
		return true, nil
	case wire.Integer:
		return reply.Int, nil
	case wire.Value:
		return reply.Bytes, nil
	case wire.List:
		list := make([]any, len(reply.Items))
		for i := range list {
			if list[i], err = callResult(&reply.Items[i]); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	return nil, expect(reply, writes, wire.Absent).orNil()
}
