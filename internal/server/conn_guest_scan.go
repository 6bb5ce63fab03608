package server

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// A sortedScan is a call of SCAN, HSCAN, SSCAN or ZSCAN that replies as miniredis does. The elements are sorted, by
// score in a sorted set, and a cursor is an offset into them. SCAN and HSCAN ignore COUNT and return a single page.
type sortedScan struct {
	command.Keyed
	name   string
	offset int
	count  int // the size of a page, or 0 for all elements
	width  int // the number of replies for each element
}

// wrapSortedScan returns a sortedScan for a scan command, and otherwise call.
func wrapSortedScan(cmd *command.Named, call command.Call) command.Call {
	switch name := cmd.Meta().Name; name {
	case "scan", "hscan", "sscan", "zscan":
		return &sortedScan{Keyed: call.(command.Keyed), name: name}
	}
	return call
}

// Decode notes the requested page, and decodes a scan that returns all elements.
func (s *sortedScan) Decode(w *arg.Walker, args [][]byte, db int) error {
	at := orElse(s.name == "scan", 0, 1)
	s.offset = 0
	s.count = 0
	s.width = orElse(s.name == "hscan" || s.name == "zscan", 2, 1)
	args = slices.Clone(args)
	if cursor, err := strconv.ParseUint(string(args[at]), 10, 64); err == nil {
		s.offset = int(min(cursor, allElements))
		args[at] = []byte("0")
	}
	all := []byte(strconv.Itoa(allElements))
	for i := at + 1; i < len(args); i++ {
		option := lower(args[i])
		if option == "novalues" || option == "noscores" {
			s.width = 1
			continue
		}
		i++ // the other options have a value
		if option == "count" && i < len(args) {
			if n, ok := arg.ParseInt(args[i]); ok && n > 0 {
				s.count = int(min(n, allElements))
				args[i] = all
			}
		}
	}
	if s.name == "scan" || s.name == "hscan" {
		s.count = 0
	}
	return s.Keyed.Decode(w, slices.Insert(args, at+1, []byte("COUNT"), all), db)
}

// allElements is a COUNT with which a scan returns everything in one call.
const allElements = 100_000_000

// Run scans all elements, and replaces the reply by the requested page.
func (s *sortedScan) Run(tx *engine.Tx, out *wire.Writer) error {
	mark := out.Len()
	if err := s.Keyed.Run(tx, out); err != nil || out.Overflowed() {
		return err
	}
	list := slices.Collect(wire.Replies(afterLine(bytes.Clone(out.Buf[mark:]))))[1]
	elements := slices.SortedFunc(slices.Chunk(slices.Collect(wire.Replies(afterLine(list))), s.width), s.compare)
	page := elements[min(s.offset, len(elements)):]
	next := 0
	switch {
	case s.offset > 0 && (s.name == "scan" || s.name == "hscan"):
		page = nil
	case s.count <= 0:
	case s.count < len(page), s.count == len(page) && s.name == "sscan":
		page = page[:s.count]
		next = s.offset + s.count
	}
	out.Truncate(mark)
	out.Array(2)
	out.BulkString(strconv.Itoa(next))
	out.Array(len(page) * s.width)
	for _, element := range page {
		out.Buf = append(out.Buf, slices.Concat(element...)...)
	}
	return nil
}

func (s *sortedScan) compare(x, y [][]byte) (order int) {
	if s.name == "zscan" && s.width == 2 {
		a, _ := arg.ParseFloat(bulkText(x[1]))
		b, _ := arg.ParseFloat(bulkText(y[1]))
		order = cmp.Compare(a, b)
	}
	return cmp.Or(order, bytes.Compare(bulkText(x[0]), bulkText(y[0])))
}
