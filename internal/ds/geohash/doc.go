// Package geohash implements the geospatial arithmetic of Redis. A location is encoded as a 52-bit geohash that
// interleaves the bits of its longitude and latitude. Locations with a common prefix lie in the same grid cell, so
// a search reads only a few ranges of scores.
//
// Results match those of Redis to the last printed digit. The order of floating-point operations therefore matters,
// and explicit float64 conversions prevent the compiler from fusing a multiplication and an addition (FMA).
package geohash
