package vfs_test

import (
	"io"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// A saver replaces the file "now". The zero value does so correctly. Each field enables a well-known mistake that
// has lost data in real programs.
type saver struct {
	noSync      bool // rename before the data is durable
	noDirSync   bool // do not sync the directory after the rename
	inPlace     bool // overwrite the old contents
	secondSync  bool // retry a failed file Sync and trust the result
	secondDir   bool // retry a failed directory Sync and trust the result
	ignoreWrite bool // ignore short writes
}

func (s saver) save(d vfs.FS, text string) error {
	if s.inPlace {
		return s.overwrite(d, text)
	}
	f, err := d.Create("next")
	if err != nil {
		return err
	}
	if err := s.fill(f, text); err != nil {
		return err
	}
	if err := d.Rename("next", "now"); err != nil || s.noDirSync {
		return err
	}
	return again(s.secondDir, d.Sync)
}

func (s saver) overwrite(d vfs.FS, text string) error {
	f, err := d.Open("now")
	if err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	return s.fill(f, text)
}

func (s saver) fill(f vfs.File, text string) error {
	for part := range strings.SplitAfterSeq(text, " ") {
		if _, err := io.WriteString(f, part); err != nil && !s.ignoreWrite {
			return err
		}
	}
	if s.noSync {
		return f.Close()
	}
	if err := again(s.secondSync, f.Sync); err != nil {
		return err
	}
	return f.Close()
}

func again(try bool, sync func() error) error {
	err := sync()
	if err != nil && try {
		err = sync()
	}
	return err
}

// losses runs s with a failure and a power cut at each call in turn. It returns the invalid contents found
// afterward: neither the old nor the new text, or the old text after save succeeded.
func losses(t *testing.T, s saver) (lost []string) {
	t.Helper()
	const was, will = "old text", "the new text"
	for n, calls := 1, 1; n <= calls; n++ {
		for _, failure := range []error{nil, syscall.EIO, &vfstest.ShortError{Bytes: 2, Err: syscall.ENOSPC}} {
			m := vfstest.NewMem()
			put(t, m, "now", was)
			require.NoError(t, m.Sync())
			faults, atCall := vfstest.NewFaults(m), m
			faults.Inject(func(c vfstest.Call) error {
				if c.N == n {
					atCall = m.Clone()
					return failure
				}
				return nil
			})
			err := s.save(faults, will)
			calls = max(calls, faults.Calls())
			for seed := range uint64(50) {
				rng := rand.New(rand.NewPCG(seed, uint64(n)))
				if got := content(t, atCall.Clone().Crash(rng), "now"); got != was && got != will && atCall != m {
					lost = append(lost, got)
				}
				if got := content(t, m.Clone().Crash(rng), "now"); got != will && (err == nil || got != was) {
					lost = append(lost, got)
				}
			}
		}
	}
	return lost
}

// TestProtocols checks that the crash simulation passes the correct protocol and detects each mistake.
func TestProtocols(t *testing.T) {
	require.Empty(t, losses(t, saver{}))
	for name, s := range map[string]saver{
		"no sync":               {noSync: true},
		"no directory sync":     {noDirSync: true},
		"in place":              {inPlace: true},
		"second sync":           {secondSync: true},
		"second directory sync": {secondDir: true},
		"write errors ignored":  {ignoreWrite: true},
	} {
		require.NotEmpty(t, losses(t, s), name)
	}
}
