// This file has the steps for pages and aggregates.

package main

import (
	"context"
	"encoding/json"

	edb "envelopedb"
)

func queryOf[K edb.Key](s step) edb.Query[K] {
	q := edb.Query[K]{
		Where: edb.Trusted(s.Where), Reverse: s.Reverse, IncludeMissing: s.IncludeMissing, Limit: s.Limit,
		After: s.After, Before: s.Before, Until: s.Until, Prefix: keyIn[K](s.Prefix), Scan: s.Scan,
	}
	q.OrderBy, _ = s.OrderBy.(string)
	fields, _ := s.OrderBy.([]any)
	for _, one := range fields {
		switch one := one.(type) {
		case string:
			q.OrderByFields = append(q.OrderByFields, edb.Order{Field: one})
		case object:
			q.OrderByFields = append(q.OrderByFields, edb.Order{Field: one["field"].(string), Reverse: one["reverse"] == true})
		}
	}
	return q
}

func textOrNull(text string) any {
	if text == "" {
		return nil
	}
	return text
}

func page[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) (any, error) {
	found, err := b.Page(ctx, queryOf[K](s))
	keys := []any{}
	for _, entry := range found.Entries {
		keys = append(keys, keyOut(s, entry.Key))
	}
	return object{"keys": keys, "cursor": textOrNull(found.Cursor), "previous": textOrNull(found.Previous), "index": textOrNull(found.Index), "examined": found.Examined}, err
}

func groupsOut[R any](groups []edb.Group[R], err error) (any, error) {
	pairs := [][2]any{}
	for _, group := range groups {
		pairs = append(pairs, [2]any{group.Value, group.Result})
	}
	return pairs, err
}

func aggregate[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) (any, error) {
	q, name := queryOf[K](s), s.Function
	if s.By != "" {
		name += "By"
	}
	switch name {
	case "sum":
		return b.Sum(ctx, q, s.Field)
	case "min":
		return b.Min(ctx, q, s.Field)
	case "max":
		return b.Max(ctx, q, s.Field)
	case "average":
		return b.Average(ctx, q, s.Field)
	case "sumBy":
		return groupsOut(b.SumBy(ctx, q, s.Field, s.By))
	case "minBy":
		return groupsOut(b.MinBy(ctx, q, s.Field, s.By))
	case "maxBy":
		return groupsOut(b.MaxBy(ctx, q, s.Field, s.By))
	case "averageBy":
		return groupsOut(b.AverageBy(ctx, q, s.Field, s.By))
	}
	panic("unknown function " + s.Function)
}

type part struct {
	edb.Part
	By json.RawMessage
}

func totals[K edb.Key, V any](ctx context.Context, s step, b edb.Bucket[K, V]) (any, error) {
	parts := map[string]edb.Part{}
	for name, one := range s.Parts {
		bins := struct {
			*edb.Part
			Field *string
		}{&one.Part, &one.Part.By}
		if one.By != nil && json.Unmarshal(one.By, &one.Part.By) != nil && json.Unmarshal(one.By, &bins) != nil {
			panic("unknown groups " + string(one.By))
		}
		parts[name] = one.Part
	}
	found, err := b.Totals(ctx, queryOf[K](s), parts)
	results := object{}
	for name, total := range found {
		if results[name] = total.Result; parts[name].By != "" {
			results[name], _ = groupsOut(total.Groups, nil)
		}
	}
	return results, err
}
