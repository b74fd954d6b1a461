// This file decides what may stand in a filter. Only an Is has operators, so a value from a request cannot become one.

package envelopedb

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"time"
)

// filterDepthMax is deeper than the node allows, so it only stops a filter that contains itself.
const filterDepthMax = 100

// Where maps the paths of fields to values or to conditions, all of which must hold:
//
//	Where{"city": "Oslo", "age": Is{"gte": 18}}
type Where map[string]any

// Is maps operators to their operands. Only the operands may come from outside, so never decode a request into it.
type Is map[string]any

// Trusted copies a stored filter, and makes an [Is] of each of its conditions. Never put a value from a request into
// its argument. Add such values to the result.
func Trusted(where Where) Where {
	return withMarks(where, 0).(Where)
}

func withMarks(filter any, depth int) any {
	if depth > filterDepthMax {
		return filter
	}
	switch parts := unwrapped(filter).(type) {
	case []any:
		for at, part := range parts {
			parts[at] = withMarks(part, depth+1)
		}
		return parts
	case map[string]any:
		for name, given := range parts {
			if isLogical(name) {
				parts[name] = withMarks(given, depth+1)
			} else if operators, isObject := unwrapped(given).(map[string]any); isObject {
				parts[name] = Is(operators)
			}
		}
		return Where(parts)
	}
	return filter
}

func isLogical(name string) bool { return name == "$and" || name == "$or" || name == "$not" }

// checkFilter refuses the conditions that could find other values than the program means. The node checks the rest.
func checkFilter(filter any, depth int) *Error {
	if depth > filterDepthMax {
		return invalid("the filter is nested too deeply")
	}
	switch parts := unwrapped(filter).(type) {
	case Is:
		return invalid(`a filter names its fields; write Where{"field": Is{…}}`)
	case []any:
		for _, part := range parts {
			if err := checkFilter(part, depth+1); err != nil {
				return err
			}
		}
	case map[string]any:
		for name, given := range parts {
			var err *Error
			if isLogical(name) {
				err = checkFilter(given, depth+1)
			} else {
				err = checkCondition(name, given)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func checkCondition(name string, given any) (err *Error) {
	switch condition := unwrapped(given).(type) {
	case Is:
		if len(condition) == 0 {
			return invalid("the condition on %.64s has no operator; leave it out", name)
		}
		for _, operand := range condition {
			operands, isList := unwrapped(operand).([]any)
			if !isList {
				operands = []any{operand}
			}
			for _, one := range operands {
				err = cmp.Or(err, checkOperand(name, one))
			}
		}
		return err
	case map[string]any:
		// A plain "eq" finds no more than its value would.
		if operand, has := condition["eq"]; has && len(condition) == 1 {
			return checkOperand(name, operand)
		}
		shown, _ := json.Marshal(condition)
		return invalid("the condition on %.64s is a plain map; for operators write Is%.200s, or Trusted(filter) for a "+
			"stored filter; use neither on a map from a request", name, shown)
	default:
		return checkOperand(name, condition)
	}
}

func checkOperand(name string, operand any) *Error {
	switch unwrapped(operand).(type) {
	case nil:
		// A missing parameter of a request is nil, and must not find the values that lack a token.
		return invalid(`the condition on %.64s is nil; write Is{"exists": false} to find values without it, or true for the others`, name)
	case time.Time:
		return invalid(`the condition on %.64s has a time.Time, whose text does not sort; store and compare `+
			`t.UTC().Format("2006-01-02T15:04:05.000Z")`, name)
	}
	return nil
}

// unwrapped returns a value as JSON sees it, one level deep: any kind of object as a new map[string]any, and any kind
// of list as a new []any. An Is and a time.Time keep their types.
func unwrapped(given any) any {
	value := reflect.ValueOf(given)
	switch given.(type) {
	case nil, string, bool, int, int64, float64, Is, time.Time:
		return given
	case *time.Time:
	case json.Marshaler, encoding.TextMarshaler:
		return decoded(given)
	}
	switch kind := value.Kind(); {
	case kind == reflect.Pointer && !value.IsNil() && value.Elem().Kind() != reflect.Interface:
		return unwrapped(value.Elem().Interface())
	case kind == reflect.Map && value.Type().Key().Kind() == reflect.String:
		fields := make(map[string]any, value.Len())
		for name, field := range value.Seq2() {
			fields[name.String()] = field.Interface()
		}
		return fields
	case kind == reflect.Array, kind == reflect.Slice && !value.IsNil() && value.Type().Elem().Kind() != reflect.Uint8:
		items := make([]any, value.Len())
		for at := range items {
			items[at] = value.Index(at).Interface()
		}
		return items
	}
	return decoded(given)
}

// decoded returns what the node would read. A value that JSON cannot hold stays as it is, and its encoding fails later.
func decoded(given any) (read any) {
	text, err := json.Marshal(given)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err != nil || decoder.Decode(&read) != nil {
		return given
	}
	return read
}
