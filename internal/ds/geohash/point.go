package geohash

import "math"

// Limits of valid coordinates, in degrees. Points closer to a pole cannot be encoded.
const (
	MaxLon = 180
	MaxLat = 85.05112878
)

// Point is a location in degrees. East and north are positive.
type Point struct{ Lon, Lat float64 }

// Valid reports whether p is within MaxLon and MaxLat and can therefore be encoded.
func (p Point) Valid() bool {
	return -MaxLon <= p.Lon && p.Lon <= MaxLon && -MaxLat <= p.Lat && p.Lat <= MaxLat
}

// maxStep is the precision at which locations are stored, in bits per coordinate.
const maxStep = 26

// Score returns the 52-bit geohash of p as a sorted set score.
func (p Point) Score() float64 { return float64(cellOf(p, MaxLat, maxStep).bits()) }

// At returns the center of the cell that score encodes. Every score decodes to a point.
func At(score float64) Point {
	row, col := split(scoreBits(score))
	return Point{Lon: midpoint(col, MaxLon), Lat: midpoint(row, MaxLat)}
}

// midpoint returns the center, in degrees, of row or column i of the finest grid, which spans -limit to limit.
func midpoint(i uint32, limit float64) float64 {
	size := 2 * limit / (1 << maxStep)
	from := float64(float64(i)*size) - limit
	to := float64(float64(i+1)*size) - limit
	return min(max((from+to)/2, -limit), limit)
}

// scoreBits converts score to an integer. Out-of-range values convert as they do in C on x86.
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

// Text returns the standard 11-character geohash of the location that score encodes. Unlike scores, standard
// geohashes span latitudes up to the poles. The last character is always '0', because no bits are left for it.
func Text(score float64) (text [11]byte) {
	bits := cellOf(At(score), 90, maxStep).bits()
	for i := range 10 {
		text[i] = alphabet[bits>>(47-5*i)&31]
	}
	text[10] = alphabet[0]
	return text
}

// radians converts degrees to radians.
func radians(degrees float64) float64 { return float64(degrees * (math.Pi / 180)) }

// degrees converts radians to degrees.
func degrees(radians float64) float64 { return radians / (math.Pi / 180) }
