package types

import (
	"fmt"
	"reflect"
)

// printKey prints a handle as its type and key: a log, or the message of a test that fails, says
// which key is meant, and shows no value.
func (h *handle) printKey(f fmt.State, verb rune, t reflect.Type) {
	text := fmt.Sprintf("%s(%q)", t, truncateKey(h.Key()))
	if h.tgt.DB != 0 {
		text = fmt.Sprintf("%s of database %d", text, h.tgt.DB)
	}
	if verb == 'v' {
		verb = 's' // for %#v as well, which would quote it
	}
	_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), text)
}

// Format makes the handle print as its type and key, as in types.String[int]("visits").
func (s String[T]) Format(f fmt.State, verb rune) { s.printKey(f, verb, reflect.TypeFor[String[T]]()) }

// Format makes the handle print as its type and key, as in types.Counter("visits").
func (c Counter) Format(f fmt.State, verb rune) { c.printKey(f, verb, reflect.TypeFor[Counter]()) }

// Format makes the handle print as its type and key, as in types.Bitmap("seen").
func (b Bitmap) Format(f fmt.State, verb rune) { b.printKey(f, verb, reflect.TypeFor[Bitmap]()) }

// Format makes the handle print as its type and key, as in types.HyperLogLog[string]("visitors").
func (h HyperLogLog[T]) Format(f fmt.State, verb rune) {
	h.printKey(f, verb, reflect.TypeFor[HyperLogLog[T]]())
}

// Format makes the handle print as its type and key, as in types.List[string]("jobs").
func (l List[T]) Format(f fmt.State, verb rune) { l.printKey(f, verb, reflect.TypeFor[List[T]]()) }

// Format makes the handle print as its type and key, as in types.Set[string]("tags").
func (s Set[T]) Format(f fmt.State, verb rune) { s.printKey(f, verb, reflect.TypeFor[Set[T]]()) }

// Format makes the handle print as its type and key, as in types.ZSet[string]("points").
func (z ZSet[T]) Format(f fmt.State, verb rune) { z.printKey(f, verb, reflect.TypeFor[ZSet[T]]()) }

// Format makes the handle print as its type and key, as in types.Geo[string]("shops").
func (g Geo[T]) Format(f fmt.State, verb rune) { g.printKey(f, verb, reflect.TypeFor[Geo[T]]()) }

// Format makes the handle print as its type and name, as in types.Topic[string]("orders").
func (t Topic[T]) Format(f fmt.State, verb rune) { t.h.printKey(f, verb, reflect.TypeFor[Topic[T]]()) }

// Format makes the handle print as its type and pattern, as in types.Topics[string]("orders:*").
func (t Topics[T]) Format(f fmt.State, verb rune) {
	t.h.printKey(f, verb, reflect.TypeFor[Topics[T]]())
}

// Format makes the handle print as its type and key, as in types.Hash[string,int]("stock").
func (h Hash[F, V]) Format(f fmt.State, verb rune) {
	h.printKey(f, verb, reflect.TypeFor[Hash[F, V]]())
}
