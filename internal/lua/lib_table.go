package lua

func tableLibrary() library {
	return library{
		"concat": tableConcat, "foreach": tableForeach, "foreachi": tableForeachi, "getn": tableGetn, "insert": tableInsert,
		"maxn": tableMaxn, "remove": tableRemove, "setn": tableSetn, "sort": tableSort,
	}
}

func tableGetn(in *Interp, args []value) []value {
	return return1(args, number(float64(in.checkTable(args, 1).length())))
}

func tableSetn(in *Interp, args []value) []value {
	in.checkTable(args, 1)
	in.fail("'setn' is obsolete")
	return nil
}

func tableMaxn(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	maxKey := 0.0
	for k, _, at := t.entryFrom(0); !k.isNil(); k, _, at = t.entryFrom(at) {
		in.spend(1)
		if k.isNumber() {
			maxKey = max(maxKey, k.float())
		}
	}
	return return1(args, number(maxKey))
}

func tableForeach(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	fn := in.checkFunction(args, 2)
	k, v, _ := t.next(value{})
	for !k.isNil() {
		if r := first(in.callValue(fn, args[len(args):], k, v)); !r.isNil() {
			return return1(args, r)
		}
		var ok bool
		if k, v, ok = t.next(k); !ok {
			in.throw(in.text("invalid key to 'next'"))
		}
	}
	return nil
}

func tableForeachi(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	fn := in.checkFunction(args, 2)
	n := t.length()
	for i := 1; i <= n; i++ {
		if r := first(in.callValue(fn, args[len(args):], number(float64(i)), t.getInt(i))); !r.isNil() {
			return return1(args, r)
		}
	}
	return nil
}

func tableInsert(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	end := t.length() + 1
	pos := end
	switch len(args) {
	case 2:
	case 3:
		pos = in.checkInt(args, 2)
		end = max(end, pos)
		for i := end; i > pos; i-- {
			in.spend(1)
			in.rawSet(t, number(float64(i)), t.getInt(i-1))
		}
	default:
		in.fail("wrong number of arguments to 'insert'")
	}
	in.rawSet(t, number(float64(pos)), args[len(args)-1])
	return nil
}

func tableRemove(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	end := t.length()
	pos := end
	if !arg(args, 2).isNil() {
		pos = in.checkInt(args, 2)
	}
	if pos < 1 || pos > end {
		return nil
	}
	v := t.getInt(pos)
	for i := pos; i < end; i++ {
		in.spend(1)
		in.rawSet(t, number(float64(i)), t.getInt(i+1))
	}
	in.rawSet(t, number(float64(end)), value{})
	return return1(args, v)
}

func tableConcat(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	separator := ""
	if !arg(args, 2).isNil() {
		separator = in.checkText(args, 2)
	}
	from := in.optInt(args, 3, 1)
	to := in.optEnd(args, 4, t)
	in.checkStringSize(leastConcatSize(in, t, from, to, len(separator)))
	b := in.newBuffer()
	for i := from; i <= to; i++ {
		if !b.writeValue(t.getInt(i)) {
			in.fail("invalid value (%s) at index %d in table for 'concat'", t.getInt(i).typeName(), i)
		}
		if i == to {
			break
		}
		b.write(separator)
		in.spend(1)
	}
	return return1(args, b.finish())
}

// leastConcatSize returns a lower bound of the length of the result of table.concat, up to its first invalid element.
// A small table can refer to one long string many times.
func leastConcatSize(in *Interp, t *table, from, to, separatorLen int) (size int64) {
	for i := from; i <= to; i++ {
		v := t.getInt(i)
		if v.bits == kindString {
			size += int64(len(v.str().text))
		} else if !v.isNumber() {
			break
		}
		if i == to {
			break
		}
		size += int64(separatorLen)
		in.spend(1)
	}
	return size
}

// A sorter sorts elements 1 to n of a table with C Lua's exact quicksort. The script's comparison function
// therefore sees the same pairs, and an inconsistent one has the same effect.
type sorter struct {
	in    *Interp
	table *table
	less  value
	free  []value
}

func tableSort(in *Interp, args []value) []value {
	t := in.checkTable(args, 1)
	s := sorter{in: in, table: t, free: args[len(args):]}
	if !arg(args, 2).isNil() {
		s.less = in.checkFunction(args, 2)
	}
	if t.readOnly {
		in.throw(in.text("Attempt to modify a readonly table"))
	}
	s.sort(1, t.length())
	return nil
}

func (s *sorter) get(i int) value    { return s.table.getInt(i) }
func (s *sorter) set(i int, v value) { s.table.setInt(i, v) }

func (s *sorter) before(a, b value) bool {
	s.in.spend(1)
	if s.less.isNil() {
		if a.isNumber() && b.isNumber() {
			return a.float() < b.float()
		}
		f := s.in.enterNative(s.free)
		less := s.in.less(s.free, a, b)
		s.in.frame = f.prev
		return less
	}
	return first(s.in.callValue(s.less, s.free, a, b)).truth()
}

// order swaps elements i and j if element j sorts before element i.
func (s *sorter) order(i, j int) {
	a := s.get(i)
	b := s.get(j)
	if s.before(b, a) {
		s.set(i, b)
		s.set(j, a)
	}
}

func (s *sorter) sort(lo, up int) {
	for lo < up {
		s.order(lo, up)
		if up-lo == 1 {
			return
		}
		mid := lo + (up-lo)/2
		m := s.get(mid)
		a := s.get(lo)
		if s.before(m, a) {
			s.set(mid, a)
			s.set(lo, m)
		} else if b := s.get(up); s.before(b, m) {
			s.set(mid, b)
			s.set(up, m)
		}
		if up-lo == 2 {
			return
		}
		i := s.partition(lo, up, mid)
		if i-lo < up-i {
			s.sort(lo, i-1)
			lo = i + 1
		} else {
			s.sort(i+1, up)
			up = i - 1
		}
	}
}

// partition partitions elements lo to up around the pivot at mid, and returns the pivot's final index.
func (s *sorter) partition(lo, up, mid int) int {
	pivot := s.get(mid)
	s.set(mid, s.get(up-1))
	s.set(up-1, pivot)
	i, j := lo, up-1
	for {
		i++
		for ; s.before(s.get(i), pivot); i++ {
			if i > up {
				s.in.fail("invalid order function for sorting")
			}
		}
		j--
		for ; s.before(pivot, s.get(j)); j-- {
			if j < lo {
				s.in.fail("invalid order function for sorting")
			}
		}
		if j < i {
			break
		}
		a := s.get(i)
		b := s.get(j)
		s.set(i, b)
		s.set(j, a)
	}
	a := s.get(up - 1)
	b := s.get(i)
	s.set(up-1, b)
	s.set(i, a)
	return i
}
