package server

import (
	"bytes"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/wire"
)

// This file counts the errors of scripts for INFO. The error of a command that a script calls is counted once, even
// if the script passes it on to the client.

// maxScriptErrors is the number of distinct errors that are remembered for one script.
const maxScriptErrors = 16

// countedError is the error of a script that has already been counted as the error of a called command.
type countedError struct{ error }

func (e countedError) Unwrap() error { return e.error }

func (s *scriptSession) CountError(cmd *command.Named, ran bool, text string) {
	s.srv.stats.fail(text)
	if cmd != nil {
		st := &s.srv.stats.commands[cmd.ID]
		orElse(ran, &st.failed, &st.rejected).Add(1)
	}
	if len(s.scriptErrors) < maxScriptErrors && !slices.Contains(s.scriptErrors, text) {
		s.scriptErrors = append(s.scriptErrors, text)
	}
}

// countScriptErrors counts the errors in the result of the script command with the ID cmd. The result is either err,
// which it returns for the caller to report, or the encoded reply.
func (c *conn) countScriptErrors(cmd int, reply []byte, err error) error {
	called := c.scriptErrors
	c.scriptErrors = nil
	counted := func(text string) bool {
		return slices.ContainsFunc(called, func(e string) bool { return strings.HasPrefix(text, e) })
	}
	if err != nil {
		return orElse[error](called != nil && counted(command.ErrorText(err)), countedError{err}, err)
	}
	texts := errorsIn(reply)
	for _, text := range texts {
		if !counted(text) {
			c.srv.stats.fail(text)
		}
	}
	if texts != nil && c.in != nil {
		c.srv.stats.commands[cmd].failed.Add(1)
	}
	return nil
}

// errorsIn returns the texts of the errors in an encoded reply, at any depth.
func errorsIn(reply []byte) (texts []string) {
	if len(reply) == 0 || reply[0] == '$' {
		return nil
	}
	if reply[0] != '-' && !bytes.Contains(reply, []byte("\n-")) {
		return nil
	}
	for len(reply) > 0 {
		token, rest := wire.CutToken(reply)
		if token.Kind == wire.KindError {
			texts = append(texts, string(token.Text))
		}
		reply = rest
	}
	return texts
}
