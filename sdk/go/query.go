// This file has indexes and queries. The node checks their options, which travel as JSON.

package envelopedb

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"iter"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"envelopedb/internal/wire"
)

const (
	// A loop may be left early, so its pages begin small and then double.
	firstPageEntries = 128
	pageEntriesMax   = 2048
	indexPollMax     = 500 * time.Millisecond
	indexReady       = 2
	// A loop remembers so many keys until its client writes to the bucket, and then all further ones.
	unwrittenKeysMax = 10_000
)

// An Order is one field of [Query].OrderByFields.
type Order struct {
	Field   string `json:"field"`
	Reverse bool   `json:"reverse,omitempty"`
}

// A Query selects JSON values by their fields.
type Query[K Key] struct {
	Where Where `json:"where,omitempty"`
	// OrderBy names the field that sorts the values. "$relevance" puts the best hits of a search first.
	OrderBy string `json:"orderBy,omitempty"`
	// OrderByFields sorts by up to eight fields, and then by key. It is refused beside OrderBy.
	OrderByFields []Order `json:"-"`
	// Reverse turns the whole order around.
	Reverse bool `json:"reverse,omitempty"`
	// Values that lack a field of the order come last. IncludeMissing leaves them out if it points to false, as
	// new(bool) does.
	IncludeMissing *bool `json:"includeMissing,omitempty"`
	// Limit is the most entries. 0 means all for Find, and 100 for FindPage.
	Limit int `json:"limit,omitempty"`
	// After is a cursor from FindPage.
	After string `json:"after,omitempty"`
	// Before is the [Page].Previous of a later page. It gives a single page, so Find refuses it.
	Before string `json:"before,omitempty"`
	// Until is a [Page].Cursor with which the entries end. A page then has no default limit, and its own Cursor is
	// empty only if it has reached Until. It is refused beside Before.
	Until string `json:"until,omitempty"`
	// Prefix finds only keys that begin with it. A tuple matches whole parts.
	Prefix K `json:"-"`
	// Index names the only index that may be used.
	Index string `json:"index,omitempty"`
	// Scan allows reading all keys if no index fits.
	Scan     bool `json:"scan,omitempty"`
	KeysOnly bool `json:"keysOnly,omitempty"`
}

// takesMissing follows the prefixes of a find or a count. It tells the node that this driver expects an order to keep
// the values that lack its field.
const takesMissing = true

// matches sends a request about the matches of a query.
func (b Bucket[K, V]) matches(ctx context.Context, r *request, q Query[K], last ...any) (*wire.Reply, *Error) {
	if err := checkFilter(q.Where, 0); err != nil {
		return nil, err
	}
	if len(q.OrderByFields) == 0 {
		return b.query(ctx, r, q, q.Prefix, last...)
	}
	if q.OrderBy != "" {
		return nil, invalid("a query has OrderBy or OrderByFields, not both")
	}
	options := struct {
		Query[K]
		OrderBy []Order `json:"orderBy"`
	}{q, q.OrderByFields}
	return b.query(ctx, r, options, q.Prefix, last...)
}

// unpaged returns the query for all its matches.
func (q Query[K]) unpaged() Query[K] {
	q.Limit, q.After, q.Before, q.Until = 0, "", "", ""
	return q
}

// query appends the options, the prefixes and the last fields to a request, and sends it.
func (b Bucket[K, V]) query(ctx context.Context, r *request, options any, prefix K, last ...any) (*wire.Reply, *Error) {
	text, jsonErr := JSON[any]{}.Encode(options)
	if jsonErr != nil {
		return nil, invalid("the options are not JSON: %w", jsonErr)
	}
	stored, err := boundBytes(prefix)
	if err != nil {
		return nil, err
	}
	prefixes := []any{}
	if len(stored) > 0 {
		prefixes = append(prefixes, stored)
		if isTuple[K]() {
			// The node then matches only whole parts.
			if text = text[:len(text)-1]; len(text) > 1 {
				text = append(text, ',')
			}
			text = append(text, `"prefix":true}`...)
		}
	}
	r.fields = append(append(r.fields, string(text), prefixes), last...)
	r.bucket, r.scope = b.name, wholeBucket
	return b.outside(ctx, "queries or indexes", r)
}

// writeCounts has the number of a client's writes to each bucket.
type writeCounts struct {
	mutex sync.Mutex
	of    map[string]int
}

func (w *writeCounts) add(bucket string, count int) int {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.of == nil {
		w.of = map[string]int{}
	}
	w.of[bucket] += count
	return w.of[bucket]
}

func (b Bucket[K, V]) find(ctx context.Context, q Query[K]) (*wire.Reply, *Error) {
	return b.matches(ctx, newRequest(wire.Find, reads, wire.Found, b.name), q, takesMissing)
}

// Find iterates over the results of a query, page by page. It fails with [ErrNoIndex] if no index fits. An error ends
// the loop, except for one about a key or value that cannot be decoded.
func (b Bucket[K, V]) Find(ctx context.Context, query Query[K]) iter.Seq2[Entry[K, V], error] {
	return func(yield func(Entry[K, V], error) bool) {
		if query.Before != "" {
			yield(Entry[K, V]{}, invalid("Before gives a single page, so Find refuses it; call Page"))
			return
		}
		q, left := query, query.Limit
		if left == 0 {
			left = math.MaxInt
		}
		// A value that this client moves ahead in the index would be met again.
		seen, writeCount := map[string]bool{}, b.db.written.add(b.name, 0)
		for size := firstPageEntries; ; size = min(2*size, pageEntriesMax) {
			q.Limit = min(left, size)
			page, err := b.find(ctx, q)
			if err != nil {
				yield(Entry[K, V]{}, err)
				return
			}
			page.Entries = slices.DeleteFunc(page.Entries, func(one wire.Entry) bool { return seen[string(one.Key)] })
			if len(seen) >= unwrittenKeysMax && writeCount == b.db.written.add(b.name, 0) {
				clear(seen)
			}
			for _, one := range page.Entries {
				seen[string(one.Key)] = true
			}
			if left -= len(page.Entries); !b.yieldAll(page.Entries, q.KeysOnly, yield) || page.Text == "" || left <= 0 {
				return
			}
			q.After = page.Text
		}
	}
}

// A Page is one page of a query.
type Page[K Key, V any] struct {
	Entries []Entry[K, V]
	// Cursor is the [Query].After of the next page. Only an empty cursor marks the end.
	Cursor string
	// Previous is the [Query].Before of the previous page. It is empty on the first page.
	Previous string
	// Index is the index that was used. It is empty if the keys were scanned.
	Index string
	// Examined is the number of values that were read for the page.
	Examined int64
}

// Page returns one page of a query, and tells how it was found.
func (b Bucket[K, V]) Page(ctx context.Context, q Query[K]) (Page[K, V], error) {
	found, failed := b.find(ctx, q)
	if failed != nil {
		return Page[K, V]{}, failed
	}
	entries := make([]Entry[K, V], len(found.Entries))
	for i, stored := range found.Entries {
		var err error
		if entries[i], err = b.entryOf(stored, q.KeysOnly); err != nil {
			return Page[K, V]{}, err
		}
	}
	return Page[K, V]{Entries: entries, Cursor: found.Text, Previous: found.Previous, Index: found.Index, Examined: found.Int}, nil
}

// FindPage returns only the entries and the cursor of [Bucket.Page].
func (b Bucket[K, V]) FindPage(ctx context.Context, q Query[K]) (entries []Entry[K, V], cursor string, err error) {
	page, err := b.Page(ctx, q)
	return page.Entries, page.Cursor, err
}

// CountFound returns the number of results of a query, whatever its Limit, After and Before.
func (b Bucket[K, V]) CountFound(ctx context.Context, q Query[K]) (int64, error) {
	reply, err := b.matches(ctx, newRequest(wire.CountFound, reads, wire.Counted, b.name), q.unpaged(), takesMissing)
	if err != nil {
		return 0, err
	}
	return reply.Int, nil
}

// NearestOptions are the options of [Bucket.Nearest]. Those that a [Query] has too mean the same.
type NearestOptions[K Key] struct {
	// K is the number of results. The default is 10.
	K int `json:"k,omitempty"`
	// EfSearch is the number of candidates that the search considers.
	EfSearch int    `json:"efSearch,omitempty"`
	Where    Where  `json:"where,omitempty"`
	Prefix   K      `json:"-"`
	Index    string `json:"index,omitempty"`
	KeysOnly bool   `json:"keysOnly,omitempty"`
}

// A Neighbour is a result of [Bucket.Nearest].
type Neighbour[K Key, V any] struct {
	Entry[K, V]
	Distance float64
}

// Nearest returns the values whose vectors in an indexed field are nearest to this one, the nearest first.
func (b Bucket[K, V]) Nearest(ctx context.Context, field string, vector []float32, options NearestOptions[K]) (hits []Neighbour[K, V], err error) {
	if failed := checkFilter(options.Where, 0); failed != nil {
		return nil, failed
	}
	packed := make([]byte, 0, 4*len(vector))
	for _, number := range vector {
		packed = binary.LittleEndian.AppendUint32(packed, math.Float32bits(number))
	}
	reply, failed := b.query(ctx, newRequest(wire.Nearest, reads, wire.Neighbours, b.name, field, packed), options, options.Prefix)
	if failed != nil {
		return nil, failed
	}
	hits = make([]Neighbour[K, V], len(reply.Entries))
	for i, stored := range reply.Entries {
		hits[i].Distance = stored.Distance
		if hits[i].Entry, err = b.entryOf(stored, options.KeysOnly); err != nil {
			return nil, err
		}
	}
	return hits, nil
}

// A Field is a part of an index. An option that is zero has the node's default.
type Field struct {
	Path string `json:"-"`
	// Type is "string", "number", "boolean", "searchable", "words" or "vector".
	Type string `json:"type"`
	// IgnoreCase and Separator, which splits the text into several values, belong to a string.
	IgnoreCase bool   `json:"-"`
	Separator  string `json:"separator,omitempty"`
	// Weight tells how often each word of a searchable field counts for "$relevance".
	Weight int `json:"weight,omitempty"`
	// The other options belong to a vector. Metric is "cosine", "l2" or "ip", and Algorithm is "hnsw" or "flat".
	Dimensions     int    `json:"dimensions,omitempty"`
	Metric         string `json:"metric,omitempty"`
	Algorithm      string `json:"algorithm,omitempty"`
	M              int    `json:"m,omitempty"`
	EfConstruction int    `json:"efConstruction,omitempty"`
	EfSearch       int    `json:"efSearch,omitempty"`
}

// An Index defines an index over the JSON values of a bucket.
type Index[K Key] struct {
	Fields []Field
	// Unique refuses a write whose fields equal those of another key, with [ErrDuplicate].
	Unique bool
	// Prefix covers only the keys that begin with it.
	Prefix K
}

// orderedFields is a JSON object that keeps the order of the index.
type orderedFields []Field

func (fields orderedFields) MarshalJSON() ([]byte, error) {
	members := make([]string, len(fields))
	for i, field := range fields {
		options := struct {
			Field
			CaseSensitive *bool `json:"caseSensitive,omitempty"`
		}{Field: field}
		if field.IgnoreCase {
			options.CaseSensitive = new(bool)
		}
		member, err := json.Marshal(map[string]any{field.Path: options})
		if err != nil {
			return nil, err
		}
		members[i] = string(member[1 : len(member)-1])
	}
	return []byte("{" + strings.Join(members, ",") + "}"), nil
}

// CreateIndex creates an index, and waits until it is ready or the context ends. The build continues in that case.
// An index of the same name and definition is no error.
func (b Bucket[K, V]) CreateIndex(ctx context.Context, name string, index Index[K]) error {
	options := map[string]any{"fields": orderedFields(index.Fields), "unique": index.Unique}
	// A build may take hours and continues without this client, so Close waits for only one timeout.
	limited, cancel := b.db.limited(ctx)
	defer cancel()
	call := b.db.calls.begin(limited, false)
	defer b.db.calls.end(call)
	ctx = b.db.calls.within(ctx, call)
	// An equal definition changes nothing, so the request may be repeated like a read.
	reply, err := b.query(ctx, newRequest(wire.CreateIndex, reads, wire.Indexes, b.name, name), options, index.Prefix)
	for pause := 2 * time.Millisecond; err == nil; pause = min(2*pause, indexPollMax) {
		at := slices.IndexFunc(reply.Indexes, func(one wire.Index) bool { return one.Name == name })
		if at < 0 {
			return failure(ErrNoIndex, RetryNever, "the index %q was dropped during its build", name)
		}
		switch built := reply.Indexes[at]; {
		case built.State == indexReady:
			return nil
		case strings.HasPrefix(built.Error, "a value has at most "):
			return failure(ErrTooLarge, RetryNever, "%s", built.Error)
		case built.Error != "":
			return failure(ErrDuplicate, RetryDecide, "%s", built.Error)
		}
		sleep(ctx, pause)
		reply, err = b.db.perform(ctx, newRequest(wire.ListIndexes, reads, wire.Indexes, b.name))
	}
	return err
}

// IndexInfo describes an index that exists.
type IndexInfo struct {
	Name       string
	Definition json.RawMessage
	IsReady    bool
	Failure    string // Why its build has failed, or why a ready index searches slowly. Usually empty.
}

// Indexes lists the indexes of the bucket.
func (b Bucket[K, V]) Indexes(ctx context.Context) ([]IndexInfo, error) {
	reply, err := b.outside(ctx, "indexes", newRequest(wire.ListIndexes, reads, wire.Indexes, b.name))
	if err != nil {
		return nil, err
	}
	infos := make([]IndexInfo, len(reply.Indexes))
	for i, one := range reply.Indexes {
		infos[i] = IndexInfo{one.Name, json.RawMessage(one.Definition), one.State == indexReady, one.Error}
	}
	return infos, nil
}

// DropIndex removes an index.
func (b Bucket[K, V]) DropIndex(ctx context.Context, name string) error {
	_, err := b.outside(ctx, "indexes", newRequest(wire.DropIndex, administers, wire.Done, b.name, name))
	return err.orNil()
}
