package rdb

import (
	"testing"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/persisttest"
)

func TestSnapshotter(t *testing.T) {
	testenv.Slow(t)
	for name, o := range map[string]Options{"plain": {}, "compressed": {Compress: true}, "version 12": {Version: 12}} {
		t.Run(name, func(t *testing.T) {
			m := vfstest.NewMem()
			persisttest.TestSnapshotter(t, func() persist.Snapshotter { return newDirectory(m, o) })
		})
	}
}
