package engine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/test/testenv"
)

var tableKeys = []Key{key("reside:table:{t}:records"), key("reside:table:{t}:order")}

// A tableModel maps the fields of a table's hash, which are also the members of its sorted set, to their values.
type tableModel map[string]string

func element(i int) []byte { return fmt.Appendf(nil, "%04d", i) }

// putElement stores an element in both keys, or removes it if value is nil.
func putElement(t *testing.T, tx *Tx, name, value []byte) {
	var err error
	if value == nil {
		if _, err = tx.HashDelete(tableKeys[0], name); err == nil {
			_, err = tx.ZSetRemove(tableKeys[1], name)
		}
	} else if _, err = tx.HashPut(tableKeys[0], name, value); err == nil {
		err = zput(tx, tableKeys[1], name, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func pinTable(t *testing.T, e *Engine) []Version {
	versions, err := e.Pin(t.Context(), tableKeys, PinOptions{})
	require.NoError(t, err)
	return versions
}

func closeVersions(versions []Version) {
	for i := range versions {
		versions[i].Close()
	}
}

// checkVersions compares random reads of a table's versions with its model.
func checkVersions(t *testing.T, r *rand.Rand, versions []Version, model tableModel, elements int) {
	ctx := t.Context()
	span := LexRange{Low: element(r.IntN(elements / 2)), High: element(r.IntN(elements + 1)), Reverse: r.IntN(2) == 0}
	if r.IntN(2) == 0 { // repeated bounds find the gaps of earlier reads
		span.Low = nil
		span.High = []byte{0xff}
	}
	span.Limit = 1 << r.IntN(13)
	var want [][]byte
	for _, name := range slices.Sorted(maps.Keys(model)) {
		if name >= string(span.Low) && name < string(span.High) {
			want = append(want, []byte(name))
		}
	}
	n, err := versions[1].Count(ctx, span.Low, span.High)
	require.NoError(t, err)
	require.EqualValues(t, len(want), n)
	n, err = versions[0].NumFields(ctx)
	require.NoError(t, err)
	require.EqualValues(t, len(model), n)

	if span.Reverse {
		slices.Reverse(want)
	}
	var buf []byte
	got, err := versions[1].Members(ctx, nil, span, &buf)
	require.NoError(t, err)
	require.True(t, slices.EqualFunc(want[:min(len(want), span.Limit)], got, bytes.Equal), "%+v", span)

	fields := [][]byte{element(r.IntN(elements)), element(r.IntN(elements))}
	values, err := versions[0].Fields(ctx, nil, fields, &buf)
	require.NoError(t, err)
	for i, field := range fields {
		value, exists := model[string(field)]
		require.Equal(t, exists, values[i] != nil)
		require.Equal(t, value, string(values[i]))
	}
}

func TestVersionsMatchModel(t *testing.T) {
	testenv.Sequential(t)
	const elements = 4000
	r := testenv.Rand(t, 0)
	e := newEngine(t, Options{Stripes: 4})
	type pinned struct {
		versions []Version
		model    tableModel
	}
	var open []pinned
	model := tableModel{}
	look := func() {
		if len(open) == 0 || r.IntN(4) == 0 {
			open = append(open, pinned{pinTable(t, e), model})
		}
		i := r.IntN(len(open))
		checkVersions(t, r, open[i].versions, open[i].model, elements)
		if len(open) > 4 || r.IntN(20) == 0 {
			closeVersions(open[i].versions)
			open = slices.Delete(open, i, i+1)
		}
	}

	for range testenv.Short(200, 60) {
		l, _ := e.Lease(t.Context())
		require.NoError(t, l.Begin(tableKeys, false))
		next := maps.Clone(model)
		for range 1 + r.IntN(3) {
			tx, err := l.Enter(t.Context(), tableKeys, false)
			require.NoError(t, err)
			var value []byte
			if r.IntN(2) == 0 {
				value = bytes.Repeat(element(r.IntN(100)), r.IntN(3))
			}
			first := r.IntN(elements)
			end := min(first+1<<r.IntN(13), elements)
			for i := first; i < end; i++ {
				putElement(t, tx, element(i), value)
				next[string(element(i))] = string(value)
				if value == nil {
					delete(next, string(element(i)))
				}
			}
			l.Leave()
			look()
		}

		end := l.Rollback
		if r.IntN(3) > 0 {
			end = l.Commit
			model = next
		}
		_, err := end()
		require.NoError(t, err)
		l.End()
		look()
	}

	for _, p := range open {
		closeVersions(p.versions)
	}
	require.Zero(t, e.HistoryMemory())
	require.Empty(t, e.histories.logs)
	require.False(t, slices.ContainsFunc(e.all, func(s *stripe) bool { return s.recording }))
	checkAccounts(t, e)
}

func TestMembersRemembersGaps(t *testing.T) {
	e := newEngine(t, Options{})
	change(t, e, func(tx *Tx) error {
		putElement(t, tx, element(0), present)
		putElement(t, tx, element(9999), present)
		return nil
	})
	versions := pinTable(t, e)
	defer closeVersions(versions)
	change(t, e, func(tx *Tx) error {
		for i := 1; i < 9999; i++ {
			putElement(t, tx, element(i), present)
		}
		return nil
	})

	for reverse, farthest := range map[bool][]byte{false: {0xff}, true: {}} {
		read := func() [][]byte {
			span := LexRange{High: []byte{0xff}, Reverse: reverse, Limit: 2}
			members, err := versions[1].Members(t.Context(), nil, span, new([]byte))
			require.NoError(t, err)
			return members
		}
		for range 2 {
			require.ElementsMatch(t, [][]byte{element(0), element(9999)}, read())
		}

		// A gap that wrongly includes the second member shows that a read does not look into a gap.
		gaps := versions[1].history.index.gaps
		for start := range gaps {
			gaps[start] = farthest
		}
		require.Len(t, read(), 1)
		clear(gaps)
	}
}

func TestShortCountsDoNotReadLog(t *testing.T) {
	testenv.Sequential(t)
	const elements = 10_000
	ctx := t.Context()
	e := newEngine(t, Options{})
	put := func(first, end int, value []byte) {
		change(t, e, func(tx *Tx) error {
			for i := first; i < end; i++ {
				putElement(t, tx, element(i), value)
			}
			return nil
		})
	}
	put(0, elements, present)
	versions := pinTable(t, e)
	defer closeVersions(versions)

	// The log must be long enough for a count that reads more than one batch.
	change(t, e, func(tx *Tx) error {
		for i := range 60 {
			putElement(t, tx, append(element(elements-1), bytes.Repeat(element(i), 2500)...), present)
		}
		return nil
	})
	put(2000, 8000, nil)

	// Once the log is indexed, only a read of the log itself needs its list of chunks.
	v := &versions[1]
	_, err := v.Members(ctx, nil, LexRange{High: element(1), Limit: 1}, new([]byte))
	require.NoError(t, err)
	sealed := v.history.sealed
	v.history.sealed = nil
	defer func() { v.history.sealed = sealed }()
	require.Panics(t, func() { _, _ = v.Count(ctx, nil, []byte{0xff}) }, "expected a long count to read the log")

	for _, r := range [][2]int{{0, 20}, {1990, 2010}, {500, 500 + 2*maxReadMembers}} {
		n, err := v.Count(ctx, element(r[0]), element(r[1]))
		require.NoError(t, err)
		require.EqualValues(t, r[1]-r[0], n)
	}

	last, err := v.EstimateLast(ctx, LexRange{Low: element(2000), High: []byte{0xff}, Limit: 50})
	require.NoError(t, err)
	require.Equal(t, element(2049), last)
	last, err = v.EstimateLast(ctx, LexRange{High: element(8000), Reverse: true, Limit: 50})
	require.NoError(t, err)
	require.Equal(t, element(7950), last)
}

func TestIndexSeparatesNamesWithSameHash(t *testing.T) {
	var a, b []byte
	seen := map[uint32][]byte{}
	for i := 0; a == nil; i++ {
		b = element(i)
		a = seen[uint32(dict.Hash(b))]
		seen[uint32(dict.Hash(b))] = b
	}

	e := newEngine(t, Options{})
	put := func(name, value []byte) {
		change(t, e, func(tx *Tx) error {
			putElement(t, tx, name, value)
			return nil
		})
	}
	put(a, a)
	put(b, b)
	versions := pinTable(t, e)
	defer closeVersions(versions)
	put(a, nil)
	put(b, nil)
	values, err := versions[0].Fields(t.Context(), nil, [][]byte{a, b}, new([]byte))
	require.NoError(t, err)
	require.Equal(t, [][]byte{a, b}, values)
}

func TestScoreEndsVersion(t *testing.T) {
	e := newEngine(t, Options{})
	versions := pinTable(t, e)
	defer closeVersions(versions)
	change(t, e, func(tx *Tx) error { return zput(tx, tableKeys[1], element(1), 1) })
	_, err := versions[1].Count(t.Context(), nil, []byte{0xff})
	require.ErrorIs(t, err, ErrHistoryReplaced)
}

func TestPinRejectsKeysOutsidePartialCopy(t *testing.T) {
	e := newEngine(t, Options{})
	e.SetKeyFilter(func(int, []byte) bool { return false })
	_, err := e.Pin(t.Context(), tableKeys, PinOptions{})
	require.ErrorIs(t, err, ErrKeyNotReplicated)
}

func TestCursorReadsBacklogWithoutLock(t *testing.T) {
	testenv.Sequential(t)
	const commits = 50_000
	e := newEngine(t, Options{Stripes: 1})
	versions, err := e.Pin(t.Context(), tableKeys[:1], PinOptions{Follow: true})
	require.NoError(t, err)
	defer versions[0].Close()
	for i := range commits {
		change(t, e, func(tx *Tx) error {
			putElement(t, tx, element(i), element(i))
			return nil
		})
	}

	cursor := versions[0].Follow()
	read := func(first, end int) {
		for i := first; i < end; i++ {
			changes, err := cursor.Next(t.Context())
			if err != nil || len(changes) != 1 || !bytes.Equal(changes[0].New, element(i)) {
				t.Fatalf("commit %d: got %q, %v", i, changes, err)
			}
		}
	}
	read(0, 1)
	retained := e.HistoryMemory()
	e.all[0].inspect(func() { read(1, commits*3/4) })
	read(commits*3/4, commits)
	require.Less(t, e.HistoryMemory(), retained/2, "expected the cursor to release what it has read")
}
