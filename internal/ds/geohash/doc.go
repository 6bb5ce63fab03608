// Package geohash is the arithmetic of places on the earth, as Redis has it: a place is a
// number of 52 bits, in which those of its longitude and latitude take turns. Places whose
// numbers begin alike lie in one cell of a grid, so that a search reads a few ranges of
// numbers.
//
// Results are Redis's to the last digit that it shows. So the order of the steps counts, and
// products are rounded before they are added (the conversions to float64 see to that), as some
// processors would round once.
package geohash
