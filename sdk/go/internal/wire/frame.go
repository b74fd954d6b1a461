// Package wire encodes the requests and decodes the replies of the binary protocol, which
// docs/internals/binary-protocol.md specifies. A frame is little-endian:
//
//	offset  bytes
//	     0      4  length of the frame, including this header
//	     4      4  CRC-32 of the bytes from offset 8
//	     8      1  type
//	     9      3  zero, because this driver asks for no compression
//	    12      4  request id
//	    16         body: one MessagePack array
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/tinylib/msgp/msgp"
)

// Magic starts every connection.
const Magic = "\xedDB\x01"

// The limits of a frame that a node sends, before and after its welcome.
const (
	GreetingBytesMax = 64 << 10
	ReplyBytesMax    = 256 << 20
)

const (
	headerBytes    = 16
	firstReadBytes = 64 << 10
)

// Type is the type of a frame.
type Type byte

// The requests.
const (
	Hello        Type = 1
	Ping         Type = 2
	Operation    Type = 3
	Batch        Type = 4
	Scan         Type = 5
	Credit       Type = 6
	Cancel       Type = 7
	DropBucket   Type = 9
	EmptyBucket  Type = 10
	ListBuckets  Type = 11
	Describe     Type = 12
	OpenSession  Type = 13
	CloseSession Type = 14
	Begin        Type = 17
	Step         Type = 18
	Range        Type = 19
	Lock         Type = 20
	Commit       Type = 21
	Rollback     Type = 22
	Settle       Type = 23
	Watch        Type = 33
	SetBucket    Type = 42
	Prove        Type = 45
	Count        Type = 56
	CreateIndex  Type = 57
	DropIndex    Type = 58
	ListIndexes  Type = 59
	Find         Type = 61
	CountFound   Type = 62
	Nearest      Type = 63
	Aggregate    Type = 105
	Totals       Type = 112
)

// The codes of the operations on a key.
const (
	OpGet       = 1
	OpPut       = 4
	OpDelete    = 5
	OpIncrement = 6
	OpExpire    = 9
	OpPersist   = 10
	OpCheck     = 11
	OpCall      = 12
)

// Once identifies a write within a session. The zero value is sent as nil.
type Once struct{ Session, Sequence int64 }

// AppendFrame appends a frame whose body has these fields.
func AppendFrame(out []byte, kind Type, id uint32, fields []any) []byte {
	start := len(out)
	out = appendArray(append(out, make([]byte, headerBytes)...), fields)
	frame := out[start:]
	frame[8] = byte(kind)
	binary.LittleEndian.PutUint32(frame, uint32(len(frame)))
	binary.LittleEndian.PutUint32(frame[12:], id)
	binary.LittleEndian.PutUint32(frame[4:], crc32.ChecksumIEEE(frame[8:]))
	return out
}

// appendArray writes a nil slice as nil, which is how the protocol omits a condition, an expiry or a bound.
func appendArray(out []byte, items []any) []byte {
	if items == nil {
		return msgp.AppendNil(out)
	}
	out = msgp.AppendArrayHeader(out, uint32(len(items)))
	for _, item := range items {
		out = appendItem(out, item)
	}
	return out
}

func appendItem(out []byte, item any) []byte {
	switch item := item.(type) {
	case nil:
		return msgp.AppendNil(out)
	case bool:
		return msgp.AppendBool(out, item)
	case int:
		return msgp.AppendInt(out, item)
	case int64:
		return msgp.AppendInt64(out, item)
	case uint64:
		return msgp.AppendUint64(out, item)
	case string:
		return msgp.AppendString(out, item)
	case []byte:
		return msgp.AppendBytes(out, item)
	case []any:
		return appendArray(out, item)
	case *Once:
		if item.Sequence == 0 {
			return msgp.AppendNil(out)
		}
		return msgp.AppendInt64(msgp.AppendInt64(msgp.AppendArrayHeader(out, 2), item.Session), item.Sequence)
	}
	panic(fmt.Sprintf("wire: a request has a field of type %T", item))
}

// ReadFrame reads one frame of at most bytesMax. The caller owns the body.
func ReadFrame(from io.Reader, bytesMax int) (kind Type, id uint32, body []byte, err error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return 0, 0, nil, err
	}
	length := int64(binary.LittleEndian.Uint32(header[:]))
	if length < headerBytes || length > int64(bytesMax) || header[9]|header[10]|header[11] != 0 {
		return 0, 0, nil, errors.New("the header of a frame is invalid")
	}
	// The buffer grows with the bytes that arrive, so a false length allocates little.
	for size := int(length) - headerBytes; len(body) < size; {
		have := len(body)
		more := min(size-have, max(firstReadBytes, 3*have))
		body = slices.Grow(body, more)[:have+more]
		if _, err := io.ReadFull(from, body[have:]); err != nil {
			return 0, 0, nil, err
		}
	}
	if crc32.Update(crc32.ChecksumIEEE(header[8:]), crc32.IEEETable, body) != binary.LittleEndian.Uint32(header[4:]) {
		return 0, 0, nil, errors.New("the checksum of a frame is wrong")
	}
	return Type(header[8]), binary.LittleEndian.Uint32(header[12:]), body, nil
}
