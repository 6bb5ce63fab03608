package dump

import (
	"fmt"
	"regexp"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/msgpack"
)

// binaryText matches the JSON form of a text that is not valid UTF-8. It cannot match inside a JSON string, where
// quotes are escaped.
var binaryText = regexp.MustCompile(`\{"base64":"[^"]*"\}`)

// decodeMessagePack returns the JSON value of a record with each MessagePack map or array replaced by its JSON
// form. That is how package types stores structs, maps and slices. Other MessagePack values are left alone, because
// they cannot be told from short binary strings.
func decodeMessagePack(value []byte) []byte {
	return binaryText.ReplaceAllFunc(value, func(match []byte) []byte {
		var t text
		var v any
		if t.UnmarshalJSON(match) != nil || msgpack.Decode([]byte(t), &v) != nil {
			return match
		}
		switch v.(type) {
		case map[string]any, map[any]any, []any:
			if b, err := console.Marshal(forJSON(v)); err == nil {
				return b
			}
		}
		return match
	})
}

// forJSON converts the map keys in v to strings, and its strings and byte slices to binary-safe texts.
func forJSON(v any) any {
	switch v := v.(type) {
	case string:
		return text(v)
	case []byte:
		return text(v)
	case []any:
		for i, e := range v {
			v[i] = forJSON(e)
		}
	case map[string]any:
		for k, e := range v {
			v[k] = forJSON(e)
		}
	case map[any]any:
		named := make(map[string]any, len(v))
		for k, e := range v {
			named[fmt.Sprint(k)] = forJSON(e)
		}
		return named
	}
	return v
}
