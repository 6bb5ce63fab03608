package engine

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/packed"
)

// TestEmbeddedObjects checks that a collection and a short key are allocated together with their object, that long
// keys are not, and that renaming preserves the value.
func TestEmbeddedObjects(t *testing.T) {
	long := make([]byte, packed.TooLong)
	for _, name := range []string{"", "k", strings.Repeat("x", maxEmbeddedKey), strings.Repeat("x", maxEmbeddedKey+1)} {
		for kind, fill := range map[Kind]func(*Tx, Key) error{
			List: func(tx *Tx, k Key) error { _, err := tx.ListPush(k, true, long); return err },
			Set:  func(tx *Tx, k Key) error { _, err := tx.SetAdd(k, long); return err },
			Hash: func(tx *Tx, k Key) error { _, err := tx.HashPut(k, []byte("f"), long); return err },
		} {
			t.Run(fmt.Sprint(kind, " ", len(name)), func(t *testing.T) {
				e := newEngine(t, Options{})
				own := []byte(name)
				change(t, e, func(tx *Tx) error { return fill(tx, KeyOf(own)) })
				clear(own)
				tx := e.BeginKey(KeyOf([]byte(name)))
				b := tx.held[0].lookup(KeyOf([]byte(name))).asObject()
				in := func(p unsafe.Pointer) bool { return uintptr(p)-uintptr(unsafe.Pointer(b)) < 256 }
				require.Equal(t, 0 < len(name) && len(name) <= maxEmbeddedKey, in(unsafe.Pointer(unsafe.StringData(b.key))))
				coll := (*[2]unsafe.Pointer)(unsafe.Pointer(&b.coll))[1] // the interface's data pointer
				require.True(t, in(coll))
				tx.Commit()
				change(t, e, func(tx *Tx) error { _, err := tx.Rename(KeyOf([]byte(name)), key("other")); return err })
				change(t, e, func(tx *Tx) error { return fill(tx, KeyOf([]byte(name))) })
				require.EqualValues(t, 2, e.Len(0))
				tx = e.BeginKey(key("other"))
				require.Equal(t, 1, tx.held[0].lookup(key("other")).Collection().Len())
				tx.Commit()
			})
		}
	}
}
