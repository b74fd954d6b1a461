package envelopedb

import (
	"strings"
	"testing"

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
