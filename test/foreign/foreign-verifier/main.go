// Checks proofs of EnvelopeDB with the libraries of others, following docs/internals/proof-formats.md.
// It reads {"trust": …, "cases": [{"proof": …, "earlier": checkpoint}]} and prints "ok" or the reason for each case.
package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	ics23 "github.com/cosmos/ics23/go"
	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
	"golang.org/x/mod/sumdb/note"
)

type trust struct {
	Threshold int
	Keys      []string
}

type document struct {
	Integrity, Note          string
	Key, Value               []byte
	Number, TimeMs, ExpiryMs uint64
	Path                     [][]byte
	Consistency              struct{ Path [][]byte }
}

// open checks the signatures of a note, and returns its second line and its root.
func (t trust) open(signed string) (string, []byte, error) {
	var verifiers []note.Verifier
	for _, key := range t.Keys {
		verifier, err := note.NewVerifier(key)
		if err != nil {
			return "", nil, err
		}
		verifiers = append(verifiers, verifier)
	}
	opened, err := note.Open([]byte(signed), note.VerifierList(verifiers...))
	if err != nil {
		return "", nil, err
	}
	if len(opened.Sigs) < t.Threshold {
		return "", nil, errors.New("too few signers")
	}
	lines := strings.Split(opened.Text, "\n")
	root, err := base64.StdEncoding.DecodeString(lines[2])
	return lines[1], root, err
}

func (t trust) checkpoint(signed string) (uint64, []byte, error) {
	line, root, err := t.open(signed)
	if err != nil {
		return 0, nil, err
	}
	size, err := strconv.ParseUint(line, 10, 64)
	return size, root, err
}

func (t trust) checkLedger(d document, earlier string) error {
	size, root, err := t.checkpoint(d.Note)
	if err != nil {
		return err
	}
	valueHash := sha256.Sum256(d.Value)
	record := bytes.Join([][]byte{binary.BigEndian.AppendUint64(nil, d.TimeMs), valueHash[:], d.Key}, nil)
	hasher := rfc6962.DefaultHasher
	if proof.VerifyInclusion(hasher, d.Number, size, hasher.HashLeaf(record), d.Path, root) != nil {
		return errors.New("not included")
	}
	earlierSize, earlierRoot, err := t.checkpoint(earlier)
	if err != nil {
		return err
	}
	if proof.VerifyConsistency(hasher, earlierSize, size, d.Consistency.Path, earlierRoot, root) != nil {
		return errors.New("not consistent")
	}
	return nil
}

func (t trust) checkState(d document) error {
	_, root, err := t.open(d.Note)
	if err != nil {
		return err
	}
	value := append(binary.BigEndian.AppendUint64(nil, d.ExpiryMs), d.Value...)
	existence := &ics23.ExistenceProof{Key: d.Key, Value: value, Leaf: ics23.SmtSpec.LeafSpec}
	keyHash := sha256.Sum256(d.Key)
	for at, sibling := range d.Path {
		if sibling == nil {
			sibling = make([]byte, sha256.Size)
		}
		step := &ics23.InnerOp{Hash: ics23.HashOp_SHA256, Prefix: []byte{1}}
		if depth := len(d.Path) - 1 - at; keyHash[depth/8]<<(depth%8)&0x80 != 0 {
			step.Prefix = append(step.Prefix, sibling...)
		} else {
			step.Suffix = sibling
		}
		existence.Path = append(existence.Path, step)
	}
	commitment := &ics23.CommitmentProof{Proof: &ics23.CommitmentProof_Exist{Exist: existence}}
	if !ics23.VerifyMembership(ics23.SmtSpec, root, commitment, d.Key, value) {
		return errors.New("not a member")
	}
	return nil
}

func main() {
	var input struct {
		Trust trust
		Cases []struct {
			Proof   document
			Earlier string
		}
	}
	if err := json.NewDecoder(os.Stdin).Decode(&input); err != nil {
		log.Fatal(err)
	}
	for _, one := range input.Cases {
		var err error
		if one.Proof.Integrity == "ledger" {
			err = input.Trust.checkLedger(one.Proof, one.Earlier)
		} else {
			err = input.Trust.checkState(one.Proof)
		}
		if err == nil {
			fmt.Println("ok")
		} else {
			fmt.Println(err)
		}
	}
}
