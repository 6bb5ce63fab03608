package lua

// A field is one compiled entry of a table constructor.
type field struct {
	key   eval // nil for a positional value
	value eval
	at    int // the register that holds a positional value until it is flushed
	flush int // number of pending positional values to store after this one
}

// perFlush is the number of positional values that a table constructor buffers before storing them
// (LFIELDS_PER_FLUSH in C Lua). It determines which value wins when an explicit key names the same index.
const perFlush = 50

// table compiles a table constructor.
func (g *gen) table(expr *exp) eval {
	defer g.nestBy(1)()
	at := g.reserveRegs(1)
	var fields []field
	var last many
	ints := 0
	waiting := 0
	for i, x := range expr.list {
		if key := expr.keys[i]; key != nil {
			free := g.free
			k, v := g.pair(key, x)
			fields = append(fields, field{key: k, value: v})
			g.free = free
			continue
		}
		if i == len(expr.list)-1 && x.isMulti() {
			last = g.many(x)
			break
		}
		f := field{value: g.eval(x), at: g.reserveRegs(1)}
		ints++
		waiting++
		if waiting == perFlush {
			f.flush = waiting
			waiting = 0
			g.free = at + 1
		}
		fields = append(fields, f)
	}
	g.chunk.size += 4 * wordSize * cap(fields)
	array := roundSize(ints)
	hash := roundSize(len(fields) - ints)
	s := g.site(expr)
	return func(f *frame) value {
		t := f.in.newTable(array, hash)
		f.regs[at] = tableOf(t)
		n := f.fields(t, fields, s)
		var rest []value
		if last != nil {
			rest = last(f)
		}
		copy(t.array[n:], f.regs[at+1:at+1+waiting])
		if rest != nil {
			t.extend(n+waiting, rest)
		}
		return tableOf(t)
	}
}

// fields evaluates list, the entries of a table constructor, into t. Positional values are collected in registers
// and copied to t in batches. fields returns how many of them it has copied; the last batch may still be in
// registers.
func (f *frame) fields(t *table, list []field, s *site) (n int) {
	for i := range list {
		x := &list[i]
		if x.key != nil {
			k := x.key(f)
			v := x.value(f)
			f.at = s
			f.in.store(t, k, v)
			continue
		}
		f.regs[x.at] = x.value(f)
		if x.flush > 0 {
			n += copy(t.array[n:], f.regs[x.at+1-x.flush:x.at+1])
		}
	}
	return n
}

// extend stores list in the array part of t after the first n elements, growing it if necessary.
func (t *table) extend(n int, list []value) {
	if n+len(list) > len(t.array) {
		t.resize(n+len(list), len(t.nodes))
	}
	copy(t.array[n:], list)
}

// roundSize rounds n up to the table size that C Lua's compiler would encode for it, which keeps only three bits
// after the leading one (luaO_int2fb).
func roundSize(n int) int {
	shift := 0
	for n >= 16 {
		n = (n + 1) >> 1
		shift++
	}
	return n << shift
}
