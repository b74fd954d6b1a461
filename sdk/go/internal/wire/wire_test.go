package wire

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math/rand/v2"
	"os"
	"runtime"
	"testing"
)

const seed = 1

// goldenReplies returns frames that the server's own encoder wrote.
func goldenReplies(t testing.TB) (frames [][]byte) {
	file, err := os.ReadFile("../../../../test/wire/vectors/replies.golden.json")
	if err != nil {
		t.Skip("the vectors are only in the repository")
	}
	var vectors []struct{ Frame string }
	if err := json.Unmarshal(file, &vectors); err != nil {
		t.Fatal(err)
	}
	for _, vector := range vectors {
		frame, _ := hex.DecodeString(vector.Frame)
		frames = append(frames, frame)
	}
	return frames
}

func read(frame []byte) (*Reply, error) {
	kind, _, body, err := ReadFrame(bytes.NewReader(frame), ReplyBytesMax)
	if err != nil {
		return nil, err
	}
	return Decode(kind, body)
}

func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestRequestEqualsTheExampleOfTheReference(t *testing.T) {
	frame := AppendFrame(nil, Hello, 1, []any{1, 1, "sample", "1.0.0", nil, []any{"zstd", "deflate"}, true})
	want := "300000006400034a0100000001000000970101a673616d706c65a5312e302e30c092a47a737464a76465666c617465c3"
	if got := hex.EncodeToString(frame); got != want {
		t.Errorf("got %s", got)
	}
}

func TestGoldenRepliesAreReadUnlessCutOrChanged(t *testing.T) {
	for _, frame := range goldenReplies(t) {
		if _, err := read(frame); err != nil {
			t.Errorf("%x: %v", frame, err)
		}
		for at := range frame {
			changed := bytes.Clone(frame)
			changed[at] ^= 0x10
			_, changeErr := read(changed)
			_, cutErr := read(frame[:at])
			_, bodyErr := Decode(Type(frame[8]), frame[headerBytes:max(at, headerBytes)])
			if changeErr == nil || cutErr == nil || bodyErr == nil {
				t.Fatalf("%x was accepted with damage at %d", frame, at)
			}
		}
	}
}

func TestMutatedBodiesNeitherPanicNorAllocateMuch(t *testing.T) {
	frames, random := goldenReplies(t), rand.New(rand.NewPCG(seed, 0))
	// These bytes begin the largest arrays, maps, texts and binaries.
	leads := []byte{0xdd, 0xdf, 0xdb, 0xc6, 0xc9, 0xff, 0x9f, 0xc0}
	const rounds = 50_000
	allocated := allocatedBy(func() {
		for range rounds {
			frame := frames[random.IntN(len(frames))]
			kind, body := Type(frame[8]), bytes.Clone(frame[headerBytes:])
			for range 1 + random.IntN(3) {
				body[random.IntN(len(body))] = []byte{byte(random.Uint32()), leads[random.IntN(len(leads))]}[random.IntN(2)]
			}
			if random.IntN(8) == 0 {
				kind = Type(frames[random.IntN(len(frames))][8])
			}
			Decode(kind, body)
		}
	})
	if allocated > rounds*4096 {
		t.Errorf("seed %d: %d bytes for each body", seed, allocated/rounds)
	}
}

func TestClaimsOfSizeAreNotBelieved(t *testing.T) {
	header := binary.LittleEndian.AppendUint32(nil, ReplyBytesMax)
	if allocated := allocatedBy(func() { read(append(header, make([]byte, 100)...)) }); allocated > 1<<20 {
		t.Errorf("a cut frame allocated %d bytes", allocated)
	}
	nested := []any{[]any{}}
	for range depthMax {
		nested = []any{[]any{[]any{int(List), nested}}}
	}
	if _, err := read(AppendFrame(nil, List, 1, nested)); err == nil {
		t.Error("deeply nested lists were accepted")
	}
	leaders := append(binary.BigEndian.AppendUint32([]byte{0x95, 1, 1, 1, 0x90, 0xdd}, itemsMax+1), make([]byte, itemsMax+1)...)
	if _, err := Decode(Cluster, leaders); err == nil {
		t.Error("too long a list was accepted")
	}
}

func FuzzDecode(f *testing.F) {
	for _, frame := range goldenReplies(f) {
		f.Add(frame[8], frame[headerBytes:])
	}
	f.Fuzz(func(_ *testing.T, kind byte, body []byte) { Decode(Type(kind), body) })
}
