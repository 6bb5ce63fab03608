package engine

import (
	"context"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/effect"
)

// Library is a Redis function library. The engine stores its source along with the keys, but does not interpret it.
type Library struct {
	Name   string
	Source []byte
}

// Libraries is a list of function libraries, sorted by name. The list and its libraries are immutable, so a cache
// of compiled libraries can detect changes by comparing pointers.
type Libraries []*Library

// Find returns the library with the given name, or nil if there is none.
func (l Libraries) Find(name string) *Library {
	if i, ok := l.search(name); ok {
		return l[i]
	}
	return nil
}

// Same reports whether l and other are the same version of the list. It compares identity, not contents.
func (l Libraries) Same(other Libraries) bool {
	return len(l) == len(other) && (len(l) == 0 || &l[0] == &other[0])
}

func (l Libraries) search(name string) (int, bool) {
	return slices.BinarySearchFunc(l, name, func(x *Library, name string) int { return strings.Compare(x.Name, name) })
}

// with returns a copy of l that includes x, replacing any library of the same name.
func (l Libraries) with(x *Library) Libraries {
	l = slices.Clone(l)
	i, ok := l.search(x.Name)
	if ok {
		l[i] = x
		return l
	}
	return slices.Insert(l, i, x)
}

// Libraries returns the committed function libraries.
func (e *Engine) Libraries() Libraries {
	if l := e.libraries.Load(); l != nil {
		return *l
	}
	return nil
}

// Libraries returns the function libraries, including the transaction's own changes.
func (tx *Tx) Libraries() Libraries {
	if tx.libraries != nil {
		return *tx.libraries
	}
	return tx.eng.Libraries()
}

// PutLibrary stores l, replacing any library of the same name. It locks all stripes. (FUNCTION LOAD)
func (tx *Tx) PutLibrary(l *Library) error {
	if err := tx.NeedAll(); err != nil {
		return err
	}
	tx.setLibraries(tx.Libraries().with(l))
	tx.logEffect(Key{B: []byte(l.Name)}, effect.Library, nil, [][]byte{l.Source})
	return nil
}

// DropLibrary deletes the named library and reports whether it existed. It locks all stripes. (FUNCTION DELETE)
func (tx *Tx) DropLibrary(name string) (bool, error) {
	if err := tx.NeedAll(); err != nil {
		return false, err
	}
	old := tx.Libraries()
	i, ok := old.search(name)
	if !ok {
		return false, nil
	}
	tx.setLibraries(slices.Delete(slices.Clone(old), i, i+1))
	tx.logEffect(Key{B: []byte(name)}, effect.Library, nil, nil)
	return true, nil
}

// DropLibraries deletes all libraries. It locks all stripes if there are any. (FUNCTION FLUSH)
func (tx *Tx) DropLibraries() error {
	for _, l := range tx.Libraries() {
		if _, err := tx.DropLibrary(l.Name); err != nil {
			return err
		}
	}
	return nil
}

// setLibraries makes l the function libraries when the transaction commits.
func (tx *Tx) setLibraries(l Libraries) {
	tx.libraries = &l
	tx.changes++
}

// commitLibraries publishes the transaction's changes to the function libraries.
func (tx *Tx) commitLibraries() {
	if tx.libraries != nil {
		tx.eng.libraries.Store(tx.libraries)
	}
}

func applyLibrary(tx *Tx, k Key, ef *effect.Effect) error {
	if len(ef.Blobs) == 0 {
		_, err := tx.DropLibrary(string(k.B))
		return err
	}
	return tx.PutLibrary(&Library{string(k.B), slices.Clone(ef.Blobs[0])})
}

// loadLibrary adds the function library in ef, an effect from a snapshot.
func (l *loader) loadLibrary(ef *effect.Effect) error {
	l.recovery.mu.Lock()
	defer l.recovery.mu.Unlock()
	all := l.eng.Libraries()
	if len(ef.Blobs) != 1 || all.Find(string(ef.Key)) != nil {
		return ErrMalformed
	}
	all = all.with(&Library{string(ef.Key), slices.Clone(ef.Blobs[0])})
	l.eng.libraries.Store(&all)
	return nil
}

// mergeLibraries adds the function libraries in src to e in one transaction. If keepExisting is set, an existing
// library of the same name is not replaced.
func (e *Engine) mergeLibraries(ctx context.Context, src Libraries, keepExisting bool) error {
	if len(src) == 0 {
		return nil
	}
	tx, err := e.BeginCtx(ctx, Plan{AllKeys: true, Undo: true})
	if err != nil {
		return err
	}
	for _, l := range src {
		if keepExisting && tx.Libraries().Find(l.Name) != nil {
			continue
		}
		if err := tx.PutLibrary(l); err != nil {
			tx.Rollback()
			return err
		}
	}
	tx.Commit()
	return nil
}
