// This file has the options of reads and writes.

package envelopedb

import "time"

// A Version grows with every write of a key.
type Version uint64

// A Level says how many replicas of a quorum bucket must answer. The zero value means the bucket's setting.
type Level string

// The levels.
const (
	One         Level = "one"
	Quorum      Level = "quorum"
	LocalQuorum Level = "local_quorum"
	All         Level = "all"
)

// A ReadMode trades the freshness of a read for speed. The zero value is linearizable.
type ReadMode struct {
	code    int
	staleMs int64
}

// Lease reads from the leader without asking a majority. It relies on the nodes' clocks.
func Lease() ReadMode { return ReadMode{code: 2} }

// Follower lets any replica answer, after it has caught up with the leader.
func Follower() ReadMode { return ReadMode{code: 3} }

// Stale lets any replica answer that is at most this far behind.
func Stale(age time.Duration) ReadMode { return ReadMode{4, max(age.Milliseconds(), 0)} }

// A PutOption is a [Condition] or an [Expiry]. A put takes at most one of each.
type PutOption interface{ addTo(*putOptions) *Error }

type putOptions struct{ condition, expiry []any }

func putOptionsOf[O PutOption](options []O) (all putOptions, _ *Error) {
	for _, option := range options {
		if any(option) == nil {
			continue
		}
		if err := option.addTo(&all); err != nil {
			return all, err
		}
	}
	return all, nil
}

// A Condition makes a write fail with [ErrConflict] unless it holds. See also [Bucket.IfValue]. The zero value
// always holds.
type Condition struct {
	fields []any
	err    *Error
}

// IfAbsent holds if the key does not exist.
func IfAbsent() Condition { return Condition{fields: []any{1}} }

// IfPresent holds if the key exists.
func IfPresent() Condition { return Condition{fields: []any{2}} }

// IfVersion holds if the key has this version.
func IfVersion(version Version) Condition { return Condition{fields: []any{3, uint64(version)}} }

func (c Condition) addTo(all *putOptions) *Error {
	if c.fields != nil && all.condition != nil {
		return invalid("a write takes only one condition")
	} else if c.fields != nil {
		all.condition = c.fields
	}
	return c.err
}

// An Expiry says when a key is deleted. The zero value means never.
type Expiry struct {
	fields []any
	err    *Error
}

// KeepTTL keeps the expiry that the key has. A put without it removes the expiry.
func KeepTTL() Expiry { return Expiry{fields: []any{1}} }

// TTL lets the key expire after at least a millisecond. The time is rounded up to milliseconds.
func TTL(ttl time.Duration) Expiry {
	if ttl < time.Millisecond {
		return Expiry{err: invalid("a TTL is at least 1ms, and this one is %v; give a unit, as in 60 * time.Second", ttl)}
	}
	// These are the milliseconds from 1970 to the years 2020 to 2049.
	if ms := ttl.Milliseconds(); ms > 1.6e12 && ms < 2.5e12 {
		return Expiry{err: invalid("a TTL of %v looks like a time; use ExpiresAt", ttl)}
	}
	return Expiry{fields: []any{2, (ttl - 1).Milliseconds() + 1}}
}

// ExpiresAt lets the key expire at a time after 1970. A time in the past deletes the key.
func ExpiresAt(at time.Time) Expiry {
	if at.UnixMilli() < 1 {
		return Expiry{err: invalid("an expiry must be after 1970, and this one is %v", at)}
	}
	// These are the seconds from 1970 to the years 2001 to 2286.
	if ms := at.UnixMilli(); ms > 1e9 && ms < 1e10 {
		return Expiry{err: invalid("the expiry %v looks like seconds that were taken for milliseconds; use time.Unix", at)}
	}
	return Expiry{fields: []any{3, at.UnixMilli()}}
}

func (e Expiry) addTo(all *putOptions) *Error {
	if e.fields != nil && all.expiry != nil {
		return invalid("a put takes only one expiry")
	} else if e.fields != nil {
		all.expiry = e.fields
	}
	return e.err
}

func timeOf(expiryMs int64) time.Time {
	if expiryMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(expiryMs)
}

// optional sends an empty text as nil.
func optional[T ~string](text T) any {
	if text == "" {
		return nil
	}
	return string(text)
}
