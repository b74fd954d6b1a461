// This file turns keys and values into bytes and back.

package envelopedb

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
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

// Encode does not escape HTML, so that it writes the same strings as the other clients. It refuses a string that is not
// UTF-8, and a struct that has only unexported fields, such as an error.
func (JSON[V]) Encode(value V) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(&value)
	// Only these texts can stand for a lost part, so other values need no second walk.
	if err == nil && (bytes.Contains(out.Bytes(), []byte("{}")) || bytes.Contains(out.Bytes(), []byte(`\ufffd`))) {
		err = lossIn(reflect.ValueOf(&value))
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// lossIn finds a part of a value that encoding/json drops or replaces without an error.
func lossIn(v reflect.Value) (err error) {
	if !v.IsValid() || encodesItself(v.Type()) || v.CanAddr() && encodesItself(v.Addr().Type()) {
		return nil
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return errNotUTF8
		}
	case reflect.Pointer, reflect.Interface:
		return lossIn(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && err == nil; i++ {
			err = lossIn(v.Index(i))
		}
	case reflect.Map:
		for entries := v.MapRange(); err == nil && entries.Next(); {
			err = errors.Join(lossIn(entries.Key()), lossIn(entries.Value()))
		}
	case reflect.Struct:
		return lossInStruct(v)
	}
	return err
}

func lossInStruct(v reflect.Value) error {
	var hasExported, hasUnexported bool
	for _, field := range reflect.VisibleFields(v.Type()) {
		// The fields of an embedded struct follow it in the list, and a nil pointer to it has none.
		part, err := v.FieldByIndexErr(field.Index)
		if err != nil || field.Anonymous && reflect.Indirect(part).Kind() == reflect.Struct {
			continue
		}
		hasExported, hasUnexported = hasExported || field.IsExported(), hasUnexported || !field.IsExported()
		if field.IsExported() && isEncoded(v.Type(), field.Index) && !part.IsZero() {
			if err := lossIn(part); err != nil {
				return err
			}
		}
	}
	if hasUnexported && !hasExported {
		return fmt.Errorf("%v would be stored as {}; export its fields, or give it a MarshalJSON method", v.Type())
	}
	return nil
}

// isEncoded is false if the field, or a struct that embeds it, has the tag "-".
func isEncoded(t reflect.Type, index []int) bool {
	return len(index) == 0 || t.FieldByIndex(index).Tag.Get("json") != "-" && isEncoded(t, index[:len(index)-1])
}

func encodesItself(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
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
