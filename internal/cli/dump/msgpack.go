package dump

import (
	"encoding/json"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/table/tagged"
)

// decodeMessagePack returns the JSON value of a record with each MessagePack map or array replaced by its form in
// package tagged. That is how package types stores structs, maps and slices. Other MessagePack values are left alone,
// because they cannot be told from short binary strings.
func decodeMessagePack(value []byte) ([]byte, error) {
	// MessagePack is not valid UTF-8, so only the texts that are objects can hold it.
	switch value[0] {
	case '[':
		return decodeElements(value)
	case '{':
		var binary text
		if binary.UnmarshalJSON(value) != nil {
			return decodeMembers(value)
		}
		if decoded, codec := tagged.Codec("").AppendJSON(nil, []byte(binary)); codec == tagged.Msgpack {
			return console.Marshal(json.RawMessage(decoded)) // escapes all control characters
		}
	}
	return value, nil
}

// decodeElements applies decodeMessagePack to the elements of a JSON array.
func decodeElements(array []byte) ([]byte, error) {
	var elements []json.RawMessage
	if err := json.Unmarshal(array, &elements); err != nil {
		return nil, err
	}
	for i, element := range elements {
		decoded, err := decodeMessagePack(element)
		if err != nil {
			return nil, err
		}
		elements[i] = decoded
	}
	return console.Marshal(elements)
}

// decodeMembers applies decodeMessagePack to the members of a JSON object, such as a stream.
func decodeMembers(object []byte) ([]byte, error) {
	members, err := tagged.Members(object)
	if err != nil {
		return nil, err
	}
	out := []byte{'{'}
	for i, member := range members {
		decoded, err := decodeMessagePack(member.Value)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			out = append(out, ',')
		}
		out = tagged.AppendString(out, []byte(member.Name))
		out = append(out, ':')
		out = append(out, decoded...)
	}
	return append(out, '}'), nil
}
