// This file hands out the sessions and sequences that make a write repeatable. A session takes no new writes after
// half of its lifetime, and its writes are not repeated after all of it. So the cluster never forgets a session that is
// still needed. It removes the old ones by itself.

package envelopedb

import (
	"context"
	"slices"
	"sync"
	"time"

	"envelopedb/internal/wire"
)

const (
	sessionTTL    = 2 * time.Minute
	sessionWindow = 128 // Sequence n is sent only after n - 128 has ended.
	sessionsMax   = 16
)

type session struct {
	number, lastSequence int64
	openedAt             time.Time
	isBusy               [sessionWindow]bool
}

func (s *session) hasEnded() bool { return time.Since(s.openedAt) > sessionTTL }

type sessions struct {
	// Callers that find no free sequence queue for turn. Its holder opens a session, or waits for freed.
	turn, freed chan struct{}

	mu   sync.Mutex
	open []*session
}

// take returns a free sequence, or else nil and whether another session may be opened.
func (s *sessions) take(once *wire.Once) (taken *session, hasRoom bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(one *session) bool { return time.Since(one.openedAt) > sessionTTL/2 })
	for _, one := range s.open {
		if isBusy := &one.isBusy[(one.lastSequence+1)%sessionWindow]; !*isBusy {
			*isBusy = true
			one.lastSequence++
			*once = wire.Once{Session: one.number, Sequence: one.lastSequence}
			return one, false
		}
	}
	return nil, len(s.open) < sessionsMax
}

// release ends a write, which will not be repeated. After SESSION_GONE, the session takes no more writes.
func (s *sessions) release(held *session, once wire.Once, err *Error) {
	s.mu.Lock()
	held.isBusy[once.Sequence%sessionWindow] = false
	if err != nil && err.Code == ErrSessionGone {
		s.open = slices.DeleteFunc(s.open, func(one *session) bool { return one == held })
	}
	s.mu.Unlock()
	select {
	case s.freed <- struct{}{}:
	default:
	}
}

// acquire sets once. The caller must release it.
func (db *DB) acquire(ctx context.Context, once *wire.Once) (*session, *Error) {
	s := &db.sessions
	if held, _ := s.take(once); held != nil {
		return held, nil
	}
	if err := enter(ctx, s.turn); err != nil {
		return nil, err
	}
	defer func() { <-s.turn }()
	for {
		held, hasRoom := s.take(once)
		if held != nil {
			return held, nil
		}
		if !hasRoom {
			select {
			case <-s.freed:
				continue
			case <-ctx.Done():
				return nil, ended(ctx, RetrySafe)
			}
		}
		openedAt := time.Now()
		reply, err := db.execute(ctx, newRequest(wire.OpenSession, reads, wire.Session, sessionTTL.Milliseconds()))
		if err != nil {
			return nil, err
		}
		s.mu.Lock()
		s.open = append(s.open, &session{number: reply.Int, openedAt: openedAt})
		s.mu.Unlock()
	}
}

// closeSessions is a courtesy, so it ignores failures. It leaves out a session with an open write, whose outcome
// the cluster must still remember.
func (db *DB) closeSessions() {
	s := &db.sessions
	s.mu.Lock()
	idle := slices.DeleteFunc(s.open, func(one *session) bool { return slices.Contains(one.isBusy[:], true) })
	s.open = nil
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, one := range idle {
		db.execute(ctx, newRequest(wire.CloseSession, reads, wire.Done, one.number))
	}
}

// enter takes a slot of a semaphore.
func enter(ctx context.Context, slots chan struct{}) *Error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ended(ctx, RetrySafe)
	}
}
