package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime/coverage"

	"github.com/residedb/reside/internal/test/testenv"
)

// A cost is the counted work of a call.
type cost struct {
	bytes  int64 // allocated
	blocks int64 // basic blocks executed; 0 unless the program is a coverage build
}

func (c cost) String() string { return fmt.Sprintf("%d bytes and %d blocks", c.bytes, c.blocks) }

// isWithin reports whether c is at most about factor times base. The tolerance covers logarithmic factors, random choices,
// and containers that grow by a node or a chunk. It is well below the cost of one pass over the larger data.
func (c cost) isWithin(base cost, factor int, in *scenario) bool {
	const (
		tolerance   = 2
		extraBytes  = 40 << 10
		extraBlocks = 3000
	)
	scale := int64(tolerance * factor)
	return c.bytes <= scale*base.bytes+extraBytes+in.extraBytes && c.blocks <= scale*base.blocks+extraBlocks
}

// isCloseTo reports whether c is at most slightly above base, the cost of the same call on the same data. The tolerance
// is below the cost of an allocation or a few steps for each of manyLoops.
func (c cost) isCloseTo(base cost) bool {
	const (
		extraBytes  = 2 << 10
		extraBlocks = 200
	)
	return c.bytes <= base.bytes+base.bytes/4+extraBytes && c.blocks <= base.blocks+base.blocks/4+extraBlocks
}

// costOf returns the cost of f.
func (c *checker) costOf(f func()) cost {
	if !c.countBlocks {
		return cost{bytes: testenv.Allocated(f)}
	}
	check(coverage.ClearCounters())
	allocated := testenv.Allocated(f)
	var counters bytes.Buffer
	check(coverage.WriteCounters(&counters))
	return cost{allocated, sumCounters(&counters)}
}

// sumCounters returns the sum of the counters in a coverage data file. Go's package internal/coverage has the format.
func sumCounters(file *bytes.Buffer) (sum int64) {
	var header struct {
		Magic           [4]byte
		Version         uint32
		_               [16]byte
		Flavor          uint8
		_               [7]byte
		Functions       uint64
		Strings, Params uint32 // sizes in bytes
	}
	check(binary.Read(file, binary.LittleEndian, &header))
	const varintFlavor = 2
	if string(header.Magic[:]) != "\x00cwm" || header.Version != 1 || header.Flavor != varintFlavor {
		panic("the format of Go's coverage counters has changed")
	}
	file.Next(int(header.Strings + header.Params))

	next := func() int64 { return int64(must(binary.ReadUvarint(file))) }
	for range header.Functions {
		counters := next()
		next() // the package
		next() // the function
		for range counters {
			sum += next()
		}
	}
	return sum
}
