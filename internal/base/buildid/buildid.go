// Package buildid identifies the build of the running program.
package buildid

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
)

// Get returns a text that differs between builds of the program, or "" if the build cannot be identified. Only the
// first call reads the executable.
func Get() string { return get() }

var get = sync.OnceValue(func() string {
	// The executable of another program does not identify the Go library that it has loaded.
	info, ok := debug.ReadBuildInfo()
	if !ok || slices.Contains(info.Settings, debug.BuildSetting{Key: "-buildmode", Value: "c-shared"}) {
		return ""
	}
	f, err := openExecutable()
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	id, err := read(f)
	if err != nil {
		return ""
	}

	// Where a deployment can replace the file of a running program, its versions still tell it from the new one.
	return id + "\n" + info.String()
})

func openExecutable() (*os.File, error) {
	if runtime.GOOS == "linux" {
		return os.Open("/proc/self/exe") // it is the running file, even if that has been replaced
	}
	path, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

const (
	headSize = 64 << 10 // the linker puts the ID near the start of the file
	idLen    = 83       // four hashes of 20 characters, separated by slashes
)

// read returns the ID that the go command has given an executable or, if it has none, a hash of the whole file.
func read(executable io.Reader) (string, error) {
	head, err := io.ReadAll(io.LimitReader(executable, headSize))
	if err != nil {
		return "", err
	}

	// The ID follows the name of an ELF note, or a marker in other formats. A linker flag can replace it with a constant.
	for _, marker := range []string{"Go\x00\x00", "\xff Go build ID: \""} {
		_, rest, _ := bytes.Cut(head, []byte(marker))
		if len(rest) >= idLen && rest[20] == '/' && rest[41] == '/' && rest[62] == '/' {
			return string(rest[:idLen]), nil
		}
	}

	hash := sha256.New()
	hash.Write(head)
	if _, err := io.Copy(hash, executable); err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), nil
}
