package proof

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
)

const seed = 1

// vectors returns the documents of the reference: a trust file, a head, a record that extends it, a head with a later
// list of keys, and three proofs of states.
func vectors(t *testing.T) (*Trust, [][]byte) {
	page, err := os.ReadFile("../../../../docs/internals/proof-formats.md")
	if err != nil {
		t.Skip("the vectors are only in the repository")
	}
	_, section, _ := bytes.Cut(page, []byte("\n## Test vectors"))
	var all [][]byte
	for _, block := range regexp.MustCompile("(?s)```json\n(.*?)```").FindAllSubmatch(section, -1) {
		all = append(all, block[1])
	}
	trust, err := ParseTrust(all[0])
	if err != nil {
		t.Fatal(err)
	}
	return trust, all
}

func parsed(answer []byte) (d document, asked Question) {
	json.Unmarshal(answer, &d)
	return d, Question{Bucket: d.Bucket, Key: d.Key, Nonce: bytes.Repeat([]byte{7}, NonceBytes)}
}

func TestAChangedProofFailsOrProvesTheSame(t *testing.T) {
	trust, all := vectors(t)
	random := rand.New(rand.NewPCG(seed, 0))
	for _, answer := range [][]byte{all[2], all[4], all[5], all[6]} {
		d, asked := parsed(answer)
		for round := range 200 {
			changed := bytes.Clone(answer)
			if round > 0 {
				changed[random.IntN(len(changed))] = answer[random.IntN(len(answer))]
			}
			proven, err := trust.Verify(changed, asked)
			if err != nil && round == 0 || err == nil && (!bytes.Equal(proven.Value, d.Value) || (proven.Value == nil) != (d.Value == nil)) {
				t.Fatalf("seed %d: %v for %s", seed, err, changed)
			}
		}
	}
}

func TestALedgerMustExtendTheEarlierHead(t *testing.T) {
	trust, all := vectors(t)
	first, _ := parsed(all[1])
	lines := strings.Split(first.Note, "\n")
	var root []byte
	json.Unmarshal([]byte(`"`+lines[2]+`"`), &root)
	_, asked := parsed(all[2])
	for size := range uint64(9) {
		for _, isFork := range []bool{false, true} {
			asked.After = &Head{lines[0], true, size, [32]byte(root), 0}
			if isFork {
				asked.After.Root[0]++
			}
			if _, err := trust.Verify(all[2], asked); (err == nil) != (size == 3 && !isFork) {
				t.Errorf("after %d records, fork %v: %v", size, isFork, err)
			}
		}
	}
}

func TestAStateMustNotBeOlderThanTheEarlierHead(t *testing.T) {
	trust, all := vectors(t)
	_, asked := parsed(all[4])
	proven, err := trust.Verify(all[4], asked)
	if err != nil {
		t.Fatal(err)
	}
	now := proven.Head.TimeMs
	for timeMs, holds := range map[uint64]bool{now - 1: true, now: true, now + 1: false} {
		asked.After = &Head{Origin: proven.Head.Origin, TimeMs: timeMs}
		if _, err := trust.Verify(all[4], asked); (err == nil) != holds {
			t.Errorf("a head of %d after one of %d: %v", now, timeMs, err)
		}
	}
}

func TestALaterListOfKeysCountsOnlyIfItIsSigned(t *testing.T) {
	trust, all := vectors(t)
	d, asked := parsed(all[2])
	later, _ := parsed(all[3])
	d.Note = later.Note
	text, signatures, _ := splitNote(later.KeyLists[0])
	oneSignature, _, _ := strings.Cut(signatures, "\n")
	for i, lists := range [][]string{later.KeyLists, nil, {text + "\n" + oneSignature + "\n"}} {
		d.KeyLists = lists
		answer, _ := json.Marshal(d)
		if _, err := trust.Verify(answer, asked); (err == nil) != (i == 0) {
			t.Errorf("chain %d: %v", i, err)
		}
	}
}

func TestAKeyIsNotItsOwnNeighbour(t *testing.T) {
	trust, all := vectors(t)
	d, asked := parsed(all[4])
	d.Neighbour = &struct{ KeyHash, ValueHash []byte }{hashOf(d.Key), hashOf(u64(d.ExpiryMs), d.Value)}
	d.Value = nil
	answer, _ := json.Marshal(d)
	if _, err := trust.Verify(answer, asked); err == nil {
		t.Error("a present key was proven absent")
	}
}
