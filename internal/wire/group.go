package wire

// MaxGroup is how many commands a Reader finds at a time.
const MaxGroup = 16

// A group are commands that have arrived together, each whole and in the plain form that client
// libraries send. They are found at once, so that the caller can look at all before it runs
// the first. The reader's spans tell of each where it ends: in args, and in the buffer.

// Group is how many commands were found together with the one that Next returned last, which is
// that at a place from 0. It is none for a command that was read alone.
func (r *Reader) Group() (n, at int) { return int(r.found), int(r.at) - 1 }

// InGroup are the words of the group's command at a place which Next has not passed.
func (r *Reader) InGroup(i int) [][]byte {
	from := 0
	if i > 0 {
		from = r.spans[i-1].at
	}
	to := r.spans[i].at
	return r.args[from:to:to]
}

// fromGroup returns the next command of the group, nil if there is none.
func (r *Reader) fromGroup() [][]byte {
	i := int(r.at)
	if r.at == r.found {
		r.found, r.at = 0, 0
		return nil
	}
	r.poison()
	r.at++
	r.start, r.r = r.r, r.spans[i].n
	return r.InGroup(i)
}

// findGroup reports whether there is a group at the beginning of the unread bytes.
func (r *Reader) findGroup() bool {
	for at := r.r; at < r.w && r.found < MaxGroup; r.found++ {
		words := len(r.args)
		if at = r.parsePlain(at); at == 0 {
			r.args = r.args[:words]
			break
		}
		r.spans = append(r.spans, span{len(r.args), at})
	}
	return r.found > 0
}

// parsePlain reads a command that begins at a place of the buffer, if it is whole, short and within all
// limits, and returns where it ends, 0 if not.
func (r *Reader) parsePlain(at int) int {
	b := r.buf[:r.w]
	n, at := plainHeader(b, at, '*')
	if n < 1 || n > maxRetainedArgs || n > authArgs && r.Limits.Auth {
		return 0
	}
	limit := min(r.bulkLimit(), authBulk)
	for ; n > 0; n-- {
		var size int
		size, at = plainHeader(b, at, '$')
		end := at + size
		if size < 0 || int64(size) > limit || end+2 > len(b) {
			return 0
		}
		r.args = append(r.args, b[at:end:end])
		at = end + 2
	}
	return at
}

// plainHeader reads a header of one to four digits, and returns what stands behind it; -1 if it
// is another.
func plainHeader(b []byte, at int, mark byte) (n, next int) {
	if at+3 >= len(b) || b[at] != mark {
		return -1, 0
	}
	n = int(b[at+1] - '0')
	if n > 9 {
		return -1, 0
	}
	if b[at+2] == '\r' {
		return n, at + 4
	}
	if n == 0 {
		return -1, 0
	}
	for at += 2; at+1 < len(b); at++ {
		d := b[at] - '0'
		switch {
		case b[at] == '\r':
			return n, at + 2
		case d > 9 || n > 999:
			return -1, 0
		}
		n = n*10 + int(d)
	}
	return -1, 0
}
