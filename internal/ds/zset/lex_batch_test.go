package zset

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// runBatchModel applies a program's changes to one set in batches, and to another one by one.
func runBatchModel(t *testing.T, program []byte) {
	batched, direct := newLexSet(), &ZSet{big: newBig()}
	p := dstest.NewProgram(program)
	for p.More() {
		b := NewBatch(batched)
		for range []int{1, 5, 100, 5000}[p.Int(4)] {
			member := lexMember(p)
			if p.Int(3) > 0 {
				b.Add([][]byte{member})
				direct.Put(member, 0, Limits{})
			} else if b.Remove([][]byte{member}) {
				direct.Remove(member)
				require.Positive(t, direct.Len(), "a batch must not make the set empty")
			}
			clear(member) // the batch must have copied it
		}
		b.Apply()
		requireEntries(t, direct.Append(nil, 0, direct.Len(), true), batched.Append(nil, 0, batched.Len(), true))
		checkLex(t, batched.lex)
	}
}

func TestBatchEqualsSingleChanges(t *testing.T) {
	dstest.Each(t, testenv.Short[uint64](10, 3), 150_000, runBatchModel)
}

func FuzzBatch(f *testing.F) {
	f.Add(dstest.Random(1, 500))
	f.Fuzz(runBatchModel)
}

func TestBatchDeclinesToEmptySet(t *testing.T) {
	b := NewBatch(numbered(3))
	require.True(t, b.Remove([][]byte{numberedMember(0), numberedMember(1)}))
	require.False(t, b.Remove([][]byte{numberedMember(2)}))
}

func TestBatchTakesMemberLongerThanPage(t *testing.T) {
	z := numbered(3)
	long := bytes.Repeat([]byte{'z'}, 3*maxPageSize)
	b := NewBatch(z)
	b.Add([][]byte{[]byte("y"), long, []byte("zz")})
	require.Greater(t, b.Bytes(), len(long))
	b.Apply()
	requireEntries(t, []Entry{{0, []byte("y")}, {0, []byte("zz")}, {0, long}}, z.Append(nil, 3, 10, true))
}

func TestBatchNeedsLexEncoding(t *testing.T) {
	require.Nil(t, NewBatch(new(ZSet)))
	require.Nil(t, NewBatch(&ZSet{big: newBig()}))
}
