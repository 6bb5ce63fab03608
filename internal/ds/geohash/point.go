package geohash

import "math"

// The places that there are. What lies nearer to a pole has no cell.
const (
	MaxLon = 180
	MaxLat = 85.05112878
)

// Point is a place in degrees: east and north are positive.
type Point struct{ Lon, Lat float64 }

// Valid reports whether there is a number for the place.
func (p Point) Valid() bool {
	return -MaxLon <= p.Lon && p.Lon <= MaxLon && -MaxLat <= p.Lat && p.Lat <= MaxLat
}

// maxStep is the step of the cells that places are kept as.
const maxStep = 26

// Score is the number of the cell that a place is in.
func (p Point) Score() float64 { return float64(cellOf(p, MaxLat, maxStep).bits()) }

// At is the middle of the cell that a score means. There is a place for every score.
func At(score float64) Point {
	row, col := split(scoreBits(score))
	return Point{Lon: midpoint(col, MaxLon), Lat: midpoint(row, MaxLat)}
}

// midpoint is the degree in the middle of a row or column of the finest grid, which reaches so far to
// both sides of 0.
func midpoint(i uint32, limit float64) float64 {
	size := 2 * limit / (1 << maxStep)
	from, to := float64(float64(i)*size)-limit, float64(float64(i+1)*size)-limit
	return min(max((from+to)/2, -limit), limit)
}

// scoreBits is a score as an integer. Those that are no cell's wrap around, as on x86.
func scoreBits(score float64) uint64 {
	switch {
	case score >= 1<<64:
		return 0
	case score >= 1<<63:
		return uint64(int64(score-1<<63)) ^ 1<<63
	case score >= -1<<63:
		return uint64(int64(score))
	}
	return 1 << 63
}

const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"

// Text is the place of a score as a geohash of 11 letters, which others understand: its cells
// reach to the poles. The last letter is always 0, as there are no bits for it.
func Text(score float64) (text [11]byte) {
	bits := cellOf(At(score), 90, maxStep).bits()
	for i := range 10 {
		text[i] = alphabet[bits>>(47-5*i)&31]
	}
	text[10] = alphabet[0]
	return text
}

// radians is the angle of some degrees.
func radians(degrees float64) float64 { return degrees * (math.Pi / 180) }

// degrees is the inverse of radians.
func degrees(radians float64) float64 { return radians / (math.Pi / 180) }
