package geohash

import (
	"math"

	"github.com/residedb/reside/internal/base/libm"
)

// earthRadius is the radius of the earth in meters.
const earthRadius = 6372797.560856

// Distance returns the great-circle distance between a and b in meters, using the haversine formula.
// Redis stores distances with all digits, so the functions must round as those of the C library do.
func Distance(a, b Point) float64 {
	v := libm.BoundedSin((radians(b.Lon) - radians(a.Lon)) / 2)
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	south := radians(a.Lat)
	north := radians(b.Lat)
	u := libm.BoundedSin((north - south) / 2)
	h := float64(u*u) + float64(libm.BoundedCos(south)*libm.BoundedCos(north)*v*v)
	return 2 * earthRadius * libm.BoundedAsin(math.Sqrt(min(h, 1)))
}

// latDistance returns the distance in meters between the latitudes a and b along a meridian.
func latDistance(a, b float64) float64 { return earthRadius * math.Abs(radians(b)-radians(a)) }
