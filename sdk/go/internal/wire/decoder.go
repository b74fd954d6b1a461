// This file reads the MessagePack arrays of a reply, which is untrusted input.

package wire

import (
	"errors"

	"github.com/tinylib/msgp/msgp"
)

const (
	// itemsMax limits the items of all lists of a reply, because an item is larger in memory than on the wire.
	itemsMax = 1 << 20
	depthMax = 32
)

// A decoder keeps its first error, and returns zero values from then on.
type decoder struct {
	rest  []byte
	left  uint32 // The unread items of the current array.
	items int
	depth int
	err   error
}

func (d *decoder) hasMore() bool { return d.err == nil && d.left > 0 }

func next[T any](d *decoder, read func([]byte) (T, []byte, error)) (value T) {
	if d.err == nil && d.left == 0 {
		d.err = errors.New("an array has too few items")
	}
	if d.err == nil {
		d.left--
		value, d.rest, d.err = read(d.rest)
	}
	return value
}

func (d *decoder) int() int64   { return next(d, msgp.ReadInt64Bytes) }
func (d *decoder) uint() uint64 { return next(d, msgp.ReadUint64Bytes) }
func (d *decoder) bool() bool   { return next(d, msgp.ReadBoolBytes) }
func (d *decoder) text() string { return next(d, msgp.ReadStringBytes) }

// bytes returns a view of the frame.
func (d *decoder) bytes() []byte {
	view := next(d, msgp.ReadBytesZC)
	return view[:len(view):len(view)]
}

func (d *decoder) float() float64 {
	if kind := msgp.NextType(d.rest); kind == msgp.IntType || kind == msgp.UintType {
		return float64(d.int())
	}
	return next(d, msgp.ReadFloat64Bytes)
}

func (d *decoder) skip() {
	next(d, func(from []byte) (struct{}, []byte, error) {
		rest, err := msgp.Skip(from)
		return struct{}{}, rest, err
	})
}

// isPresent skips the next item if it is nil.
func (d *decoder) isPresent() bool {
	if !msgp.IsNil(d.rest) {
		return true
	}
	d.skip()
	return false
}

// record reads an array with fields, and skips the items that a later version has added.
func (d *decoder) record(fields func()) {
	count := next(d, msgp.ReadArrayHeaderBytes)
	if d.err == nil && d.depth == depthMax {
		d.err = errors.New("the arrays are nested too deeply")
	}
	if d.err != nil {
		return
	}
	outer := d.left
	d.left = count
	d.depth++
	fields()
	for d.hasMore() {
		d.skip()
	}
	d.depth--
	d.left = outer
}

// listOf never allocates by the length that an array claims.
func listOf[T any](d *decoder, read func(*T)) (list []T) {
	d.record(func() {
		for d.hasMore() {
			if d.items++; d.items > itemsMax {
				d.err = errors.New("the lists have too many items")
				return
			}
			list = append(list, *new(T))
			read(&list[len(list)-1])
		}
	})
	return list
}

func recordsOf[T any](d *decoder, fields func(*T)) []T {
	return listOf(d, func(item *T) { d.record(func() { fields(item) }) })
}
