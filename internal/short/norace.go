//go:build !race

package short

const raceEnabled = false
