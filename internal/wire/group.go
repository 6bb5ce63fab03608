package wire

import "slices"

// MaxGroup is the maximum number of commands that a Reader parses ahead.
const MaxGroup = 16

// maxGroupArgs is the most arguments in a group of several commands. With more, the slice that holds them could grow
// beyond maxRetainedArgs, and would be allocated again for each group.
const maxGroupArgs = maxRetainedArgs / 2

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

// fromGroup returns the next of the pipelined commands that were already parsed together. One must be left.
func (r *Reader) fromGroup() [][]byte {
	i := int(r.at)
	r.poison()
	r.at++
	r.start = r.r
	r.r = r.spans[i].length
	return r.InGroup(i)
}

// findGroup is the fast path for parsing. It parses up to MaxGroup commands from the unread bytes, and reports
// whether it found any. It stops at a command that is not completely buffered, short and within all limits.
func (r *Reader) findGroup() bool {
	maxArgs := maxRetainedArgs
	maxSize := int(min(r.bulkLimit(), authBulk))
	if r.Limits.Auth {
		maxArgs = authArgs
	}
	b := r.buf[:r.w]
	at := r.r
	for at+1 < len(b) && b[at] == '*' && r.found < MaxGroup {
		n, next := plainNumber(b, at+1)
		if n < 1 || n > maxArgs {
			break
		}
		first := len(r.args)
		if first > 0 && first+n > maxGroupArgs {
			break
		}
		r.args = slices.Grow(r.args, n)
		at = plainBulks(r.args[first:first+n], b, next, maxSize)
		if at == 0 {
			break
		}
		r.args = r.args[:first+n]
		r.spans = append(r.spans, span{first + n, at})
		r.found++
	}
	return r.found > 0
}

// AppendPlain parses the command at b[at:], appends its arguments to args, and returns the offset after it. The
// command must be complete, short and in the plain form. Otherwise AppendPlain appends nothing, and next is 0. Unlike
// a Reader, it verifies all line endings.
func AppendPlain(args [][]byte, b []byte, at int) (_ [][]byte, next int) {
	if at+1 >= len(b) || b[at] != '*' {
		return args, 0
	}
	n, at := plainNumber(b, at+1)
	if n < 1 || n > maxGroupArgs {
		return args, 0
	}
	args = slices.Grow(args, n)
	grown := args[:len(args)+n]
	added := grown[len(args):]
	next = plainBulks(added, b, at, authBulk)
	if next == 0 || b[at-1] != '\n' {
		return args, 0
	}

	for _, arg := range added {
		at += len("$0\r\n")
		for size := len(arg); size >= 10; size /= 10 {
			at++
		}
		end := at + len(arg)
		if b[at-1] != '\n' || b[end] != '\r' || b[end+1] != '\n' {
			return args, 0
		}
		at = end + 2
	}
	return grown, next
}

// plainBulks fills args with the bulk strings at b[at:], and returns the offset after them. It returns 0 unless all
// of them are complete and at most maxSize bytes long.
func plainBulks(args [][]byte, b []byte, at, maxSize int) int {
	for i := range args {
		if uint(at+1) >= uint(len(b)) || b[at] != '$' {
			return 0
		}
		size, start := plainNumber(b, at+1)
		end := start + size
		at = end + 2
		if uint(size) > uint(maxSize) || at > len(b) {
			return 0
		}
		args[i] = b[start:end:end]
	}
	return at
}

// plainNumber parses the rest of a header at b[at:], which must not be empty: one to four digits without a leading
// zero, and a line ending. It returns the number and the offset after the header, which may exceed len(b) by one. For
// any other input it returns n = -1. It is small enough to be inlined.
func plainNumber(b []byte, at int) (n, next int) {
	digit := b[at] - '0'
	at++
	for ; digit <= 9 && uint(at) < uint(len(b)); at++ {
		n = n*10 + int(digit)
		if b[at] == '\r' {
			return n, at + 2
		}
		if uint(n-1) >= 999 { // a leading zero, or a fifth digit
			break
		}
		digit = b[at] - '0'
	}
	return -1, 0
}
