package records

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"os"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// An editor replaces the text "old" in the field Edited of an export's records by "new".
type editor func(t *testing.T, export string) string

var editors = map[string]editor{
	"float64": editAsFloats,
	"jq":      program("jq", `if .value.Edited == "old" then .value.Edited = "new" else . end`),
	"node": program("node", "-e", `for (const line of fs.readFileSync(0, "utf8").trimEnd().split("\n")) {
		const r = JSON.parse(line)
		if (r.value?.Edited === "old") r.value.Edited = "new"
		console.log(JSON.stringify(r))
	}`),
	"python": program("python3", "-c", `import json, sys
for line in sys.stdin.buffer:
    r = json.loads(line)
    if r.get("value", {}).get("Edited") == "old":
        r["value"]["Edited"] = "new"
    print(json.dumps(r))`),
}

func program(name string, args ...string) editor {
	return func(t *testing.T, export string) string {
		if _, err := exec.LookPath(name); err != nil && os.Getenv("CI") == "" {
			t.Skipf("%s is not installed; .ci/run requires it", name)
		}
		var notes strings.Builder
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Stdin = strings.NewReader(export)
		cmd.Stderr = &notes
		out, err := cmd.Output()
		require.NoError(t, err, &notes)
		return string(out)
	}
}

// editAsFloats reads every number as a float64, and writes it without a fraction or an exponent where it can.
func editAsFloats(t *testing.T, export string) string {
	var out bytes.Buffer
	d := jsontext.NewDecoder(strings.NewReader(export))
	e := jsontext.NewEncoder(&out, jsontext.EscapeForHTML(true))
	for {
		token, err := d.ReadToken()
		if err == io.EOF {
			return out.String()
		}
		require.NoError(t, err)
		switch {
		case token.Kind() == '0':
			x := must(strconv.ParseFloat(token.String(), 64))
			err = e.WriteValue(strconv.AppendFloat(nil, x, 'f', -1, 64))
		case token.Kind() == '"' && token.String() == "old":
			err = e.WriteToken(jsontext.String("new"))
		case token.Kind() == '"':
			err = e.WriteToken(jsontext.String(token.String()))
		default:
			err = e.WriteToken(token)
		}
		require.NoError(t, err)
	}
}

// A sample is a table of random records. Those with odd keys are to be edited.
type sample struct {
	typ     reflect.Type
	codec   tagged.Codec
	schema  *storage.Schema
	records []untyped.Record
}

const (
	sampleLen     = 20
	sampleCounter = 1<<60 + 100
)

var sampleName = handles.TableName{Name: "items"}

func newSample(g generator) sample {
	s := sample{typ: g.recordType(), codec: tagged.Msgpack}
	l := layout.For(s.typ, nil)
	if g.isJSON {
		s.codec = tagged.JSON
		l = layout.For(s.typ, reflect.TypeFor[types.JSON[int]]())
	}
	s.schema = &storage.Schema{Version: storage.FormatVersion, Key: tuple.Int, Next: storage.FirstIndex}
	s.schema.Types = s.schema.Types.Add(l, nil)
	for i := range int64(sampleLen) {
		v := reflect.New(s.typ)
		g.fill(v.Elem(), 0)
		v.Elem().Field(0).SetString([]string{"kept", "old"}[i%2])
		s.records = append(s.records, untyped.Record{Key: tuple.AppendInt(nil, i<<50+i), Value: s.encode(v)})
	}
	return s
}

func (s sample) encode(p reflect.Value) []byte {
	if s.codec == tagged.JSON {
		return must(marshal.AppendJSON(nil, p.Interface()))
	}
	return must(msgpack.Append(nil, p.Interface(), msgpack.Store))
}

func (s sample) decode(t *testing.T, record []byte) reflect.Value {
	p := reflect.New(s.typ)
	decode := msgpack.Decode
	if s.codec == tagged.JSON {
		decode = json.Unmarshal
	}
	require.NoError(t, decode(record, p.Interface()))
	return p
}

// requireEdited checks the table in dir. It compares encodings, which tell -0 from 0 and the types in an interface.
func (s sample) requireEdited(t *testing.T, dir string) {
	inStore(t, dir, func(db *store.Store) {
		table := must(untyped.Open(t.Context(), db, sampleName))
		require.EqualValues(t, sampleLen, table.Len)
		require.EqualValues(t, int64(sampleCounter), table.Counter)
		for i, r := range s.records {
			want := s.decode(t, r.Value)
			want.Elem().Field(0).SetString([]string{"kept", "new"}[i%2])
			got := s.decode(t, must(table.Get(t.Context(), r.Key))[0].Value)
			require.Equal(t, string(s.encode(want)), string(s.encode(got)), "%s", table.AppendLine(nil, r))
		}
	})
}

func inStore(t *testing.T, dir string, use func(*store.Store)) {
	s := must(store.Open(dir, store.Options{}))
	defer func() { require.NoError(t, s.Close()) }()
	use(s)
}

// run calls a command with the given standard input, and returns its output.
func run(t *testing.T, input string, command func(*Options) error) string {
	var out strings.Builder
	o := Options{Console: &console.Console{In: strings.NewReader(input), Out: &out, Err: io.Discard}}
	require.NoError(t, command(&o))
	return out.String()
}

func TestEditedExportChangesOnlyTheEditedField(t *testing.T) {
	testenv.Sequential(t)
	for name, edit := range editors {
		t.Run(name, func(t *testing.T) {
			rounds := testenv.Long(500, testenv.Short(6, 2))
			if name == "float64" {
				rounds *= 4
			}
			r := testenv.Rand(t, len(name))
			for round := range rounds {
				checkEdit(t, newSample(generator{r, round%2 == 1}), edit)
			}
		})
	}
}

func checkEdit(t *testing.T, s sample, edit editor) {
	ctx := t.Context()
	dir := t.TempDir()
	inStore(t, dir, func(db *store.Store) {
		require.NoError(t, untyped.New(db, sampleName, s.schema, s.codec).Put(ctx, s.records, sampleCounter))
	})
	export := run(t, "", func(o *Options) error { return o.Export(ctx, dir, sampleName.Name, "-") })
	require.NotContains(t, export, `"mismatch"`, "the check must accept what the type writes")
	edited := edit(t, export)

	for place, unchanged := range map[string]int{dir: sampleLen / 2, t.TempDir(): 0} {
		result := run(t, edited, func(o *Options) error { return o.Import(ctx, place, sampleName.Name, "-", Allow{}) })
		require.Equal(t, fmt.Sprintf("%d records written, %d unchanged, 0 expired\n", sampleLen-unchanged, unchanged), result)
		s.requireEdited(t, place)
	}
}

func TestImportAllocatesLittleForEachElement(t *testing.T) {
	type record struct {
		List []int
		Any  any
	}
	const n = 200_000
	list := "[" + strings.Repeat("0,", n-1) + "0]"
	l := layout.For(reflect.TypeFor[record](), nil)
	checker := (*layout.Description)(nil).Add(l, nil).Checker()
	form := tagged.Form{Codec: tagged.Msgpack, Root: checker.Root()}
	old := must(form.Encode(form.Codec, []byte(`{"List":[1],"Any":[1]}`)))
	text := []byte(`{"List":` + list + `,"Any":` + list + `}`)

	allocated := testenv.Allocated(func() {
		value := must(form.Encode(form.Codec, text))
		require.NoError(t, checker.Check(old, value, nil))
		require.NoError(t, checker.CheckOmitted(old, value))
	})
	require.Less(t, allocated, int64(20*len(text)))
}

// FuzzTypes checks that the types in a header, which the user can edit, make no record panic.
func FuzzTypes(f *testing.F) {
	f.Add(`{"codecs":["msgpack","json"],"aliases":{"L":"Old"},"notes":{"S":"number"},"fields":{"":"struct","L":"list",
		"L[]":"struct","P":"struct:A+B","P.A":"float32|int8","M":"map","M[key]":"int64","M[]":"any","S":"string"}}`,
		`{"L":[{"S":1},{"L":[]}],"P":[1,2],"M":{"$map":[[1,2.0]]}}`, `{"Old":[{}],"P":[],"M":{"1":[]}}`)
	f.Fuzz(func(t *testing.T, description, first, second string) {
		var d layout.Description
		if json.Unmarshal([]byte(description), &d) != nil || !json.Valid([]byte(first)) || !json.Valid([]byte(second)) {
			return
		}
		checker := d.Checker()
		for _, codec := range []tagged.Codec{tagged.Msgpack, tagged.JSON} {
			form := tagged.Form{Codec: codec, Root: checker.Root()}
			old, err1 := form.Encode(codec, []byte(first))
			changed, err2 := form.Encode(codec, []byte(second))
			if err1 != nil || err2 != nil {
				continue
			}
			_ = checker.Check(old, changed, nil)
			_ = checker.CheckOmitted(old, changed)
			require.NoError(t, checker.Check(old, old, nil))
			require.NoError(t, checker.CheckOmitted(old, old))
			text, _ := form.Append(nil, changed)
			require.True(t, json.Valid(text), "%s", text)
		}
	})
}
