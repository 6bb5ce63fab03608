package disk

import (
	"io"
	"strconv"
	"strings"
)

const conflictPrefix = filePrefix + "conflict-"

// AddConflict durably adds an epoch to the Conflicts that Open returns.
func (d *Dir) AddConflict(epoch uint64) error {
	if err := d.Check(); err != nil {
		return err
	}
	return d.fs.writeFile(conflictPrefix+strconv.FormatUint(epoch, 16), func(io.Writer) error { return nil })
}

// conflicts returns the epochs that AddConflict has recorded among the given files.
func conflicts(files []string) (epochs []uint64) {
	for _, file := range files {
		digits, ok := strings.CutPrefix(file, conflictPrefix)
		if epoch, err := strconv.ParseUint(digits, 16, 64); ok && err == nil {
			epochs = append(epochs, epoch)
		}
	}
	return epochs
}
