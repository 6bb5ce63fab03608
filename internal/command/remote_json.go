package command

import (
	"context"
	"errors"
	"strings"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/jsondoc/jsonpath"
	"github.com/residedb/reside/internal/engine"
)

// A JSONPath is the path of a typed handle. It has the meaning of RFC 9535 on every server.
type JSONPath struct {
	text            []byte
	portable        bool // see jsonpath.Path
	selectsElements bool
}

// JSONRoot is the path "$". Unlike a call of ParseJSONPath, it does not link the parser.
var JSONRoot = JSONPath{text: []byte("$"), portable: true}

// ParseJSONPath parses path, which may be a legacy path. The error matches ErrJSONPath.
func ParseJSONPath(path string) (JSONPath, error) {
	p, err := parseJSONPath([]byte(path), jsonpath.Standard)
	if err != nil {
		return JSONPath{}, err
	}
	if !p.Portable && p.Singular() {
		if text, ok := portableSpelling(p); ok {
			return JSONPath{text, true, p.SelectsElements()}, nil
		}
	}
	return JSONPath{[]byte(jsonpath.Normalize([]byte(path))), p.Portable, p.SelectsElements()}, nil
}

// portableSpelling returns the singular path p in brackets, and reports whether it then means the same in Redis.
func portableSpelling(p jsonpath.Path) (text []byte, ok bool) {
	text = p.Bracketed()
	p, _ = jsonpath.Parse(text, jsonpath.Standard)
	return text, p.Portable
}

// Run runs c with the path p and the other arguments in a. Of the items in the result, the caller may use only numbers.
//
// If Redis could give another result than Reside, Run sends the path in a form that only Reside accepts. If the server
// rejects it, the Remote runs the command in another way; see Request.PathRejected. This needs no knowledge
// of the server, which may be behind a proxy or change in a failover.
func (p *JSONPath) Run(ctx context.Context, t *Target, c *Def[JSONArgs, JSONResult], a JSONArgs) (JSONResult, error) {
	a.Path = p.text
	mayRound := c == JSONNumIncrBy && p.selectsElements // see checkArithmetic
	if t.Remote != nil && (!p.portable || mayRound) {
		a.Path = []byte(jsonpath.StandardOnly(string(p.text)))
	}
	if c == JSONGet {
		a.Values = [][]byte{a.Path}
	} else {
		a.measure()
	}
	return Value(ctx, t, c, a.Key, a)
}

var (
	errJSONSyntax = error(arg.Error{Code: "ERR", Text: "JSON Path error", Kind: ErrJSONPath,
		Message: "the server does not support the syntax of the JSON path"})
	errJSONNoMatch = error(arg.Error{Code: "ERR", Text: "Path does not exist", Kind: ErrJSONPath,
		Message: "JSON path has no suitable match"})
	errJSONPacked = error(arg.Error{Code: "ERR", Text: "bad object type", Kind: ErrJSONPath,
		Message: "Redis cannot merge into an element of an array of numbers; use Set"})
)

// jsonReplies maps the beginnings of the error replies of RedisJSON and valkey-json, without ERR, to the errors of a
// local store. The rest of a reply varies, and may quote the path with its values.
var jsonReplies = [...]struct {
	prefix string
	err    error
}{
	{"Existing key has wrong Redis type", engine.ErrWrongType},
	{"WRONGTYPE Not a JSON document key", engine.ErrWrongType},
	{"Error occurred at position", errJSONSyntax},
	{"Error occurred on position", errJSONSyntax},
	{"JSON Path error", errJSONSyntax},
	{"SYNTAXERR ", errJSONSyntax},
	{"Path does not exist", errJSONNoMatch},
	{"Path '$", errJSONNoMatch},
	{"NONEXISTENT ", errJSONNoMatch},
	{"wrong static path", errJSONStatic},
	{"bad object", errJSONPacked},
	{tooDeep, errJSONDepth},
}

// JSONReplyError returns the error of a local store that corresponds to err, the result of a JSON command on a remote
// server, or err itself if there is none. ParseError cannot do this, because a script may raise the same texts.
func JSONReplyError(err error) error {
	// A local error would claim that nothing has changed, which is not so after a commit that has partly run.
	var reply arg.Error
	if !errors.As(err, &reply) || errors.Is(err, ErrUnknown) {
		return err
	}
	text := strings.TrimPrefix(reply.Code+" "+reply.Text, "ERR ")
	for _, known := range jsonReplies {
		if strings.HasPrefix(text, known.prefix) {
			return known.err
		}
	}
	return err
}

// PathRejected reports whether err, the result of q, means that the server lacks the syntax of q's JSON path.
func (q *Request) PathRejected(err error) bool {
	return err != nil && q.Info.Group == "json" && JSONReplyError(err) == errJSONSyntax
}

// AsScript returns a request that has the result of q, for which PathRejected is true, without a copy of the document.
// It returns nil unless q adds to one array element.
func (q *Request) AsScript() *Request {
	if q.Info.Name != "json.numincrby" {
		return nil
	}
	args := q.Commands[0]
	p, err := jsonpath.Parse(args[2], jsonpath.Standard)
	if err != nil || !p.Singular() {
		return nil
	}
	path, ok := portableSpelling(p)
	if !ok {
		return nil
	}
	script := *q
	script.Script = addToElementScript.Lua()
	script.Commands = [][][]byte{{[]byte("evalsha"), []byte(script.Script.SHA), []byte("1"), args[1], path, args[3]}}
	return &script
}
