package jsondoc

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func parse(t testing.TB, text string) Value {
	t.Helper()
	v, err := Parse([]byte(text), MaxDepth)
	require.NoError(t, err)
	return v
}

func textOf(v Value) string { return string(v.Append(nil)) }

func TestTextIsNormalizedAsInRedis(t *testing.T) {
	for text, want := range map[string]string{
		` { "z" : 1 , "a" : [ 1.0 , 2 ] } `:            `{"z":1,"a":[1.0,2]}`,
		`{"a":1,"b":2,"a":3}`:                          `{"a":3,"b":2}`,
		`[-0,0,1E2,1.50,-1e-7,0.00001,1e15,1e16]`:      `[-0.0,0,100.0,1.5,-1e-7,0.00001,1000000000000000.0,1e16]`,
		`[-9223372036854775808,9007199254740993]`:      `[-9223372036854775808,9007199254740993]`,
		`[18446744073709551615,18446744073709551616]`:  `[18446744073709551615,1.8446744073709552e19]`,
		`"\u00e9\ud83d\ude00\/\u0001\b\"\\` + "\x7f\"": `"é😀/\u0001\b\"\\` + "\x7f\"",
		`[[],{},null,true,false,""]`:                   `[[],{},null,true,false,""]`,
	} {
		require.Equal(t, want, textOf(parse(t, text)))
	}
}

func TestSyntaxErrors(t *testing.T) {
	for text, want := range map[string]string{
		``:          "EOF while parsing a value at line 1 column 0",
		`x`:         "expected value at line 1 column 1",
		`tru`:       "EOF while parsing a value at line 1 column 3",
		`foo`:       "expected ident at line 1 column 2",
		`{a:1}`:     "key must be a string at line 1 column 2",
		`{"a" 1}`:   "expected `:` at line 1 column 6",
		`{"a":1`:    "EOF while parsing an object at line 1 column 6",
		"[1,\n2 3]": "expected `,` or `]` at line 2 column 3",
		`[1,]`:      "trailing comma at line 1 column 4",
		`1 2`:       "trailing characters at line 1 column 3",
		`01`:        "invalid number at line 1 column 2",
		`1e999`:     "number out of range at line 1 column 5",
		`"a`:        "EOF while parsing a string at line 1 column 2",
		`"\x"`:      "invalid escape at line 1 column 3",
		`"\ud800"`:  "invalid escape at line 1 column 3",
		"\"\xff\"":  "invalid unicode code point at line 1 column 3",

		strings.Repeat("[", 1_000_000): "recursion limit exceeded at line 1 column 129",
	} {
		_, err := Parse([]byte(text), MaxDepth)
		require.EqualError(t, err, want)
	}
}

func TestStyle(t *testing.T) {
	s, v := Style{[]byte("-"), []byte("~"), []byte("!")}, parse(t, `{"a":[1,{}],"b":[]}`)
	text, ok := s.Append(nil, v, MaxSize)
	require.True(t, ok)
	require.Equal(t, `{~-"a":![~--1,~--{}~-],~-"b":![]~}`, string(text))

	s.Indent = make([]byte, 1000)
	text, _ = s.Append(nil, v, MaxSize)
	text, ok = s.Append(nil, v, int64(len(text)-1))
	require.False(t, ok)
	require.Empty(t, text)
}

// TestMerge runs the examples of RFC 7396.
func TestMerge(t *testing.T) {
	const unindexed = `"a":0,"b":0,"c":0,"d":0,"e":0,"f":0,"g":0,"h":0,"i":0,"j":0,"k":0,"l":0,"m":0,"n":0,"o":0,"p":0`
	for _, c := range [][3]string{
		{`{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`},
		{`{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`},
		{`{"a":"b"}`, `{"a":null}`, `{}`},
		{`{"a":"b"}`, `{"a":null,"b":1,"c":null}`, `{"b":1}`},
		{`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
		{`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
		{`{"a":[{"b":"c"}]}`, `{"a":[1,{"b":null}]}`, `{"a":[1,{"b":null}]}`},
		{`{"a":"foo"}`, `null`, `null`},
		{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
		{`[1,2]`, `{"a":"b","c":null}`, `{"a":"b"}`},
		{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
		{"{" + unindexed + "}", `{"q":0}`, "{" + unindexed + `,"q":0}`},
		{"{" + unindexed + `,"q":0}`, `{"q":null}`, "{" + unindexed + "}"},
	} {
		d := New(parse(t, c[0]))
		require.Equal(t, parse(t, c[2]).Size()-d.Root().Size(), MergeGrowth(d.Root(), parse(t, c[1])), c[1])
		for _, e := range AppendMerge(nil, nil, d.Root(), parse(t, c[1])) {
			d.Apply(e)
		}
		require.Equal(t, c[2], textOf(d.Root()))
	}
}

// randomEdit returns an edit at a random location in root, which may not fit it.
func randomEdit(rnd *rand.Rand, root Value, values []Value) Edit {
	e := Edit{Op: Op(rnd.IntN(int(reinsert))), Values: []Value{values[rnd.IntN(len(values))]}}
	v := root
	for v.Len() > 0 && rnd.IntN(3) > 0 {
		i := rnd.IntN(v.Len())
		e.At, v = e.At.Child(v, i), v.At(i)
	}
	switch {
	case e.Op == Put && (len(e.At) == 0 || rnd.IntN(2) == 0):
		e.At = e.At.Member(fmt.Sprint("m\"", rnd.IntN(50)))
	case e.Op == Cut:
		e.Values, e.Count = nil, rnd.IntN(3)
	}
	e.Index = rnd.IntN(v.Len() + 2)
	return e
}

// TestRandomEdits checks that edits keep the size exact, can be reverted, and do not affect clones or shared values.
func TestRandomEdits(t *testing.T) {
	rnd := testenv.Rand(t, 0)
	const shared = `["a\n",1.5,[1,[2]],{"a":{"b":[]},"c":"d"}]`
	values := parse(t, shared)
	for range testenv.Short(100, 20) {
		d := New(Empty(Object))
		var undo []Edit
		var texts []string
		clones := map[*Doc]string{}
		for range 300 {
			e := randomEdit(rnd, d.Root(), values.node().values)
			growth, ok := e.Growth(d.Root())
			if !ok {
				continue
			}
			before := d.Root().Size()
			texts = append(texts, textOf(d.Root()))
			if rnd.IntN(20) == 0 {
				clones[d.Clone()] = texts[len(texts)-1]
			}
			undo = append(undo, d.Apply(e))
			text := textOf(d.Root())
			reread := parse(t, text)
			require.True(t, d.Root().Size() == reread.Size() && Equal(reread, d.Root(), true), text)
			require.True(t, d.Root().Size() <= before+growth && int64(len(text)) <= d.Root().Size(), text)
		}
		for i := len(undo) - 1; i >= 0; i-- {
			d.Apply(undo[i])
			require.Equal(t, texts[i], textOf(d.Root()))
		}
		for c, text := range clones {
			require.Equal(t, text, textOf(c.Root()))
		}
	}
	require.Equal(t, shared, textOf(values))
}

func TestSizeFollowsTheHeap(t *testing.T) {
	testenv.Sequential(t)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, format := range []string{`[%[1]d.5]`, `{"id":%[1]d,"name":"user number %[1]d","tags":["red","green"]}`, `"member %[1]d":%[1]d`} {
		var items []string
		for i := range 50_000 {
			items = append(items, fmt.Sprintf(format, i))
		}
		text := "[" + strings.Join(items, ",") + "]"
		if format[0] == '"' {
			text = "{" + text[1:len(text)-1] + "}"
		}
		before := heap()
		v := parse(t, text)
		ratio := float64(v.Size()) / float64(heap()-before)
		require.True(t, ratio > 0.8 && (ratio < 1.25 || runtime.GOARCH == "386"), "%s: %.2f", format, ratio)
		runtime.KeepAlive([]any{v, items, text})
	}
}

func TestContainersHaveLittleSpareCapacity(t *testing.T) {
	array := New(Empty(Array))
	object := New(Empty(Object))
	check := func() {
		limit := array.Root().Len()*5/4 + 2
		n := object.Root().node()
		require.LessOrEqual(t, max(cap(array.Root().node().values), cap(n.values), cap(n.names)), limit)
	}
	for i := range 300 {
		array.Apply(Edit{Op: Insert, Index: i, Values: []Value{{}}})
		object.Apply(Edit{Op: Put, At: Location{}.Member(fmt.Sprint(i)), Values: []Value{{}}})
		check()
	}
	for i := range 300 {
		array.Apply(Edit{Op: Cut, Count: 1})
		object.Apply(Edit{Op: Remove, At: Location{}.Member(fmt.Sprint(i))})
		check()
	}
}

// FuzzParse compares the parser with package encoding/json, and checks that formatting loses nothing.
func FuzzParse(f *testing.F) {
	for _, text := range []string{`{"a":[1,2.5e3,"\u00e9\n"],"a":null}`, `[[[]],{"":-0}]`, `["\"[["]`, `"\ud83d\ude00"`, `18446744073709551615`} {
		f.Add([]byte(text))
	}
	f.Add([]byte(`{"\u0000\"":"\/\t","b":0,"c":0,"d":0,"e":0,"f":0,"g":0,"h":0,"i":0,"j":0,"k":0,"l":0,"m":0,"n":0,"o":0,"p":0,"q":0}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		v, err := Parse(text, MaxDepth)
		extent, measureErr := Measure(text, MaxDepth)
		require.Equal(t, err, measureErr)
		if err != nil {
			stricter := []string{"recursion limit exceeded", "number out of range", "invalid escape", "invalid unicode code point"}
			if json.Valid(text) {
				var syntax *SyntaxError
				require.ErrorAs(t, err, &syntax)
				require.Contains(t, stricter, syntax.Reason)
			}
			return
		}
		formatted := v.Append(nil)
		require.False(t, NestedDeeper(formatted, v.Depth()))
		require.True(t, NestedDeeper(formatted, v.Depth()-1))
		require.JSONEq(t, string(text), string(formatted))
		require.LessOrEqual(t, int64(len(formatted)), v.Size())
		require.True(t, Equal(v, parse(t, string(formatted)), true))

		// Only repeated members, which formatted lacks, make a measurement too large.
		require.GreaterOrEqual(t, extent.Size, v.Size())
		require.LessOrEqual(t, extent.Size, int64(len(text)*MaxSizePerByte))
		extent, err = Measure(formatted, MaxDepth)
		require.NoError(t, err)
		require.Equal(t, Extent{v.Size(), v.Depth()}, extent)
	})
}

func TestParseClearsPooledStacks(t *testing.T) {
	s := &stacks{values: [32]Value{31: StringValue("value")}, names: [32]string{31: "name"}}
	s.release()
	require.Zero(t, *s)
}

func TestParseAllocatesOnlyItsResult(t *testing.T) {
	text := []byte(`{"a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"g":7,"h":8,"i":9}`)
	// The result has a node, its names and its values. The race detector makes the pool drop some stacks.
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { _, _ = Parse(text, MaxDepth) }), 3.0)
}
