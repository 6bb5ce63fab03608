// Command quickstart loads a package manager's log into a Reside store and answers questions about it: which
// packages were touched, which were the busiest, which were installed first, and how long it all took.
//
//	go run ./examples/quickstart             # the embedded sample log
//	go run ./examples/quickstart dpkg.log    # your own log
//
// It uses five types: strings for times, a list for the installation order, sets for membership, a sorted set for a
// ranking, and a hash for counts by name.
package main

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/residedb/reside/store"
)

//go:embed dpkg.log
var shipped string

func main() {
	if err := run(context.Background(), os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(1)
	}
}

// run reads the log file named in args, or the embedded log if there is none, and prints the answers to out.
func run(ctx context.Context, out io.Writer, args []string) error {
	name := "dpkg.log"
	text := io.Reader(strings.NewReader(shipped))
	if len(args) > 0 {
		name = args[0]
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		text = f
	}
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	j := newJournal(s)
	if err := j.read(ctx, text); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	a, err := j.answer(ctx)
	if err != nil {
		return err
	}
	a.print(out)
	return nil
}
