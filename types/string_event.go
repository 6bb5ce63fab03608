package types

import "github.com/residedb/reside/store"

// Old decodes the value that a key held when it expired or was evicted, using the handle's codec. The event need
// not be about the handle's key. ok is false if the event has no old value, or if that is not a string. O(1).
func (s String[T]) Old(e store.Event) (v T, ok bool, err error) {
	d := decoder{codec: codecOf[T](&s.raw)}
	return decode[T](&d, d.take(e.Old.String()))
}
