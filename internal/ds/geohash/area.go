package geohash

import "math"

// Area is a circle, or a box between circles of latitude, around a place.
type Area struct {
	center        Point
	box           bool
	width, height float64 // from the center to the sides
	corner        float64 // from the center to what is farthest

	// No place in the area is more degrees away from the center: what tells most places
	// that are outside.
	lat, lon float64
}

// Circle is the area up to a radius, which is given in a unit of so many meters.
func Circle(center Point, radius, unit float64) Area {
	r := radius * unit
	a := Area{center: center, width: r, height: r, corner: r}
	a.narrow(r)
	return a
}

// Box is the area that is so wide and high, in a unit of so many meters.
func Box(center Point, width, height, unit float64) Area {
	corner := math.Sqrt(float64(width/2*(width/2)) + float64(height/2*(height/2)))
	a := Area{center: center, box: true, width: width / 2 * unit, height: height / 2 * unit, corner: corner * unit}
	a.narrow(a.height)
	a.lon = lonSpan(a.width/earthRadius, math.Abs(center.Lat)+a.lat)
	return a
}

// withMargin is some degrees and a little more, for what is lost by rounding.
func withMargin(degrees float64) float64 { return degrees*(1+1e-9) + 1e-9 }

// narrow leaves out what is farther away than a radius.
func (a *Area) narrow(radius float64) {
	a.lat = withMargin(degrees(radius / earthRadius))
	a.lon = 360
	if top := math.Abs(a.center.Lat) + a.lat; top < 90 {
		a.lon = withMargin(degrees(math.Asin(math.Sin(radius/earthRadius) / math.Cos(radians(a.center.Lat)))))
	}
}

// Narrow leaves out most of what is farther away than a radius, so that it costs less to look
// at: for who has found enough that is nearer.
func (a *Area) Narrow(radius float64) {
	b := *a
	if b.narrow(radius); b.lat < a.lat {
		a.lat, a.lon = b.lat, min(a.lon, b.lon)
	}
}

// lonSpan is how many degrees of longitude two places of the same latitude have between them, which
// are an angle apart and no nearer to a pole than another latitude.
func lonSpan(angle, lat float64) float64 {
	if lat < 90 && angle < math.Pi {
		if half := math.Sin(angle/2) / math.Cos(radians(lat)); half < 1 {
			return withMargin(2 * degrees(math.Asin(half)))
		}
	}
	return 360
}

// Find is the place of a score, and how many meters it is away from the center; ok is false if it
// is outside.
func (a *Area) Find(score float64) (p Point, meters float64, ok bool) {
	row, col := split(scoreBits(score))
	if p.Lat = midpoint(row, MaxLat); math.Abs(p.Lat-a.center.Lat) > a.lat {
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

// bounds are the corners of what a search has to look through. The width is measured on the
// side that is nearer to a pole.
func (a *Area) bounds() (sw, ne Point) {
	up := degrees(a.height / earthRadius)
	edge := a.center.Lat + up
	if a.center.Lat < 0 {
		edge = a.center.Lat - up
	}
	aside := degrees(a.width / earthRadius / math.Cos(radians(edge)))
	return Point{a.center.Lon - aside, a.center.Lat - up}, Point{a.center.Lon + aside, a.center.Lat + up}
}

// mercatorMax is half of the way around the earth, on its map by Mercator.
const mercatorMax = 20037726.37

// step is a guess at how fine a grid may be so that the area is in a cell and those beside it.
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

// neighbors are the cells that a search looks through, in Redis's order: columns to the east and
// rows to the north.
var neighbors = [9][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// AppendRanges adds to a list the scores among which all places of the area are, nine ranges at
// most. Read one after another, each from its beginning, they give the places in Redis's order.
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
		useless := north < 0 && from.Lat < sw.Lat || north > 0 && to.Lat > ne.Lat ||
			east < 0 && from.Lon < sw.Lon || east > 0 && to.Lon > ne.Lon
		c := middle.neighbor(east, north)
		if useless && c.step > 1 || c == last { // in a coarse grid a cell lies on both sides
			continue
		}
		list = append(list, c.scores())
		last = c
	}
	return list
}

// covers reports whether the cell and those beside it hold all between two corners.
func (c cell) covers(sw, ne Point) bool {
	_, north := c.neighbor(0, 1).bounds()
	south, _ := c.neighbor(0, -1).bounds()
	_, east := c.neighbor(1, 0).bounds()
	west, _ := c.neighbor(-1, 0).bounds()
	return !(north.Lat < ne.Lat || south.Lat > sw.Lat || east.Lon < ne.Lon || west.Lon > sw.Lon)
}
