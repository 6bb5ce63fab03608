package wire

// MaxGroup is the maximum number of commands that a Reader parses ahead.
const MaxGroup = 16

// A group is a run of pipelined commands that are completely buffered and in the plain form that client libraries
// send. They are parsed together, so that the caller can inspect all of them before it runs the first. During a
// group, each of the reader's spans holds the end of one command: its index in args, and its offset in the buffer.

// Group describes the current group: the pipelined commands that the reader parsed together from its buffer. It
// returns their number, and the index among them of the command that Next last returned. n is 0 if that command was
// parsed on its own.
func (r *Reader) Group() (n, at int) { return int(r.found), int(r.at) - 1 }

// InGroup returns the arguments of command i in the current group of pipelined commands that were parsed together.
// i must not be less than the index that r.Group returns.
func (r *Reader) InGroup(i int) [][]byte {
	from := 0
	if i > 0 {
		from = r.spans[i-1].at
	}
	to := r.spans[i].at
	return r.args[from:to:to]
}

// fromGroup returns the next of the pipelined commands that were already parsed together, or nil if none is left.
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

// findGroup parses up to MaxGroup complete commands from the unread bytes, and reports whether it found any.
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

// parsePlain is the fast path for parsing a command. It parses the command at offset in the buffer, appends its
// arguments to r.args, and returns the offset after it. It returns 0 unless the command is completely buffered,
// short and within all limits.
func (r *Reader) parsePlain(offset int) int {
	b := r.buf[:r.w]
	n, offset := plainHeader(b, offset, '*')
	if n < 1 || n > maxRetainedArgs || n > authArgs && r.Limits.Auth {
		return 0
	}
	limit := min(r.bulkLimit(), authBulk)
	for ; n > 0; n-- {
		var size int
		size, offset = plainHeader(b, offset, '$')
		end := offset + size
		if size < 0 || int64(size) > limit || end+2 > len(b) {
			return 0
		}
		r.args = append(r.args, b[offset:end:end])
		offset = end + 2
	}
	return offset
}

// plainHeader parses a header at b[at:] that consists of mark and one to four digits. It returns the number and the
// offset after the header, or n = -1 for any other input.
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
