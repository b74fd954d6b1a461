// This file has the steps on the keys of a bucket.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"strconv"
	"time"

	edb "envelopedb"
)

func withKeys[K edb.Key](ctx context.Context, s step, tx *edb.Tx) (any, error) {
	db := clients[s.Client]
	switch s.Codec {
	case "text":
		return onBucket(ctx, s, edb.Open[K, string](db, s.Bucket).WithCodec(edb.Text{}).In(tx))
	case "bytes":
		return onBucket(ctx, s, edb.Open[K, []byte](db, s.Bucket).WithCodec(edb.Bytes{}).In(tx))
	}
	return onBucket(ctx, s, edb.Open[K, exact](db, s.Bucket).In(tx))
}

func converted[T any](value T, err error) (any, error) { return toJSON(value), err }

func found(result object, err error) (any, error) {
	if err == edb.ErrNotFound {
		return nil, nil
	}
	return result, err
}

func onBucket[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) (any, error) {
	b = b.WithLevel(s.Level).WithReadMode(map[string]edb.ReadMode{"lease": edb.Lease(), "follower": edb.Follower()}[s.Read])
	if s.StaleMs > 0 {
		b = b.WithReadMode(edb.Stale(milliseconds(s.StaleMs)))
	}
	key, prefix := keyIn[K](s.Key), keyIn[K](s.Prefix)
	keys := edb.Range[K]{Prefix: prefix, Start: keyIn[K](s.Start), End: keyIn[K](s.End), Reverse: s.Reverse, Limit: s.Limit}
	switch s.Op {
	case "get":
		get := b.Get
		if s.Verify {
			get = b.GetVerified
		}
		value, err := get(ctx, key)
		return found(object{"value": toJSON(value)}, err)
	case "getVersioned":
		seen, err := b.GetVersioned(ctx, key)
		result := object{"value": toJSON(seen.Value), "version": toJSON(seen.Version), "expiresAtMs": nil}
		if !seen.ExpiresAt.IsZero() {
			result["expiresAtMs"] = seen.ExpiresAt.UnixMilli()
		}
		return found(result, err)
	case "getMany":
		return getMany(ctx, s, b)
	case "put":
		return converted(b.Put(ctx, key, valueIn[V](s.Value), conditionOf(s, b), expiryOf(s)))
	case "delete":
		return b.Delete(ctx, key, conditionOf(s, b))
	case "increment":
		return converted(b.Increment(ctx, key, must(strconv.ParseInt(s.By, 10, 64))))
	case "expire":
		return b.Expire(ctx, key, expiryOf(s))
	case "persist":
		return b.Persist(ctx, key)
	case "call":
		return converted(b.Call(ctx, s.Name, key, s.Args...))
	case "batch":
		return batch(ctx, s, b)
	case "scan":
		return entries(s, b.Scan(ctx, keys))
	case "count":
		return b.Count(ctx, keys)
	case "watch":
		return nil, startWatch(ctx, s, b)
	case "createIndex":
		return nil, b.CreateIndex(ctx, s.Name, edb.Index[K]{Fields: fieldsOf(s), Unique: s.Unique})
	case "find":
		return entries(s, func(yield func(edb.Entry[K, V], error) bool) {
			for entry, err := range b.Find(ctx, queryOf[K](s)) {
				if err == nil && s.Rewrite != nil {
					_, err = b.Put(ctx, entry.Key, valueIn[V](s.Rewrite))
				}
				if !yield(entry, err) {
					return
				}
			}
		})
	case "page":
		return page(ctx, s, b)
	case "countFound":
		return b.CountFound(ctx, queryOf[K](s))
	case "totals":
		return totals(ctx, s, b)
	case "aggregate":
		return aggregate(ctx, s, b)
	case "nearest":
		hits, err := b.Nearest(ctx, s.Field, s.Vector, edb.NearestOptions[K]{K: s.K, Where: edb.Trusted(s.Where)})
		list := []object{}
		for _, hit := range hits {
			list = append(list, object{"key": keyOut(s, hit.Key), "value": toJSON(hit.Value), "distance": hit.Distance})
		}
		return list, err
	}
	panic("unknown step " + s.Op)
}

func conditionOf[K edb.Key, V any](s step, b edb.Bucket[K, V]) edb.Condition {
	switch {
	case s.IfAbsent:
		return edb.IfAbsent()
	case s.IfPresent:
		return edb.IfPresent()
	case s.IfVersion != "":
		return edb.IfVersion(edb.Version(must(strconv.ParseUint(s.IfVersion, 10, 64))))
	case s.IfValue != nil:
		return b.IfValue(valueIn[V](s.IfValue))
	}
	return edb.Condition{}
}

func expiryOf(s step) edb.Expiry {
	switch {
	case s.TTLMs != 0:
		return edb.TTL(milliseconds(s.TTLMs))
	case s.ExpiresAtMs != 0:
		return edb.ExpiresAt(time.UnixMilli(s.ExpiresAtMs))
	case s.KeepTTL:
		return edb.KeepTTL()
	}
	return edb.Expiry{}
}

func fieldsOf(s step) (fields []edb.Field) {
	for _, pair := range s.Fields {
		field := edb.Field{Path: valueIn[string](pair[0])}
		if json.Unmarshal(pair[1], &field.Type) != nil {
			must(0, json.Unmarshal(pair[1], &field))
		}
		fields = append(fields, field)
	}
	return fields
}

func getMany[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) (any, error) {
	var keys []K
	for _, key := range s.List {
		keys = append(keys, keyIn[K](key))
	}
	values, err := b.GetMany(ctx, keys...)
	list := make([]object, len(values))
	for i, value := range values {
		if value != nil {
			list[i] = object{"value": toJSON(*value)}
		}
	}
	return list, err
}

func entries[K edb.Key, V any](s step, all iter.Seq2[edb.Entry[K, V], error]) (any, error) {
	list := []object{}
	for entry, err := range all {
		if err != nil {
			return nil, err
		}
		if list = append(list, object{"key": keyOut(s, entry.Key), "value": toJSON(entry.Value)}); len(list) == s.Take {
			break
		}
	}
	return list, nil
}

func batch[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) (any, error) {
	batch := b.Batch()
	for _, one := range s.Steps {
		switch key := keyIn[K](one.Key); one.Op {
		case "put":
			batch.Put(key, valueIn[V](one.Value), conditionOf(one, b), expiryOf(one))
		case "delete":
			batch.Delete(key, conditionOf(one, b))
		case "increment":
			batch.Increment(key, must(strconv.ParseInt(one.By, 10, 64)))
		case "check":
			batch.Check(key, conditionOf(one, b))
		}
	}
	run := batch.Send
	if s.Atomic {
		run = batch.Commit
	}
	results, err := run(ctx)
	list := make([]any, len(results))
	for i, result := range results {
		list[i] = object{"delete": result.Existed, "increment": toJSON(result.Sum)}[s.Steps[i].Op]
		if failure := new(edb.Error); errors.As(result.Err, &failure) {
			list[i] = object{"error": string(failure.Code)}
		}
	}
	return list, err
}

func startWatch[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) error {
	key := s.Key
	if key == nil {
		key = s.Prefix
	}
	watcher, err := b.Watch(ctx, keyIn[K](key), edb.WatchOptions{Prefix: s.Key == nil, Since: s.Since, Previous: s.Previous})
	if err != nil {
		return err
	}
	next := func(count int) (any, error) {
		var list []object
		for event, err := range watcher.Events() {
			if err != nil {
				return nil, err
			}
			shown := object{"type": event.Type, "key": keyOut(s, event.Key), "version": toJSON(event.Version), "token": event.Token}
			shown["value"], shown["previous"] = nil, nil
			if event.Type == edb.EventPut {
				shown["value"] = toJSON(event.Value)
			}
			if event.Previous != nil {
				shown["previous"] = toJSON(*event.Previous)
			}
			if list = append(list, shown); len(list) == count {
				break
			}
		}
		return list, nil
	}
	watches[s.Watch] = watch{next, watcher.Close}
	return nil
}
