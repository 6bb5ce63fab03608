package geohash

// cell is a rectangle of a grid with 2^step columns and rows. The zero value is none.
type cell struct {
	col, row uint32
	step     uint8
}

// cellOf is the cell of a place in a grid that reaches up and down to a latitude. On its
// eastern and northern edge it is one beyond the last, as in Redis.
func cellOf(p Point, top float64, step uint8) cell {
	n := float64(uint64(1) << step)
	return cell{
		col:  uint32((p.Lon + MaxLon) / (2 * MaxLon) * n),
		row:  uint32((p.Lat + top) / (2 * top) * n),
		step: step,
	}
}

// bits is the cell's number: the bits of row and column in turn, that of the row last.
func (c cell) bits() uint64 { return spread(c.row) | spread(c.col)<<1 }

// spread puts a zero before every bit.
func spread(n uint32) uint64 {
	x := uint64(n)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

// split is the inverse of bits.
func split(bits uint64) (row, col uint32) { return gather(bits), gather(bits >> 1) }

// gather is the inverse of spread, whatever stands between the bits.
func gather(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}

// bounds are the corners of the cell in the south-west and the north-east.
func (c cell) bounds() (sw, ne Point) {
	n := float64(uint64(1) << c.step)
	lon := func(col uint32) float64 { return float64(float64(col)/n*(2*MaxLon)) - MaxLon }
	lat := func(row uint32) float64 { return float64(float64(row)/n*(2*MaxLat)) - MaxLat }
	return Point{lon(c.col), lat(c.row)}, Point{lon(c.col + 1), lat(c.row + 1)}
}

// neighbor is the cell so many columns to the east and rows to the north, at most one; the grid
// is round in both ways.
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

// Range is the scores from one up to another that is outside.
type Range struct{ From, To float64 }

// scores are those of the places in the cell.
func (c cell) scores() Range {
	shift := 2 * (maxStep - c.step)
	return Range{float64(c.bits() << shift), float64((c.bits() + 1) << shift)}
}
