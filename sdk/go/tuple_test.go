package envelopedb

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

const seed = 1

func ExampleTuple() {
	key, _ := Tuple{"orders", 2026, true}.Bytes()
	fmt.Printf("%x\n", key)
	fmt.Println(ParseTuple(key))
	// Output:
	// 026f72646572730021c09fa8000000000027
	// [orders 2026 true] <nil>
}

func TestTuplesReadBackAndDamageDoesNotPanic(t *testing.T) {
	random := rand.New(rand.NewPCG(seed, 0))
	for range 5_000 {
		var tuple Tuple
		for range 1 + random.IntN(4) {
			integer := new(big.Int).Lsh(big.NewInt(random.Int64N(1000)-500), random.UintN(90))
			text := "\x00a\x00\x00é"[:random.IntN(5)]
			parts := []any{text, []byte(text + "\xff"), random.NormFloat64(), integer, text == ""}
			tuple = append(tuple, parts[random.IntN(len(parts))])
		}
		key, _ := tuple.Bytes()
		if back, err := ParseTuple(key); err != nil || fmt.Sprint(back) != fmt.Sprint(tuple) {
			t.Fatalf("seed %d: %v became %v, %v", seed, tuple, back, err)
		}
		key[random.IntN(len(key))] = byte(random.IntN(0x30))
		ParseTuple(key[:1+random.IntN(len(key))])
	}
}

func TestTuplePartsThatWouldChangeAreRefused(t *testing.T) {
	for _, part := range []any{nil, (*big.Int)(nil), int64(1<<53 + 1), uint64(1 << 60), math.NaN(), "\xff", Tuple{1}} {
		if _, err := (Tuple{part}).Bytes(); !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("%#v: %v", part, err)
		}
	}
}
