package server

import (
	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/lua"
)

type listFunctionsArgs struct {
	named    bool
	pattern  []byte
	withCode bool
}

func (a *listFunctionsArgs) walk(w *arg.Walker) {
	for w.OptionsOr(func(word []byte) error { return arg.Errf("Unknown argument %s", word) }) {
		if (!w.Decoding() || !a.named) && w.Option("LIBRARYNAME", &a.named) {
			if w.Decoding() && w.Rest() == 0 {
				w.Fail(arg.Errf("library name argument was not given"))
			}
			w.Bytes("library-name-pattern", &a.pattern)
		}
		if !w.Decoding() || !a.withCode {
			w.Flag("WITHCODE", &a.withCode)
		}
	}
}

func (c *conn) listFunctions(a listFunctionsArgs) (r reply.None, err error) {
	var found []*scripting.Library
	for _, l := range c.srv.scripts.Catalog().Libraries {
		if !a.named || glob.MatchFold(a.pattern, []byte(l.Name)) {
			found = append(found, l)
		}
	}
	c.out.Array(len(found))
	for _, l := range found {
		n := 3
		if a.withCode {
			n++
		}
		c.out.Map(n)
		c.out.BulkString("library_name")
		c.out.BulkString(l.Name)
		c.out.BulkString("engine")
		c.out.BulkString("LUA")
		c.out.BulkString("functions")
		c.out.Array(len(l.Functions))
		for _, f := range l.Functions {
			c.showFunction(f)
		}
		if a.withCode {
			c.out.BulkString("library_code")
			c.out.Bulk(l.Source)
		}
	}
	return r, nil
}

func (c *conn) showFunction(f *lua.Function) {
	c.out.Map(3)
	c.out.BulkString("name")
	c.out.BulkString(f.Name)
	c.out.BulkString("description")
	if f.HasDescription {
		c.out.BulkString(f.Description)
	} else {
		c.out.Null()
	}
	c.out.BulkString("flags")
	names := f.Flags.Names()
	c.out.Set(len(names))
	for _, name := range names {
		c.out.SimpleString(name)
	}
}

// functionStats tells of the first function that takes so long that others hear of it.
func (c *conn) functionStats(command.NoArgs) (r reply.None, err error) {
	busy, err := c.srv.scripts.BusyFunction()
	if err != nil {
		return r, err
	}
	c.out.Map(2)
	c.out.BulkString("running_script")
	if busy == nil {
		c.out.Null()
	} else {
		c.out.Map(3)
		c.out.BulkString("name")
		c.out.BulkString(busy.Name)
		c.out.BulkString("command")
		reply.Bulks.Put(&c.out, busy.Command)
		c.out.BulkString("duration_ms")
		c.out.Int(busy.Duration.Milliseconds())
	}
	now := c.srv.scripts.Catalog()
	c.out.BulkString("engines")
	c.out.Map(1)
	c.out.BulkString("LUA")
	c.out.Map(2)
	c.out.BulkString("libraries_count")
	c.out.Int(int64(len(now.Libraries)))
	c.out.BulkString("functions_count")
	c.out.Int(int64(now.NumFunctions()))
	return r, nil
}
