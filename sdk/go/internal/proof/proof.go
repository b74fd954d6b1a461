// Package proof checks the answers to verified reads, which docs/internals/proof-formats.md specifies. A ledger is
// a tree of RFC 9162, and a state is a sparse Merkle tree. Every document is untrusted input.
package proof

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
)

// NonceBytes is the length of a nonce.
const NonceBytes = 16

const (
	documentBytesMax = 96 << 20
	pathLengthMax    = 256
	// commasMax limits the items of a document before it is parsed. It has at most 4,096 nonces and a few short lists.
	commasMax = 1 << 16
)

var (
	headForm   = regexp.MustCompile(`^(([^\s/]+)/([^\s/]+)/[^\s/]+)\n(?:(0|[1-9]\d{0,14})\n(\S{44})|state (0|[1-9]\d{0,19})\n(\S{44})\n(\S{44}))\n$`)
	leafPrefix = []byte{0}
	nodePrefix = []byte{1}
	emptyTree  = make([]byte, sha256.Size)
	errPath    = errors.New("the value and its path do not lead to the signed root")
)

// A Head has the facts that later heads of a bucket must agree with. A ledger has Size and Root. A state has only
// TimeMs, because the nonce shows that its root is new.
type Head struct {
	Origin   string
	IsLedger bool
	Size     uint64
	Root     [sha256.Size]byte
	TimeMs   uint64
}

// A Question is what the client has asked. After is the last accepted head of the bucket, or nil.
type Question struct {
	Bucket     string
	Key, Nonce []byte
	After      *Head
}

// Proven is an answer whose proof holds. Value is nil if the key is absent.
type Proven struct {
	Head  Head
	Value []byte
}

type document struct {
	Version                  int
	Bucket, Integrity, Note  string
	KeyLists                 []string
	Key, Value               []byte
	Number, TimeMs, ExpiryMs uint64
	Nonces, Path             [][]byte
	Neighbour                *struct{ KeyHash, ValueHash []byte }
	Consistency              struct{ Path [][]byte }
}

// Verify checks that enough trusted keys have signed a head, and that the head has this answer to the question.
func (t *Trust) Verify(answer []byte, asked Question) (*Proven, error) {
	var d document
	if len(answer) > documentBytesMax || bytes.Count(answer, []byte(",")) > commasMax {
		return nil, errors.New("the proof is too large")
	}
	if err := json.Unmarshal(answer, &d); err != nil || d.Version != 1 {
		return nil, errors.New("the proof is not a document of version 1")
	}
	parts, err := t.signedHead(&d)
	if err != nil {
		return nil, err
	}
	head := Head{Origin: parts[1], IsLedger: parts[4] != ""}
	bucket, escapeErr := url.PathUnescape(parts[3])
	root, rootErr := base64.StdEncoding.DecodeString(parts[5] + parts[7])
	switch {
	case escapeErr != nil || rootErr != nil || len(root) != sha256.Size:
		return nil, errors.New("the signed head is malformed")
	case parts[2] != t.cluster || bucket != asked.Bucket || d.Bucket != bucket:
		return nil, errors.New("the head is of another cluster or bucket")
	case !bytes.Equal(d.Key, asked.Key):
		return nil, errors.New("the proof is of another key")
	case asked.After != nil && (asked.After.Origin != head.Origin || asked.After.IsLedger != head.IsLedger):
		return nil, errors.New("the head has another origin than the earlier one: the bucket was replaced")
	case head.IsLedger && d.Integrity == "ledger":
		head.Size, _ = strconv.ParseUint(parts[4], 10, 64) // The pattern admits only numbers that fit.
		head.Root = [sha256.Size]byte(root)
		err = errors.Join(d.checkGrowth(asked.After, head), d.checkRecord(head))
	case !head.IsLedger && d.Integrity == "state":
		stamp, stampErr := strconv.ParseUint(parts[6], 10, 64)
		if head.TimeMs = stamp >> 16; asked.After != nil && head.TimeMs < asked.After.TimeMs {
			return nil, errors.New("the head is older than the earlier one")
		}
		err = errors.Join(stampErr, d.checkNonce(asked.Nonce, parts[8]), d.checkEntry(root, head.TimeMs))
	default:
		return nil, errors.New("the head differs from its signed note")
	}
	if err != nil {
		return nil, err
	}
	return &Proven{head, d.Value}, nil
}

// signedHead returns the groups of headForm.
func (t *Trust) signedHead(d *document) ([]string, error) {
	text, signatures, err := splitNote(d.Note)
	if err != nil {
		return nil, err
	}
	parts := headForm.FindStringSubmatch(text)
	if parts == nil {
		return nil, errors.New("the note is neither a checkpoint nor a state")
	}
	present, err := t.follow(d.KeyLists)
	if err != nil {
		return nil, err
	}
	return parts, present.checkSigners(text, signatures, present.threshold)
}

func hashOf(parts ...[]byte) []byte {
	hash := sha256.New()
	for _, part := range parts {
		hash.Write(part)
	}
	return hash.Sum(nil)
}

func u64(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// sidesOf says for each sibling on the way from a node to the root whether it is on the left. last is the last node
// of the same level.
func sidesOf(index, last uint64) (isLeft []bool) {
	for ; last > 0; index, last = index/2, last/2 {
		if index%2 == 1 || index < last {
			isLeft = append(isLeft, index%2 == 1)
		}
	}
	return isLeft
}

func leadsTo(root, hash []byte, path [][]byte, isLeft []bool) bool {
	if len(path) != len(isLeft) || len(hash) != sha256.Size {
		return false
	}
	for i, sibling := range path {
		switch {
		case len(sibling) != sha256.Size:
			return false
		case isLeft[i]:
			hash = hashOf(nodePrefix, sibling, hash)
		default:
			hash = hashOf(nodePrefix, hash, sibling)
		}
	}
	return bytes.Equal(hash, root)
}

func (d *document) checkRecord(head Head) error {
	leaf := hashOf(leafPrefix, u64(d.TimeMs), hashOf(d.Value), d.Key)
	if d.Value == nil || d.Number >= head.Size || !leadsTo(head.Root[:], leaf, d.Path, sidesOf(d.Number, head.Size-1)) {
		return errPath
	}
	return nil
}

func (d *document) checkGrowth(earlier *Head, head Head) error {
	if earlier == nil || *earlier == head || earlier.Size < head.Size && isPrefix(*earlier, head, d.Consistency.Path) {
		return nil
	}
	return fmt.Errorf("the ledger of %d records does not extend the earlier one of %d", head.Size, earlier.Size)
}

// isPrefix takes an earlier ledger that is shorter and not empty.
func isPrefix(earlier, head Head, path [][]byte) bool {
	// The path starts at the largest complete subtree that ends with the earlier ledger. It omits the earlier root.
	index, last := earlier.Size-1, head.Size-1
	for index%2 == 1 {
		index, last = index/2, last/2
	}
	start := earlier.Root[:]
	if index > 0 {
		if len(path) == 0 {
			return false
		}
		start, path = path[0], path[1:]
	}
	isLeft := sidesOf(index, last)
	if !leadsTo(head.Root[:], start, path, isLeft) {
		return false
	}
	for i, sibling := range path {
		if isLeft[i] {
			start = hashOf(nodePrefix, sibling, start)
		}
	}
	return bytes.Equal(start, earlier.Root[:])
}

func (d *document) checkNonce(nonce []byte, signedHash string) error {
	isWhole := !slices.ContainsFunc(d.Nonces, func(one []byte) bool { return len(one) != NonceBytes })
	isSigned := isWhole && base64.StdEncoding.EncodeToString(hashOf(d.Nonces...)) == signedHash
	if !isSigned || !slices.ContainsFunc(d.Nonces, func(one []byte) bool { return bytes.Equal(one, nonce) }) {
		return errors.New("the signed head lacks the nonce of the request, so it may be old")
	}
	return nil
}

func (d *document) checkEntry(root []byte, timeMs uint64) error {
	if len(d.Path) > pathLengthMax {
		return errPath
	}
	keyHash, leaf := hashOf(d.Key), emptyTree
	if d.Value != nil {
		if d.ExpiryMs != 0 && d.ExpiryMs <= timeMs {
			return errors.New("the key had expired at the time of the head")
		}
		leaf = hashOf(leafPrefix, keyHash, hashOf(u64(d.ExpiryMs), d.Value))
	} else if other := d.Neighbour; other != nil {
		if len(other.KeyHash) != sha256.Size || len(other.ValueHash) != sha256.Size || bytes.Equal(other.KeyHash, keyHash) {
			return errors.New("the neighbour of the absent key is malformed, or is the key itself")
		}
		leaf = hashOf(leafPrefix, other.KeyHash, other.ValueHash)
	}
	isLeft := make([]bool, len(d.Path))
	for i := range d.Path {
		depth := len(d.Path) - 1 - i
		if isLeft[i] = keyHash[depth/8]<<(depth%8)&0x80 != 0; d.Path[i] == nil {
			d.Path[i] = emptyTree
		}
	}
	if !leadsTo(root, leaf, d.Path, isLeft) {
		return errPath
	}
	return nil
}
