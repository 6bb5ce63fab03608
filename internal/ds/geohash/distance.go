package geohash

import "math"

// earthRadius is the radius of the earth in meters.
const earthRadius = 6372797.560856

// Distance returns the great-circle distance between a and b in meters, using the haversine formula.
func Distance(a, b Point) float64 {
	v := sin((radians(b.Lon) - radians(a.Lon)) / 2)
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	south := radians(a.Lat)
	north := radians(b.Lat)
	u := sin((north - south) / 2)
	h := float64(u*u) + float64(cos(south)*cos(north)*v*v)
	return 2 * earthRadius * asin(math.Sqrt(min(h, 1)))
}

// latDistance returns the distance in meters between the latitudes a and b along a meridian.
func latDistance(a, b float64) float64 { return earthRadius * math.Abs(radians(b)-radians(a)) }
