// This file has trust files, and the signatures of C2SP signed notes. A note is a text, an empty line, and a line
// "— NAME BASE64" for each signer. The bytes are 4 of the key's hash and 64 of the signature.

package proof

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const (
	noteBytesMax = 256 << 10
	keysMax      = 1024
	keyListsMax  = 256
)

var (
	keyForm       = regexp.MustCompile(`^([^\s+]+)\+([0-9a-f]{8})\+(\S+)$`)
	keyListForm   = regexp.MustCompile(`(?s)^(\S+)\nkeys ([1-9]\d{0,8}) ([1-9]\d{0,8})\n(.+)\n$`)
	signatureForm = regexp.MustCompile(`^— ([^\s+]+) (\S+)\n$`)
)

// Trust is a numbered list of the public keys of a cluster.
type Trust struct {
	cluster           string
	number, threshold int
	keys              map[signer]ed25519.PublicKey
}

type signer struct{ name, keyHash string }

// ParseTrust reads a trust file in UTF-8.
func ParseTrust(file []byte) (*Trust, error) {
	var parsed struct {
		Version, Number, Threshold int
		Cluster                    string
		Keys                       []string
	}
	if err := json.Unmarshal(bytes.TrimPrefix(file, []byte("\ufeff")), &parsed); err != nil {
		return nil, err
	}
	if parsed.Version != 1 || parsed.Cluster == "" {
		return nil, errors.New("it is no document of version 1 that names a cluster")
	}
	return newTrust(parsed.Cluster, parsed.Number, parsed.Threshold, parsed.Keys)
}

func newTrust(cluster string, number, threshold int, keys []string) (*Trust, error) {
	if threshold < 1 || threshold > len(keys) || len(keys) > keysMax {
		return nil, fmt.Errorf("a list has %d keys and the threshold %d", len(keys), threshold)
	}
	trust := &Trust{cluster, number, threshold, map[signer]ed25519.PublicKey{}}
	isListed := map[string]bool{}
	for _, key := range keys {
		parts := keyForm.FindStringSubmatch(key)
		if parts == nil {
			return nil, errors.New("a trusted key is malformed")
		}
		public, err := base64.StdEncoding.DecodeString(parts[3])
		if err != nil || len(public) != 1+ed25519.PublicKeySize || public[0] != 1 {
			return nil, errors.New("a trusted key is not an Ed25519 key")
		}
		id := signer{parts[1], parts[2]}
		if isListed[string(public)] || trust.keys[id] != nil {
			return nil, errors.New("a trusted key is repeated")
		}
		isListed[string(public)], trust.keys[id] = true, public[1:]
	}
	return trust, nil
}

func splitNote(note string) (text, signatures string, err error) {
	end := strings.LastIndex(note, "\n\n")
	if end < 0 || len(note) > noteBytesMax {
		return "", "", errors.New("a note is malformed or too large")
	}
	return note[:end+1], note[end+2:], nil
}

// checkSigners ignores the signatures of unknown keys, because witnesses may add theirs.
func (t *Trust) checkSigners(text, signatures string, needed int) error {
	hasSigned := map[signer]bool{}
	for line := range strings.Lines(signatures) {
		parts := signatureForm.FindStringSubmatch(line)
		if parts == nil {
			return errors.New("a note has a malformed signature")
		}
		signed, err := base64.StdEncoding.DecodeString(parts[2])
		if err != nil || len(signed) < 4 {
			return errors.New("a note has a malformed signature")
		}
		id := signer{parts[1], hex.EncodeToString(signed[:4])}
		if t.keys[id] == nil {
			continue
		}
		if hasSigned[id] || !ed25519.Verify(t.keys[id], []byte(text), signed[4:]) {
			return fmt.Errorf("a note has a wrong or repeated signature of %s", id.name)
		}
		hasSigned[id] = true
	}
	if len(hasSigned) < needed {
		return fmt.Errorf("a note has too few trusted signers: %d of %d", len(hasSigned), needed)
	}
	return nil
}

// follow returns the last of the signed lists of keys. A list counts if a majority of the one before has signed it.
func (t *Trust) follow(keyLists []string) (*Trust, error) {
	if len(keyLists) > keyListsMax {
		return nil, errors.New("the chain of key lists is too long")
	}
	present := t
	for _, note := range keyLists {
		text, signatures, err := splitNote(note)
		parts := keyListForm.FindStringSubmatch(text)
		if err != nil || parts == nil || parts[1] != t.cluster {
			return nil, errors.New("a list of keys is malformed, or of another cluster")
		}
		// The pattern admits only numbers that fit.
		number, _ := strconv.Atoi(parts[2])
		threshold, _ := strconv.Atoi(parts[3])
		if number <= t.number {
			continue
		}
		if number != present.number+1 {
			return nil, fmt.Errorf("no signed list of keys follows list %d", present.number)
		}
		if err := present.checkSigners(text, signatures, len(present.keys)/2+1); err != nil {
			return nil, err
		}
		if present, err = newTrust(t.cluster, number, threshold, strings.Split(parts[4], "\n")); err != nil {
			return nil, err
		}
	}
	return present, nil
}
