package app

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v3"
)

func onUsageError(_ context.Context, c *cli.Command, err error, _ bool) error {
	return fmt.Errorf("%w; see %s --help", err, c.FullName())
}

// command returns a subcommand that checks its arguments and passes them to the callback do. synopsis is the
// subcommand's name followed by its arguments, where "[NAME]" is optional and "NAME..." may be repeated.
func (a *app) command(synopsis, usage string, do func(ctx context.Context, args []string) error, flags ...cli.Flag) *cli.Command {
	name, params, _ := strings.Cut(synopsis, " ")
	maxArgs := len(strings.Fields(params))
	minArgs := maxArgs - strings.Count(params, "[")
	return &cli.Command{
		Name: name, ArgsUsage: params, Usage: usage, Flags: flags, OnUsageError: onUsageError,
		HideHelpCommand: true, // "help" may be a key
		Action: func(ctx context.Context, c *cli.Command) error {
			tooMany := c.NArg() > maxArgs && !strings.Contains(params, "...")
			if c.NArg() < minArgs || tooMany {
				return errors.New(strings.TrimSpace("usage: " + c.FullName() + " " + params))
			}
			for i, param := range strings.Fields(params)[:minArgs] {
				if c.Args().Get(i) == "" && param != "KEY" && param != "TABLE" { // probably an unset shell variable
					return errors.New(param + " is empty")
				}
			}
			a.argsValid = true
			return do(ctx, c.Args().Slice())
		},
	}
}

func textFlag(to *string, name, usage string) cli.Flag {
	return &cli.StringFlag{Name: name, Usage: usage, Value: *to, Destination: to}
}

// listFlag returns a flag that may be repeated. Unlike a cli.StringSliceFlag, it does not split its values at commas.
func listFlag(to *[]string, name, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Usage: usage, Value: (*listValue)(to), HideDefault: true}
}

// A listValue is the cli.Value of a listFlag.
type listValue []string

func (l *listValue) Set(value string) error {
	*l = append(*l, value)
	return nil
}

func (l *listValue) Get() any { return l }

func (l *listValue) String() string { return strings.Join(*l, " ") }

func boolFlag(to *bool, name, usage string) cli.Flag {
	return &cli.BoolFlag{Name: name, Usage: usage, Destination: to}
}

// decimal makes integer flags base 10, so that 010 is not parsed as octal.
var decimal = cli.IntegerConfig{Base: 10}

func intFlag(to *int, name, usage string) cli.Flag {
	return &cli.IntFlag{Name: name, Usage: usage, Value: *to, Destination: to, Config: decimal, Validator: notNegative[int]}
}

func positionFlag(to *int64, name, usage string) cli.Flag {
	return &cli.Int64Flag{
		Name:        name,
		Usage:       usage,
		Destination: to,
		Config:      decimal,
		Validator:   notNegative[int64],
		HideDefault: true,
	}
}

func durationFlag(to *time.Duration, name, usage string) cli.Flag {
	return &cli.DurationFlag{Name: name, Usage: usage, Value: *to, Destination: to, Validator: notNegative[time.Duration]}
}

func notNegative[N ~int | ~int64](n N) error {
	if n < 0 {
		return errors.New("must not be negative")
	}
	return nil
}
