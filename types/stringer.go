package types

import "fmt"

// printKey formats a handle as its type and key, so that logs and test failures identify the key without revealing
// a value. typed is the handle that contains h.
func (h *rawHandle) printKey(f fmt.State, verb rune, typed fmt.Formatter) {
	text := fmt.Sprintf("%T(%q)", typed, truncateKey(h.name()))
	if h.tgt.DB != 0 {
		text = fmt.Sprintf("%s of database %d", text, h.tgt.DB)
	}
	if verb == 'v' {
		verb = 's' // also for %#v, which would quote the text
	}
	_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), text)
}

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.String[int]("visits").
func (s String[T]) Format(f fmt.State, verb rune) { s.raw.printKey(f, verb, s) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.Counter("visits").
func (c Counter) Format(f fmt.State, verb rune) { c.raw.printKey(f, verb, c) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.Bitmap("seen").
func (b Bitmap) Format(f fmt.State, verb rune) { b.raw.printKey(f, verb, b) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as
// types.HyperLogLog[string]("visitors").
func (h HyperLogLog[T]) Format(f fmt.State, verb rune) {
	h.raw.printKey(f, verb, h)
}

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.List[string]("jobs").
func (l List[T]) Format(f fmt.State, verb rune) { l.raw.printKey(f, verb, l) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.Set[string]("tags").
func (s Set[T]) Format(f fmt.State, verb rune) { s.raw.printKey(f, verb, s) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.ZSet[string]("points").
func (z ZSet[T]) Format(f fmt.State, verb rune) { z.raw.printKey(f, verb, z) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.Geo[string]("shops").
func (g Geo[T]) Format(f fmt.State, verb rune) { g.raw.printKey(f, verb, g) }

// Format implements [fmt.Formatter]. The handle prints as its type and name, such as types.Topic[string]("orders").
func (t Topic[T]) Format(f fmt.State, verb rune) { t.handle.raw.printKey(f, verb, t) }

// Format implements [fmt.Formatter]. The handle prints as its type and pattern, such as
// types.Topics[string]("orders:*").
func (t Topics[T]) Format(f fmt.State, verb rune) {
	t.handle.raw.printKey(f, verb, t)
}

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as
// types.Hash[string,int]("stock").
func (h Hash[F, V]) Format(f fmt.State, verb rune) {
	h.raw.printKey(f, verb, h)
}

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.Struct[main.User]("user:7").
func (s Struct[T]) Format(f fmt.State, verb rune) { s.raw.printKey(f, verb, s) }

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.Document[int]("user:7").
// The path is omitted, because it may contain values.
func (d Document[T]) Format(f fmt.State, verb rune) {
	d.raw.printKey(f, verb, d)
}

// Format implements [fmt.Formatter]. The handle prints as its type and key, such as types.BloomFilter[string]("seen").
func (b BloomFilter[T]) Format(f fmt.State, verb rune) {
	b.raw.printKey(f, verb, b)
}
