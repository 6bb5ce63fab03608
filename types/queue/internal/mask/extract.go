package mask

import (
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"net/url"
	"strings"
	"unicode/utf8"
)

// jobStrings holds the strings and byte slices of a job.
type jobStrings struct {
	values    []string
	documents []string // strings in MessagePack or JSON, whose contents are in the other lists
	names     []string // map keys that may be the names of struct fields
}

// extractStrings returns the strings of the job. ok is false if the job is too large.
func extractStrings(payload string, others []string) (data jobStrings, ok bool) {
	if len(payload) > maxSearchedBytes {
		return data, false
	}
	data.add(payload, 0)
	for _, value := range others {
		data.add(value, 0)
	}
	return data, !data.full()
}

func (d *jobStrings) full() bool {
	return len(d.values)+len(d.documents)+len(d.names) > maxSearchedStrings
}

// add adds a string that is nested in depth documents. The body of a webhook, for example, is JSON in MessagePack.
func (d *jobStrings) add(s string, depth int) {
	const maxDepth = 2
	if len(s) < 2 || d.full() {
		return
	}
	list := &d.values
	if depth < maxDepth && (d.addJSON(s, depth+1) || d.addMessagePack(s, depth+1)) {
		list = &d.documents
	}
	*list = append(*list, s)
	if !utf8.ValidString(s) {
		*list = append(*list, strings.ToValidUTF8(s[:min(len(s), 1024)], "")) // as the message was cleaned
	}
	if decoded, err := url.PathUnescape(s); err == nil && decoded != s {
		*list = append(*list, decoded)
	}
}

func (d *jobStrings) addKey(key string, depth int) {
	if strings.Trim(key, lowerLetters+upperLetters+"_") != "" {
		d.add(key, depth)
	} else if len(key) > 1 && !d.full() {
		d.names = append(d.names, key)
	}
}

// addJSON adds the strings in doc, and reports whether doc is a JSON object, array or string.
func (d *jobStrings) addJSON(doc string, depth int) bool {
	doc = strings.TrimSpace(doc)
	if doc == "" || !strings.ContainsAny(doc[:1], `{["`) || !json.Valid([]byte(doc)) {
		return false
	}
	decoder := jsontext.NewDecoder(strings.NewReader(doc), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for token, err := decoder.ReadToken(); err == nil && !d.full(); token, err = decoder.ReadToken() {
		if token.Kind() != '"' {
			continue
		}
		s := token.String()
		if outer, tokens := decoder.StackIndex(decoder.StackDepth()); outer == '{' && tokens%2 == 1 {
			d.addKey(s, depth)
			continue
		}
		d.add(s, depth)
		if decoded, err := base64.StdEncoding.DecodeString(s); err == nil { // the JSON form of a byte slice
			d.add(string(decoded), depth)
		}
	}
	return true
}
