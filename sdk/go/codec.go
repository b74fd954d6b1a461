// This file turns keys and values into bytes and back.

package envelopedb

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"
)

// Key lists the types of keys. A string is stored as its bytes.
type Key interface{ string | []byte | Tuple }

// boundBytes allows the empty tuple, which means no bound in a range.
func boundBytes[K Key](key K) ([]byte, *Error) {
	switch key := any(key).(type) {
	case string:
		return []byte(key), nil
	case Tuple:
		return key.pack()
	default:
		return bytes.Clone(key.([]byte)), nil
	}
}

func keyBytes[K Key](key K) ([]byte, *Error) {
	if isTuple[K]() && len(key) == 0 {
		return nil, invalid("a tuple needs at least one part")
	}
	return boundBytes(key)
}

func isTuple[K Key]() bool {
	_, is := any((*K)(nil)).(*Tuple)
	return is
}

func keyOf[K Key](stored []byte) (key K, err error) {
	switch key := any(&key).(type) {
	case *string:
		*key = string(stored)
	case *[]byte:
		*key = bytes.Clone(stored)
	case *Tuple:
		*key, err = ParseTuple(stored)
	}
	return key, err
}

// A Codec turns the values of a bucket into bytes and back. The bytes that Decode gets may share memory with other
// values of the same reply.
type Codec[V any] interface {
	Encode(V) ([]byte, error)
	Decode([]byte) (V, error)
}

// JSON is the default codec. It follows [encoding/json], so a number in an interface becomes a float64. Use a typed
// field or [json.Number] for integers beyond 2^53.
type JSON[V any] struct{}

// Encode does not escape HTML, so that it writes the same strings as the other clients.
func (JSON[V]) Encode(value V) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(&value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// Decode fails with [ErrNotJSON] if the bytes are not JSON.
func (JSON[V]) Decode(stored []byte) (value V, err error) {
	if err = json.Unmarshal(stored, &value); err != nil && !json.Valid(stored) {
		err = failure(ErrNotJSON, RetryNever, "%w", err)
	}
	return value, err
}

// Text stores a string unchanged, and refuses one that is not UTF-8.
type Text struct{}

var errNotUTF8 = errors.New("the text is not UTF-8")

// Encode implements [Codec].
func (Text) Encode(value string) ([]byte, error) {
	if !utf8.ValidString(value) {
		return nil, errNotUTF8
	}
	return []byte(value), nil
}

// Decode implements [Codec].
func (Text) Decode(stored []byte) (string, error) {
	if !utf8.Valid(stored) {
		return "", errNotUTF8
	}
	return string(stored), nil
}

// Bytes stores bytes unchanged.
type Bytes struct{}

// Encode implements [Codec].
func (Bytes) Encode(value []byte) ([]byte, error) { return value, nil }

// Decode copies, so that a value that the program keeps does not keep a whole page alive.
func (Bytes) Decode(stored []byte) ([]byte, error) { return bytes.Clone(stored), nil }
