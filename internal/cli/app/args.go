package app

import (
	"slices"
	"strings"
	"unicode"

	"github.com/urfave/cli/v3"
)

// Package cli up to v3.11 trims white space from arguments and drops those after "-". Later versions require
// a newer testify, which every module that imports Reside would then have to use. So the affected arguments
// are wrapped in a byte that no command line contains, and unwrapped after parsing.
const argGuard = "\x00"

// guardArgs returns a copy of args in which "-" and arguments with leading or trailing spaces are escaped, so that
// package cli does not alter them. unguardArgs removes the escapes.
func guardArgs(args []string) []string {
	if slices.Contains(args, "--generate-shell-completion") { // here "-" is the start of a flag
		return args
	}
	guarded := slices.Clone(args)
	for i, arg := range args {
		if arg == "-" || arg != strings.TrimLeftFunc(arg, unicode.IsSpace) {
			guarded[i] = argGuard + guarded[i]
		}
		if arg != strings.TrimRightFunc(arg, unicode.IsSpace) {
			guarded[i] += argGuard
		}
	}
	return guarded
}

// unguardArgs removes the escapes that guardArgs added from the string flags of c, and returns the positional
// arguments of c without escapes.
func unguardArgs(c *cli.Command) []string {
	for _, f := range c.Flags {
		if f, ok := f.(*cli.StringFlag); ok && f.Destination != nil {
			*f.Destination = strings.Trim(*f.Destination, argGuard)
		}
	}
	args := c.Args().Slice()
	for i, arg := range args {
		args[i] = strings.Trim(arg, argGuard)
	}
	return args
}
