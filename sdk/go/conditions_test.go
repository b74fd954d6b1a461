package envelopedb

import (
	"encoding/json"
	"math/big"
	"strings"
	"testing"
	"time"
)

func refusalOf(where Where) string {
	if err := checkFilter(where, 0); err != nil {
		return err.Message
	}
	return ""
}

func TestEveryQueryRefusesADecodedObjectAsACondition(t *testing.T) {
	var body Where
	if err := json.Unmarshal([]byte(`{"token": {"gt": ""}}`), &body); err != nil {
		t.Fatal(err)
	}
	bucket, query := Bucket[string, any]{}, Query[string]{Where: body}
	_, ofPage := bucket.Page(t.Context(), query)
	_, ofCount := bucket.CountFound(t.Context(), query)
	_, ofSum := bucket.Sum(t.Context(), query, "n")
	_, ofNearest := bucket.Nearest(t.Context(), "v", []float32{1}, NearestOptions[string]{Where: body})
	for _, err := range []error{ofPage, ofCount, ofSum, ofNearest} {
		if err == nil || !strings.Contains(err.Error(), `write Is{"gt":""}`) {
			t.Errorf("the error is %v", err)
		}
	}
}

func TestOnlyAnIsHasOperators(t *testing.T) {
	type bound struct {
		Gt string `json:"gt"`
	}
	var boxed any = map[string]any{"gt": ""}
	objects := []any{boxed, &boxed, Where{"gt": ""}, map[string]string{"gt": ""}, &bound{}, json.RawMessage(`{"gt":""}`)}
	for _, token := range objects {
		one := Where{"token": token}
		for _, where := range []Where{one, {"$not": one}, {"$or": []Where{one}}, {"$and": []any{map[string]any(one)}}} {
			if !strings.Contains(refusalOf(where), "is a plain map") || refusalOf(Trusted(where)) != "" {
				t.Errorf("%#v gives %q, and %q if it is trusted", where, refusalOf(where), refusalOf(Trusted(where)))
			}
		}
		beside := Trusted(Where{"n": Where{"gt": 1}})
		beside["token"] = token
		check(t, strings.Contains(refusalOf(beside), "on token"), "true")
	}
	cyclic := Where{}
	cyclic["$not"] = cyclic
	for _, where := range []Where{{"$not": Is{"eq": 1}}, {"a": Is(nil)}, {"a": Is{"ne": nil}}, cyclic, Trusted(cyclic)} {
		check(t, refusalOf(where) != "", "true")
	}
	type name string
	values := []any{name("a"), uint8(1), big.NewInt(1), json.Number("1e999"), Where{"eq": "a"}, Is{"in": []int{1}}}
	for _, value := range values {
		check(t, refusalOf(Where{"a": value}), "")
	}
}

func TestATimeIsRefusedWithTheFormatThatSorts(t *testing.T) {
	now := time.Now()
	for _, at := range []any{now, &now, Is{"gte": now}, Is{"in": []time.Time{now}}, Where{"eq": &now}} {
		for _, where := range []Where{{"at": at}, Trusted(Where{"$or": []Where{{"at": at}}})} {
			check(t, strings.Contains(refusalOf(where), "2006-01-02T15:04:05.000Z"), "true")
		}
	}
}
