package envelopedb

import (
	"context"
	"errors"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"envelopedb/internal/wire"
)

func TestBatchKeepsAReusedBuffer(t *testing.T) {
	buffer := []byte("a")
	batch := Bucket[string, []byte]{codec: Bytes{}}.Batch().Put("k", buffer)
	buffer[0] = 'b'
	if kept := string(batch.ops[0].fields[2].([]byte)); kept != "a" {
		t.Fatalf("the batch holds %q", kept)
	}
}

func TestFirstErrorsNameTheirRemedy(t *testing.T) {
	remedies := map[string]string{
		"NO_BUCKET": "CreateBucket", "BUCKET_EXISTS": "ErrBucketExists", "INVALID_ARGUMENT": "ConfigureBucket",
	}
	for code, remedy := range remedies {
		err := errorIn(&wire.Reply{Type: wire.Error, Code: code, Text: "its setting `changes` is off"})
		if !strings.Contains(err.Message, remedy) {
			t.Errorf("%v lacks %s", err, remedy)
		}
	}
}

func TestJSONRefusesOnlyValuesThatLoseAPart(t *testing.T) {
	type private struct{ name string }
	type named struct{ Name string }
	type guarded struct {
		sync.Mutex
		named
		cache   private
		Skipped error `json:"-"`
	}
	lost := []any{private{"a"}, []any{&private{}}, Where{"cause": errors.New("a")}, *big.NewInt(1), named{"\xff"}}
	for _, value := range lost {
		if stored, err := (JSON[any]{}).Encode(value); err == nil {
			t.Errorf("%#v is stored as %s", value, stored)
		}
	}
	whole := &guarded{named: named{"a"}, cache: private{"b"}, Skipped: errors.New("c")}
	for _, value := range []any{whole, time.Now(), big.NewInt(1), "\ufffd", `\ufffd`, (*private)(nil), []byte{0xff}} {
		if _, err := (JSON[any]{}).Encode([]any{value, struct{}{}}); err != nil {
			t.Errorf("%#v is refused: %v", value, err)
		}
	}
}

func TestANilPointerIsNoCondition(t *testing.T) {
	_, err := Bucket[string, any]{}.CountFound(context.Background(), Query[string]{Where: Where{"token": (*string)(nil)}})
	if !errors.Is(err, ErrInvalidArgument) {
		t.Fatalf("the error is %v", err)
	}
}

func TestATTLWithoutAUnitIsRefused(t *testing.T) {
	if TTL(3600).err == nil || TTL(time.Millisecond).err != nil {
		t.Fatal("only a TTL below a millisecond must be refused")
	}
}
