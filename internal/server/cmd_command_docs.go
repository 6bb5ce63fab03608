package server

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/wire"
)

// documentCommands returns the COMMAND DOCS reply for the named commands, or for all if names is empty. Unknown
// names are skipped.
func (c *conn) documentCommands(names [][]byte) replyFunc {
	list := c.srv.table.Top()
	if len(names) > 0 {
		list = nil
		for _, name := range names {
			if n := c.srv.table.Find(lower(name)); c.srv.table.Enabled(n) {
				list = append(list, n)
			}
		}
	}
	return func(w *wire.Writer) { putDocs(w, list) }
}

func putDocs(w *wire.Writer, list []*command.Named) {
	w.Map(len(list))
	for _, n := range list {
		w.BulkString(n.Meta().Name)
		putDoc(w, n)
	}
}

func putDoc(w *wire.Writer, n *command.Named) {
	m := n.Meta()
	subs := n.Subcommands()
	fields := 3
	if len(n.Spec.Arguments) > 0 && len(subs) == 0 {
		fields++
	}
	if len(subs) > 0 {
		fields++
	}
	w.Map(fields)
	w.BulkString("summary")
	w.BulkString(m.Summary)
	w.BulkString("since")
	w.BulkString(m.Since)
	w.BulkString("group")
	w.BulkString(m.Group)
	if len(n.Spec.Arguments) > 0 && len(subs) == 0 {
		w.BulkString("arguments")
		putArguments(w, n.Spec.Arguments)
	}
	if len(subs) > 0 {
		w.BulkString("subcommands")
		putDocs(w, subs)
	}
}

func putArguments(w *wire.Writer, list []arg.Argument) {
	w.Array(len(list))
	for i := range list {
		putArgument(w, &list[i])
	}
}

// putArgument writes the COMMAND DOCS entry of an argument and its children, omitting empty fields.
func putArgument(w *wire.Writer, argument *arg.Argument) {
	var flags []string
	if argument.Optional {
		flags = append(flags, "optional")
	}
	if argument.Multiple {
		flags = append(flags, "multiple")
	}
	if argument.MultipleToken {
		flags = append(flags, "multiple_token")
	}
	fields := 2
	hasToken := argument.Token != "" || argument.Type == "pure-token"
	for _, there := range []bool{argument.NamesKeys(), hasToken, len(flags) > 0, len(argument.Arguments) > 0} {
		if there {
			fields++
		}
	}
	w.Map(fields)
	w.BulkString("name")
	w.BulkString(argument.Name)
	w.BulkString("type")
	w.BulkString(argument.Type)
	if argument.NamesKeys() {
		w.BulkString("key_spec_index")
		w.Int(int64(argument.KeySpec))
	}
	if hasToken {
		w.BulkString("token")
		w.BulkString(argument.Token)
	}
	if len(flags) > 0 {
		w.BulkString("flags")
		putWords(w, flags, "")
	}
	if len(argument.Arguments) > 0 {
		w.BulkString("arguments")
		putArguments(w, argument.Arguments)
	}
}
