// This file has the format of tuples, which docs/internals/binary-protocol.md specifies:
//
//	01 bytes 00, 02 text 00    each 00 inside is written as 00 ff
//	14+n magnitude             a big integer of n <= 8 bytes, or 1d n magnitude
//	14-n ~magnitude            a negative one, or 0b ~n ~magnitude
//	21 double                  big-endian, with the sign bit or, if negative, all bits inverted
//	26, 27                     false and true

package envelopedb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"unicode/utf8"
)

const (
	tagBytes, tagText        = 0x01, 0x02
	tagLongNegative, tagZero = 0x0b, 0x14
	tagLongPositive          = 0x1d
	tagNumber                = 0x21
	tagFalse, tagTrue        = 0x26, 0x27
	tupleEscape              = 0xff
	exactIntegerMax          = 1 << 53
)

// A Tuple is a key of several parts that sorts part by part. It has the same bytes in the clients of all languages.
//
// A part is a string, a []byte, a bool, a number or a *[big.Int]. All of Go's integers and floats are the same kind
// of number, and are read back as float64. An integer beyond ±2^53 is refused; a *big.Int holds it, but is another kind
// of part that sorts before all numbers.
type Tuple []any

// Bytes returns the key that a node stores.
func (t Tuple) Bytes() ([]byte, error) {
	packed, err := t.pack()
	return packed, err.orNil()
}

func (t Tuple) pack() (packed []byte, _ *Error) {
	for i, part := range t {
		var err error
		if packed, err = appendPart(packed, part); err != nil {
			return nil, invalid("part %d of the tuple: %w", i, err)
		}
	}
	return packed, nil
}

func appendPart(out []byte, part any) ([]byte, error) {
	if integer, _ := part.(*big.Int); integer != nil {
		return appendBig(out, integer)
	}
	switch value := reflect.ValueOf(part); {
	case value.Kind() == reflect.String:
		if !utf8.ValidString(value.String()) {
			return nil, errNotUTF8
		}
		return appendEscaped(out, tagText, []byte(value.String())), nil
	case value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8:
		return appendEscaped(out, tagBytes, value.Bytes()), nil
	case value.Kind() == reflect.Bool && value.Bool():
		return append(out, tagTrue), nil
	case value.Kind() == reflect.Bool:
		return append(out, tagFalse), nil
	case value.CanInt() && value.Int() >= -exactIntegerMax && value.Int() <= exactIntegerMax:
		return appendNumber(out, float64(value.Int())), nil
	case value.CanUint() && value.Uint() <= exactIntegerMax:
		return appendNumber(out, float64(value.Uint())), nil
	case value.CanInt() || value.CanUint():
		return nil, fmt.Errorf("%d is beyond ±2^53; use a *big.Int", part)
	case value.CanFloat() && math.IsNaN(value.Float()):
		return nil, errors.New("NaN has no place in the order of keys")
	case value.CanFloat():
		return appendNumber(out, value.Float()), nil
	}
	return nil, fmt.Errorf("a %T is not a string, a []byte, a bool, a number or a big integer", part)
}

func appendEscaped(out []byte, tag byte, content []byte) []byte {
	return append(append(append(out, tag), bytes.ReplaceAll(content, []byte{0}, []byte{0, tupleEscape})...), 0)
}

func appendNumber(out []byte, number float64) []byte {
	bits := math.Float64bits(number) | 1<<63 // This also turns -0 into 0.
	if number < 0 {
		bits = ^bits
	}
	return binary.BigEndian.AppendUint64(append(out, tagNumber), bits)
}

func appendBig(out []byte, integer *big.Int) ([]byte, error) {
	magnitude := integer.Bytes()
	size := byte(len(magnitude))
	switch {
	case len(magnitude) > 255:
		return nil, errors.New("a big integer has at most 255 bytes")
	case integer.Sign() >= 0 && size <= 8:
		return append(append(out, tagZero+size), magnitude...), nil
	case integer.Sign() >= 0:
		return append(append(out, tagLongPositive, size), magnitude...), nil
	case size <= 8:
		return append(append(out, tagZero-size), inverted(magnitude)...), nil
	}
	return append(append(out, tagLongNegative, ^size), inverted(magnitude)...), nil
}

func inverted(content []byte) []byte {
	result := make([]byte, len(content))
	for i, b := range content {
		result[i] = ^b
	}
	return result
}

// ParseTuple is the inverse of [Tuple.Bytes].
func ParseTuple(key []byte) (Tuple, error) {
	var tuple Tuple
	for rest := key; len(rest) > 0; {
		var part any
		part, rest = cutPart(rest[0], rest[1:])
		tuple = append(tuple, part)
	}
	// A malformed part is nil. Packing refuses it, and shows any form that is not the canonical one.
	if packed, err := tuple.pack(); err != nil || !bytes.Equal(packed, key) {
		return nil, invalid("the key %.100q is not a tuple", key)
	}
	return tuple, nil
}

func cutPart(tag byte, from []byte) (part any, rest []byte) {
	switch {
	case tag == tagBytes:
		return cutEscaped(from)
	case tag == tagText:
		content, rest := cutEscaped(from)
		return string(content), rest
	case tag == tagFalse || tag == tagTrue:
		return tag == tagTrue, from
	case tag == tagNumber && len(from) >= 8:
		bits := binary.BigEndian.Uint64(from)
		if bits>>63 == 0 {
			return math.Float64frombits(^bits), from[8:]
		}
		return math.Float64frombits(bits &^ (1 << 63)), from[8:]
	case tag == tagLongPositive && len(from) > 0:
		return cutBig(int(from[0]), from[1:])
	case tag == tagLongNegative && len(from) > 0:
		return cutBig(-int(^from[0]), from[1:])
	case tag > tagLongNegative && tag < tagLongPositive:
		return cutBig(int(tag)-tagZero, from)
	}
	return nil, nil
}

func cutEscaped(from []byte) (content, rest []byte) {
	for content = []byte{}; ; content, from = append(content, 0), rest[1:] {
		var piece []byte
		piece, rest, _ = bytes.Cut(from, []byte{0})
		if content = append(content, piece...); len(rest) == 0 || rest[0] != tupleEscape {
			return content, rest
		}
	}
}

// cutBig takes a negative size for a negative integer.
func cutBig(size int, from []byte) (part any, rest []byte) {
	if max(size, -size) > len(from) {
		return nil, nil
	}
	if size >= 0 {
		return new(big.Int).SetBytes(from[:size]), from[size:]
	}
	magnitude := new(big.Int).SetBytes(inverted(from[:-size]))
	return magnitude.Neg(magnitude), from[-size:]
}
