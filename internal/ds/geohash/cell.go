package geohash

// cell is a rectangle in a grid of 2^step columns and rows. The zero value is not a valid cell.
type cell struct {
	col, row uint32
	step     uint8
}

// cellOf returns the grid cell that contains p. The grid has 2^step rows and columns, and spans the latitudes
// [-top, top]. As in Redis, a point on the eastern or northern edge maps to one past the last column or row.
func cellOf(p Point, top float64, step uint8) cell {
	n := float64(uint64(1) << step)
	return cell{
		col:  uint32((p.Lon + MaxLon) / (2 * MaxLon) * n),
		row:  uint32((p.Lat + top) / (2 * top) * n),
		step: step,
	}
}

// bits returns the cell's geohash: the interleaved bits of its row and column (Morton code), with the row in the
// even bits.
func (c cell) bits() uint64 { return spread(c.row) | spread(c.col)<<1 }

// spread moves bit i of n to bit 2i of the result.
func spread(n uint32) uint64 {
	x := uint64(n)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

// split de-interleaves a geohash into its row and column. It is the inverse of cell.bits.
func split(bits uint64) (row, col uint32) { return gather(bits), gather(bits >> 1) }

// gather moves bit 2i of x to bit i of the result and ignores the odd bits. It is the inverse of spread.
func gather(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}

// bounds returns the southwest and northeast corners of the cell.
func (c cell) bounds() (sw, ne Point) {
	n := float64(uint64(1) << c.step)
	lon := func(col uint32) float64 { return float64(float64(col)/n*(2*MaxLon)) - MaxLon }
	lat := func(row uint32) float64 { return float64(float64(row)/n*(2*MaxLat)) - MaxLat }
	return Point{lon(c.col), lat(c.row)}, Point{lon(c.col + 1), lat(c.row + 1)}
}

// neighbor returns the cell that is east columns and north rows away from c. Each offset is -1, 0 or 1. The grid
// wraps around in both directions.
func (c cell) neighbor(east, north int) cell {
	last := uint32(1)<<c.step - 1
	if east != 0 {
		c.col = (c.col + uint32(east)) & last
	}
	if north != 0 {
		c.row = (c.row + uint32(north)) & last
	}
	return c
}

// Range is the half-open score interval [From, To).
type Range struct{ From, To float64 }

// scores returns the range of the scores of all points in the cell.
func (c cell) scores() Range {
	shift := 2 * (maxStep - c.step)
	return Range{float64(c.bits() << shift), float64((c.bits() + 1) << shift)}
}
