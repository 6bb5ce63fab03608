package geohash

import (
	"math"

	"github.com/residedb/reside/internal/base/fpmath"
	"github.com/residedb/reside/internal/base/libm"
)

// Area is a search area around a center point: a circle, or a box bounded by two circles of latitude.
type Area struct {
	center        Point
	box           bool
	width, height float64 // distances from the center to the sides, in meters
	corner        float64 // distance from the center to the farthest point, in meters

	// lat and lon bound the distance in degrees between the center and any point in the area. They reject most
	// outside points cheaply.
	lat, lon float64
}

// Circle returns the area within radius of center. unit is the length of radius's unit in meters.
func Circle(center Point, radius, unit float64) Area {
	r := radius * unit
	a := Area{center: center, width: r, height: r, corner: r}
	a.narrow(r)
	return a
}

// Box returns the area of the given width and height around center. unit is the length of their unit in meters.
func Box(center Point, width, height, unit float64) Area {
	corner := math.Sqrt(float64(width/2*(width/2)) + float64(height/2*(height/2)))
	a := Area{center: center, box: true, width: width / 2 * unit, height: height / 2 * unit, corner: corner * unit}
	a.narrow(a.height)
	a.lon = lonSpan(a.width/earthRadius, math.Abs(center.Lat)+a.lat)
	return a
}

// withMargin returns degrees plus a small margin for rounding errors.
func withMargin(degrees float64) float64 { return float64(degrees*(1+1e-9)) + 1e-9 }

// narrow sets a.lat and a.lon, the greatest differences in latitude and longitude that a point may have from the
// area's center, so that they enclose a circle of radius meters.
func (a *Area) narrow(radius float64) {
	a.lat = withMargin(degrees(radius / earthRadius))
	a.lon = 360
	if top := math.Abs(a.center.Lat) + a.lat; top < 90 {
		a.lon = withMargin(degrees(fpmath.Asin(libm.BoundedSin(radius/earthRadius) / libm.BoundedCos(radians(a.center.Lat)))))
	}
}

// Narrow tightens the area's bounds so that Find cheaply rejects most points that are more than radius meters from
// the center. A search for the nearest N points calls it once it has N points within radius, because more distant
// points can then no longer be in the result.
func (a *Area) Narrow(radius float64) {
	b := *a
	b.narrow(radius)
	if b.lat < a.lat {
		a.lat = b.lat
		a.lon = min(a.lon, b.lon)
	}
}

// lonSpan returns an upper bound of the longitude difference, in degrees, between two points of equal latitude that
// are angle radians apart. The points must be no closer to a pole than latitude lat.
func lonSpan(angle, lat float64) float64 {
	if lat < 90 && angle < math.Pi {
		if half := libm.BoundedSin(angle/2) / libm.BoundedCos(radians(lat)); half < 1 {
			return withMargin(2 * degrees(fpmath.Asin(half)))
		}
	}
	return 360
}

// Find decodes score and returns the point and its distance from the center in meters. ok is false if the point is
// outside the area.
func (a *Area) Find(score float64) (p Point, meters float64, ok bool) {
	row, col := split(scoreBits(score))
	p.Lat = midpoint(row, MaxLat)
	if math.Abs(p.Lat-a.center.Lat) > a.lat {
		return p, 0, false
	}
	p.Lon = midpoint(col, MaxLon)
	if lon := math.Abs(p.Lon - a.center.Lon); min(lon, 360-lon) > a.lon {
		return p, 0, false
	}
	if a.box && (latDistance(p.Lat, a.center.Lat) > a.height || Distance(p, Point{a.center.Lon, p.Lat}) > a.width) {
		return p, 0, false
	}
	meters = Distance(a.center, p)
	return p, meters, a.box || meters <= a.width
}

// bounds returns the southwest and northeast corners of the area's bounding box. The width is measured on the side
// that is closer to a pole.
func (a *Area) bounds() (sw, ne Point) {
	up := degrees(a.height / earthRadius)
	edge := a.center.Lat + up
	if a.center.Lat < 0 {
		edge = a.center.Lat - up
	}
	aside := degrees(a.width / earthRadius / libm.BoundedCos(radians(min(math.Abs(edge), 135)))) // larger areas do not use the bounds
	return Point{a.center.Lon - aside, a.center.Lat - up}, Point{a.center.Lon + aside, a.center.Lat + up}
}

// mercatorMax is half of the earth's circumference in the Mercator projection, in meters.
const mercatorMax = 20037726.37

// step estimates the finest geohash precision at which one cell and its eight neighbors cover the area.
func (a *Area) step() uint8 {
	if a.corner == 0 {
		return maxStep
	}
	step := -1
	for reach := a.corner; reach < mercatorMax; reach *= 2 {
		step++
	}
	switch lat := math.Abs(a.center.Lat); { // cells are narrow near the poles
	case lat > 80:
		step -= 2
	case lat > 66:
		step--
	}
	return uint8(min(max(step, 1), maxStep))
}

// neighbors lists the cells that a search examines, in Redis's order, as offsets to the east and to the north.
var neighbors = [9][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// AppendRanges appends to list up to nine score ranges that together contain all points in the area. Reading the
// ranges in sequence, each in ascending order, yields the points in Redis's order.
func (a *Area) AppendRanges(list []Range) []Range {
	sw, ne := a.bounds()
	middle := cellOf(a.center, MaxLat, a.step())
	if middle.step > 1 && !middle.covers(sw, ne) {
		middle = cellOf(a.center, MaxLat, middle.step-1)
	}
	from, to := middle.bounds()
	var last cell
	for _, way := range neighbors {
		east, north := way[0], way[1]
		beyondLat := (north < 0 && from.Lat < sw.Lat) || (north > 0 && to.Lat > ne.Lat)
		beyondLon := (east < 0 && from.Lon < sw.Lon) || (east > 0 && to.Lon > ne.Lon)
		c := middle.neighbor(east, north)
		if (beyondLat || beyondLon) && c.step > 1 {
			continue
		}
		if c == last { // in a coarse grid, one cell can be the neighbor on both sides
			continue
		}
		list = append(list, c.scores())
		last = c
	}
	return list
}

// covers reports whether c and its neighbors cover the box with the corners sw and ne.
func (c cell) covers(sw, ne Point) bool {
	_, north := c.neighbor(0, 1).bounds()
	south, _ := c.neighbor(0, -1).bounds()
	_, east := c.neighbor(1, 0).bounds()
	west, _ := c.neighbor(-1, 0).bounds()
	return !(north.Lat < ne.Lat || south.Lat > sw.Lat || east.Lon < ne.Lon || west.Lon > sw.Lon)
}
