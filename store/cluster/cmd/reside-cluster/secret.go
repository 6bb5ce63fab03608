package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/cli/file"
)

// readSecret returns the secret in the named file or, if name is empty, in an environment variable.
//
// Nodes of different versions share a cluster, so the secret that a file yields must never change. That includes a file
// of random bytes, which may begin with anything.
func readSecret(name, env string) (string, error) {
	if name == "" {
		return strings.TrimSpace(os.Getenv(env)), nil
	}
	in, err := file.Open(name, os.Stdin)
	if err != nil {
		return "", err
	}
	defer func() { _ = in.Close() }()

	head, _ := in.Peek(2) // a shorter file implies no mark
	marked := io.MultiReader(strings.NewReader(impliedMark(head)), in)
	secret, err := io.ReadAll(textfile.NewReader(marked))
	if err != nil {
		return "", err
	}
	secret = bytes.TrimSpace(secret)
	if len(secret) == 0 {
		return "", fmt.Errorf("%s is empty", name)
	}
	return string(secret), nil
}

// impliedMark returns the byte order mark of UTF-16 if exactly one of the first two bytes of a secret is zero.
func impliedMark(head []byte) string {
	switch {
	case len(head) < 2:
		return ""
	case head[0] != 0 && head[1] == 0:
		return "\xff\xfe"
	case head[0] == 0 && head[1] != 0:
		return "\xfe\xff"
	}
	return ""
}
