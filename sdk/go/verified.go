// This file has verified reads. Every accepted head of a ledger must extend the one before. The answers to two
// concurrent reads could contradict each other, so only one read at a time may advance the head.

package envelopedb

import (
	"context"
	"crypto/rand"
	"sync/atomic"

	"envelopedb/internal/proof"
	"envelopedb/internal/wire"
)

type pinnedHead struct {
	turn chan struct{}
	head atomic.Pointer[proof.Head]
}

// keepLater pins the head of a state, unless a concurrent read has pinned a later one.
func (p *pinnedHead) keepLater(head proof.Head) {
	for now := p.head.Load(); now.TimeMs < head.TimeMs && !p.head.CompareAndSwap(now, &head); {
		now = p.head.Load()
	}
}

// GetVerified reads a key of a bucket with the setting "integrity", and checks that a majority of the nodes in
// [Config].Trust has signed for the answer. It fails with [ErrProof] if the proof does not hold, if a ledger does not
// extend the one that this DB saw before, if a state is older than that one, or if the bucket was replaced since then.
//
// A state proves an absent key, which gives [ErrNotFound]. A ledger cannot, so there it gives ErrProof.
func (b Bucket[K, V]) GetVerified(ctx context.Context, key K) (value V, _ error) {
	stored, err := keyBytes(key)
	if err != nil {
		return value, err
	}
	if b.db.trust == nil {
		return value, invalid(`a verified read needs Config.Trust, with the output of "envelopedb trust"`)
	}
	ctx, cancel := b.db.limited(ctx)
	defer cancel()
	ctx, end := b.db.calls.whole(ctx)
	defer end()
	proven, err := b.proveAndPin(ctx, stored)
	if err != nil {
		return value, err
	}
	if proven.Value == nil {
		return value, ErrNotFound
	}
	return b.decode(stored, proven.Value)
}

func (t target) proveAndPin(ctx context.Context, key []byte) (proven *proof.Proven, err *Error) {
	entry, _ := t.db.heads.LoadOrStore(t.name, &pinnedHead{turn: make(chan struct{}, 1)})
	pinned := entry.(*pinnedHead)
	before := pinned.head.Load()
	if before != nil {
		if proven, err = t.prove(ctx, key, before); err != nil || proven.Head == *before {
			return proven, err
		}
		if !before.IsLedger {
			pinned.keepLater(proven.Head)
			return proven, nil
		}
	}
	if err := enter(ctx, pinned.turn); err != nil {
		return nil, err
	}
	defer func() { <-pinned.turn }()
	if now := pinned.head.Load(); proven == nil || now != before && *now != proven.Head {
		if proven, err = t.prove(ctx, key, now); err != nil {
			return nil, err
		}
	}
	if head := proven.Head; head.IsLedger || pinned.head.Load() == nil {
		pinned.head.Store(&head)
	} else {
		pinned.keepLater(head)
	}
	return proven, nil
}

func (t target) prove(ctx context.Context, key []byte, after *proof.Head) (*proof.Proven, *Error) {
	asked := proof.Question{Bucket: t.name, Key: key, Nonce: make([]byte, proof.NonceBytes), After: after}
	rand.Read(asked.Nonce)
	var since uint64
	if after != nil {
		since = after.Size
	}
	r := newRequest(wire.Prove, reads, wire.Document, t.name, key, asked.Nonce, since)
	r.bucket, r.key = t.name, key
	reply, failed := t.outside(ctx, "verified reads", r)
	switch {
	case failed != nil && failed.Code == ErrNoKey:
		return nil, failure(ErrProof, RetryNever, "the node says that the ledger lacks this key, and nothing can prove that")
	case failed != nil && failed.Code == ErrInvalidArgument && since > 0 && t.tx == nil:
		return nil, failure(ErrProof, RetryNever, "the ledger had %d records, but the node says: %s", since, failed.Message)
	case failed != nil:
		return nil, failed
	}
	proven, err := t.db.trust.Verify(reply.Bytes, asked)
	if err != nil {
		return nil, failure(ErrProof, RetryNever, "%w", err)
	}
	return proven, nil
}
