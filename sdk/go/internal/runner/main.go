// The runner executes the steps of the drivers' contract, which sdk/contract/README.md describes. It uses only the
// public API, and is built in a project of its own.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"math"
	"math/big"
	"os"
	"strconv"
	"strings"
	"time"

	edb "envelopedb"
)

type step struct {
	Op, Client, Bucket, Codec, Keys, Read, Name, Watch, Since, Field string
	Function, After, Before, Until                                   string
	OrderBy                                                          any
	Parts                                                            map[string]part
	IncludeMissing                                                   *bool
	User, Password, Token, CA, Trust, By, IfVersion                  string
	Nodes, Args                                                      []string
	Level                                                            edb.Level
	Settings                                                         edb.Settings
	Where                                                            edb.Where
	Key, Prefix, Start, End                                          any
	List                                                             []any
	Value, IfValue, Rewrite                                          json.RawMessage
	Fields                                                           [][2]json.RawMessage
	Vector                                                           []float32
	Steps                                                            []step
	Interfere                                                        *step
	TimeoutMs, StaleMs, TTLMs, ExpiresAtMs                           int64
	Limit, Take, Count, K, Tasks, Times                              int
	IfAbsent, IfPresent, KeepTTL, Verify, Atomic, Reverse            bool
	Fail, Previous, Unique, Scan, Transactional                      bool
}

type object = map[string]any

type watch struct {
	next  func(count int) (any, error)
	close func()
}

var (
	clients = map[string]*edb.DB{}
	watches = map[string]watch{}
	errOwn  = errors.New("the function gives up")
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var s step
		if err := input.Decode(&s); err == io.EOF {
			return
		} else {
			must(0, err)
		}
		ok, err := execute(context.Background(), s, nil)
		result := object{"ok": ok}
		if failure := new(edb.Error); errors.As(err, &failure) {
			result = object{"error": object{"code": string(failure.Code), "retry": failure.Retry, "message": failure.Message, "results": ok}}
		} else {
			must(0, err)
		}
		must(0, output.Encode(result))
	}
}

func milliseconds(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

func execute(ctx context.Context, s step, tx *edb.Tx) (any, error) {
	if s.TimeoutMs > 0 && s.Op != "watch" {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, milliseconds(s.TimeoutMs))
		defer cancel()
	}
	switch db := clients[s.Client]; s.Op {
	case "connect":
		return nil, connect(ctx, s)
	case "close":
		return nil, db.Close()
	case "createBucket":
		return nil, db.CreateBucket(ctx, s.Bucket, s.Settings)
	case "dropBucket":
		return nil, db.DropBucket(ctx, s.Bucket)
	case "emptyBucket":
		return nil, db.EmptyBucket(ctx, s.Bucket)
	case "listBuckets":
		return db.Buckets(ctx)
	case "transaction":
		return transaction(ctx, db, s)
	case "countUp":
		return countUp(ctx, db, s)
	case "next":
		return watches[s.Watch].next(s.Count)
	case "unwatch":
		watches[s.Watch].close()
		return nil, nil
	}
	for _, key := range append([]any{s.Key, s.Prefix, s.Start, s.End}, s.List...) {
		switch key.(type) {
		case []any:
			return withKeys[edb.Tuple](ctx, s, tx)
		case object:
			return withKeys[[]byte](ctx, s, tx)
		}
	}
	return withKeys[string](ctx, s, tx)
}

func connect(ctx context.Context, s step) (err error) {
	config := edb.Config{Nodes: s.Nodes, User: s.User, Password: s.Password, Token: s.Token, Timeout: milliseconds(s.TimeoutMs)}
	if s.CA != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM([]byte(s.CA))
	}
	if s.Trust != "" {
		config.Trust = []byte(s.Trust)
	}
	clients[s.Client], err = edb.Connect(ctx, config)
	return err
}

func transaction(ctx context.Context, db *edb.DB, s step) (any, error) {
	attempts, results := 0, []any{}
	err := db.Transact(ctx, func(ctx context.Context, tx *edb.Tx) error {
		attempts, results = attempts+1, []any{}
		for i, one := range s.Steps {
			result, err := execute(ctx, one, tx)
			if err != nil {
				return err
			}
			if one.Op == "put" {
				result = nil
			}
			if results = append(results, result); s.Interfere != nil && attempts == 1 && i == 0 {
				must(execute(ctx, *s.Interfere, nil))
			}
		}
		if s.Fail {
			return errOwn
		}
		return nil
	})
	if err == errOwn {
		return "rolled back", nil
	}
	return object{"attempts": attempts, "results": results}, err
}

func countUp(ctx context.Context, db *edb.DB, s step) (any, error) {
	counters, key := edb.Open[string, int64](db, s.Bucket), s.Key.(string)
	add := func() (count int64, err error) {
		if !s.Transactional {
			return counters.Increment(ctx, key, 1)
		}
		err = db.Transact(ctx, func(ctx context.Context, tx *edb.Tx) error {
			if count, err = counters.In(tx).Get(ctx, key); err != nil && err != edb.ErrNotFound {
				return err
			}
			count++
			_, err = counters.In(tx).Put(ctx, key, count)
			return err
		})
		return count, err
	}
	counts, ends := make([]int64, s.Tasks*s.Times), make(chan error)
	for task := range s.Tasks {
		go func() {
			var err error
			for i := 0; i < s.Times && err == nil; i++ {
				counts[task*s.Times+i], err = add()
			}
			ends <- err
		}()
	}
	var err error
	for range s.Tasks {
		err = errors.Join(err, <-ends)
	}
	return counts, err
}

// fromJSON turns a key or a part of a tuple into its Go value.
func fromJSON(given any) any {
	switch given := given.(type) {
	case []any:
		tuple := edb.Tuple{}
		for _, part := range given {
			tuple = append(tuple, fromJSON(part))
		}
		return tuple
	case object:
		if digits, has := given["hex"].(string); has {
			return must(hex.DecodeString(digits))
		}
		if digits, has := given["bigint"].(string); has {
			integer, _ := new(big.Int).SetString(digits, 10)
			return integer
		}
		return must(strconv.ParseFloat(given["float"].(string), 64))
	case float64:
		if given == float64(int32(given)) {
			return int(given)
		}
	}
	return given
}

// toJSON turns a value, a tuple or the result of a call into the contract's form.
func toJSON(value any) any {
	switch value := value.(type) {
	case edb.Tuple:
		return toJSON([]any(value))
	case []any:
		list := []any{}
		for _, item := range value {
			list = append(list, toJSON(item))
		}
		return list
	case []byte:
		return object{"hex": hex.EncodeToString(value)}
	case *big.Int:
		return object{"bigint": value.String()}
	case int64:
		return strconv.FormatInt(value, 10)
	case edb.Version:
		return strconv.FormatUint(uint64(value), 10)
	case float64:
		if math.IsInf(value, 0) {
			return object{"float": strings.TrimPrefix(strconv.FormatFloat(value, 'g', -1, 64), "+") + "inity"}
		}
	}
	return value
}

func keyIn[K edb.Key](given any) (key K) {
	if given == nil {
		return key
	}
	if text, isText := given.(string); isText {
		if stored, wantsBytes := any([]byte(text)).(K); wantsBytes {
			return stored
		}
	}
	return fromJSON(given).(K)
}

func keyOut(s step, key any) any {
	stored, _ := key.([]byte)
	switch key := key.(type) {
	case string:
		stored = []byte(key)
	case edb.Tuple:
		stored = must(key.Bytes())
	}
	switch s.Keys {
	case "bytes":
		return toJSON(stored)
	case "tuple":
		return toJSON(must(edb.ParseTuple(stored)))
	}
	return string(stored)
}

// valueIn gives JSON to the driver as Go's maps, slices and numbers.
func valueIn[V any](given json.RawMessage) (value V) {
	if stored, wantsBytes := any(&value).(*[]byte); wantsBytes {
		*stored = fromJSON(valueIn[any](given)).([]byte)
	} else {
		must(0, json.Unmarshal(given, &value))
	}
	return value
}

// exact is an untyped JSON value that keeps integers of 64 bits.
type exact struct{ value any }

func (e *exact) UnmarshalJSON(text []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(&e.value)
}

func (e exact) MarshalJSON() ([]byte, error) { return json.Marshal(e.value) }
