// This file has the totals, sums, minima, maxima and averages over the matches of a query.

package envelopedb

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"strings"

	"envelopedb/internal/wire"
)

// The functions of the request Aggregate.
const (
	functionSum     = 1
	functionMin     = 2
	functionMax     = 3
	functionAverage = 4
)

// A Group has the result for the matches with one value in a field. Groups are listed in the order of their values.
type Group[R any] struct {
	// Value is a string, a [json.Number] or a bool.
	Value  any
	Result R
}

// A Part is one total of [Bucket.Totals]. Set Count, or name a field in one of Sum, Average, Min and Max.
type Part struct {
	Count                  bool
	Sum, Average, Min, Max string
	// By gives a result for each value of this field, or with Ranges or Unit for each of its ranges or periods.
	By string
	// Ranges are ascending numbers or times. The Value of a range is its lower bound, which it includes, and nil for
	// the first.
	Ranges []any
	// Unit is "hour", "day", "week", "month" or "year". By is then a time, or a number of milliseconds. The Value of a
	// period is its start, such as "2027-01-09T00:00:00+01:00". The default of TimeZone is "UTC".
	Unit, TimeZone string
	// Top keeps only so many groups with the highest results, highest first.
	Top int
}

// A Total is the result of a [Part]: Groups if it has By, and otherwise Result. Numbers are of the type [json.Number].
type Total struct {
	Result any
	Groups []Group[any]
}

// sent returns the part as the node takes it.
func (p Part) sent() any {
	type bins struct {
		Field    string `json:"field"`
		Ranges   []any  `json:"ranges,omitempty"`
		Unit     string `json:"unit,omitempty"`
		TimeZone string `json:"timeZone,omitempty"`
	}
	fields := map[string]any{"count": p.Count, "sum": p.Sum, "average": p.Average, "min": p.Min, "max": p.Max, "by": p.By, "top": p.Top}
	maps.DeleteFunc(fields, func(_ string, value any) bool { return value == false || value == "" || value == 0 })
	if p.Ranges != nil || p.Unit != "" || p.TimeZone != "" {
		fields["by"] = bins{p.By, p.Ranges, p.Unit, p.TimeZone}
	}
	return fields
}

// Totals computes several named parts over all matches of the query, in one pass and at one moment.
func (b Bucket[K, V]) Totals(ctx context.Context, q Query[K], parts map[string]Part) (map[string]Total, error) {
	sent := make(map[string]any, len(parts))
	for name, part := range parts {
		sent[name] = part.sent()
	}
	text, cause := json.Marshal(sent)
	if cause != nil {
		return nil, invalid("JSON cannot hold the parts: %w", cause)
	}
	reply, err := b.matches(ctx, newRequest(wire.Totals, reads, wire.Totaled, b.name, string(text)), q.unpaged())
	if err != nil {
		return nil, err
	}
	totals := make(map[string]Total, len(reply.Parts))
	for _, part := range reply.Parts {
		if totals[part.Name], err = totalOf(part); err != nil {
			return nil, err
		}
	}
	return totals, nil
}

func totalOf(part wire.Part) (total Total, err *Error) {
	total.Groups = make([]Group[any], len(part.Values))
	for i, result := range part.Results {
		// The suffix marks a sum of large integers, for JavaScript.
		result = strings.TrimSuffix(result, "n")
		if i < len(part.Values) {
			err = cmp.Or(err, decodeExactly(part.Values[i], &total.Groups[i].Value), decodeExactly(result, &total.Groups[i].Result))
		} else {
			err = cmp.Or(err, decodeExactly(result, &total.Result))
		}
	}
	return total, err
}

// Sum adds the numbers in a field exactly, and gives 0 if there is none. Like [Bucket.CountFound], it takes all matches
// of the query, and so do the other aggregates.
func (b Bucket[K, V]) Sum(ctx context.Context, q Query[K], field string) (json.Number, error) {
	return aggregate[json.Number](ctx, b, q, functionSum, field)
}

// Min returns the first value of a field in the order of OrderBy: a string, a [json.Number] or a bool. It is nil if no
// match has a value.
func (b Bucket[K, V]) Min(ctx context.Context, q Query[K], field string) (any, error) {
	return aggregate[any](ctx, b, q, functionMin, field)
}

// Max is like [Bucket.Min], but returns the last value.
func (b Bucket[K, V]) Max(ctx context.Context, q Query[K], field string) (any, error) {
	return aggregate[any](ctx, b, q, functionMax, field)
}

// Average returns the mean of the numbers in a field, or nil if there is none.
func (b Bucket[K, V]) Average(ctx context.Context, q Query[K], field string) (*float64, error) {
	return aggregate[*float64](ctx, b, q, functionAverage, field)
}

// SumBy returns the [Bucket.Sum] for each value of the field by.
func (b Bucket[K, V]) SumBy(ctx context.Context, q Query[K], field, by string) ([]Group[json.Number], error) {
	return aggregateBy[json.Number](ctx, b, q, functionSum, field, by)
}

// MinBy returns the [Bucket.Min] for each value of the field by.
func (b Bucket[K, V]) MinBy(ctx context.Context, q Query[K], field, by string) ([]Group[any], error) {
	return aggregateBy[any](ctx, b, q, functionMin, field, by)
}

// MaxBy returns the [Bucket.Max] for each value of the field by.
func (b Bucket[K, V]) MaxBy(ctx context.Context, q Query[K], field, by string) ([]Group[any], error) {
	return aggregateBy[any](ctx, b, q, functionMax, field, by)
}

// AverageBy returns the [Bucket.Average] for each value of the field by.
func (b Bucket[K, V]) AverageBy(ctx context.Context, q Query[K], field, by string) ([]Group[*float64], error) {
	return aggregateBy[*float64](ctx, b, q, functionAverage, field, by)
}

func aggregate[R any, K Key, V any](ctx context.Context, b Bucket[K, V], q Query[K], function int, field string) (result R, _ error) {
	reply, err := b.matches(ctx, newRequest(wire.Aggregate, reads, wire.Aggregated, b.name, function, field, nil), q.unpaged())
	if err == nil {
		err = decodeExactly(reply.Text, &result)
	}
	return result, err.orNil()
}

func aggregateBy[R any, K Key, V any](ctx context.Context, b Bucket[K, V], q Query[K], function int, field, by string) ([]Group[R], error) {
	reply, err := b.matches(ctx, newRequest(wire.Aggregate, reads, wire.Aggregated, b.name, function, field, by), q.unpaged())
	if err != nil {
		return nil, err
	}
	groups := make([]Group[R], len(reply.Groups))
	for i, one := range reply.Groups {
		if err := cmp.Or(decodeExactly(one.Value, &groups[i].Value), decodeExactly(one.Result, &groups[i].Result)); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

// decodeExactly keeps the digits of a number that it stores in an interface.
func decodeExactly(text string, into any) *Error {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return invalid("the result cannot be decoded: %w", err)
	}
	return nil
}
