package psync

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl/replica"
)

func TestLinkErrorsMatchCommandError(t *testing.T) {
	require.NoError(t, publicError(nil))
	require.Same(t, io.EOF, publicError(io.EOF))

	command := &replica.CommandError{Name: "CF.ADD", Offset: 7, Err: errors.New("cause")}
	require.IsType(t, new(CommandError), publicError(command)) //nolint:testifylint // callers may use a type assertion

	wrapped := fmt.Errorf("%w; then: %w", command, io.EOF)
	err := publicError(wrapped)
	var got *CommandError
	require.ErrorAs(t, err, &got)
	require.Same(t, publicError(command), got)
	require.EqualError(t, err, wrapped.Error())
	require.ErrorIs(t, err, io.EOF)
	require.ErrorIs(t, err, command.Err)
	require.ErrorIs(t, err, publicError(wrapped), "two conversions must be equal")
}
