package releases

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

// This file is the program. Each value of a record follows from its key.

// childVariable makes the test binary run a release. Its arguments are a directory, a release and a task.
const childVariable = "RESIDE_RELEASE"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}
	s, err := store.Open(os.Args[1], store.Options{})
	if err == nil {
		err = releases[os.Args[2]](program{context.Background(), s, os.Args[3]})
	}
	if err != nil {
		log.Fatal(err)
	}
}

// The record types of the releases.
type (
	first struct {
		Name, Fax string
		UserId    int64
		Price     int64
	}
	added struct {
		Name, Fax, Email string
		UserId           int64
		Price            int64
	}
	renamedByMistake struct {
		Name, Fax, Email string
		UserID           int64
		Price            int64
	}
	renamed struct {
		Name, Fax, Email string
		UserID           int64 `msgpack:",alias:UserId"`
		Price            int64
	}
	retyped struct {
		Name, Fax, Email string
		UserID           int64 `msgpack:",alias:UserId"`
		Price            string
	}
	split struct {
		First, Last, Fax, Email string
		UserID                  int64
		Price                   string
	}
	removed struct {
		First, Last, Email string
		UserID             int64
		Price              string
	}
)

func newSplit(id int64) split {
	n := strconv.FormatInt(id, 10)
	return split{"Ada" + n, "King" + n, "fax" + n, n + "@example.com", 2 * id, n}
}

func newRenamed(id int64) renamed {
	r := newSplit(id)
	return renamed{r.First + " " + r.Last, r.Fax, r.Email, r.UserID, id}
}

func retype(id int64, r renamed) (int64, retyped, error) {
	return id, retyped{r.Name, r.Fax, r.Email, r.UserID, strconv.FormatInt(r.Price, 10)}, nil
}

func splitName(id int64, r retyped) (int64, split, error) {
	first, last, _ := strings.Cut(r.Name, " ")
	return id, split{first, last, r.Fax, r.Email, r.UserID, r.Price}, nil
}

var releases = map[string]func(program) error{
	"first": func(p program) error {
		return serve(p, "users", "", func(id int64) first {
			r := newRenamed(id)
			return first{r.Name, r.Fax, r.UserID, r.Price}
		})
	},
	"add": func(p program) error {
		return serve(p, "users", "", func(id int64) added {
			r := newRenamed(id)
			return added{r.Name, r.Fax, r.Email, r.UserID, r.Price}
		})
	},
	"rename": func(p program) error { return serve(p, "users", "", newRenamed) },
	"retype": func(p program) error {
		if err := migrate(p, "users.2", "users", retype); err != nil {
			return err
		}
		return serve(p, "users.2", "", func(id int64) retyped {
			_, r, _ := retype(id, newRenamed(id))
			return r
		})
	},
	"split": func(p program) error {
		if err := migrate(p, "users.3", "users.2", splitName); err != nil {
			return err
		}
		return serve(p, "users.3", "", newSplit)
	},
	"remove": func(p program) error {
		return serve(p, "users.3", "Fax", func(id int64) removed {
			r := newSplit(id)
			return removed{r.First, r.Last, r.Email, r.UserID, r.Price}
		})
	},

	// These only edit the struct.
	"rename by mistake": func(p program) error { return serve[renamedByMistake](p, "users", "", nil) },
	"retype by mistake": func(p program) error { return serve[retyped](p, "users", "", nil) },
	"split by mistake":  func(p program) error { return serve[split](p, "users.2", "", nil) },
	"remove by mistake": func(p program) error { return serve[removed](p, "users.3", "", nil) },
}

// The tasks of a release.
const (
	write = "write" // add and update records until it is killed, and print each acknowledged key
	stall = "stall" // print a line within the migration, and wait to be killed
	dump  = "dump"  // print all rows as JSON
)

type program struct {
	ctx   context.Context
	store *store.Store
	task  string
}

func open[V any](p program, name, accept string) (*table.Table[int64, V], error) {
	return table.OpenWith[int64](p.ctx, p.store, name, table.Options[V]{Accept: accept})
}

func migrate[V, Old any](p program, name, oldName string, convert func(int64, Old) (int64, V, error)) error {
	old, err := open[Old](p, oldName, "")
	if err != nil {
		return err
	}
	users, err := open[V](p, name, "")
	if err != nil {
		return err
	}
	return table.Migrate(p.ctx, users, old, func(id int64, record Old) (int64, V, error) {
		if p.task == stall && id > 400 {
			fmt.Println(id)
			<-time.After(time.Hour)
		}
		return convert(id, record)
	})
}

func serve[V any](p program, name, accept string, newRecord func(id int64) V) error {
	users, err := open[V](p, name, accept)
	if err != nil {
		return err
	}
	if p.task == dump {
		rows, _, err := users.Page(p.ctx, users.ByKey().Limit(1<<30))
		if err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(rows)
	}

	for {
		id, err := users.Add(p.ctx, newRecord)
		if err != nil {
			return err
		}
		fmt.Println(id)

		// Rewrite a record that may come from another release. A kill can have left a gap in the keys.
		older, _, err := users.First(p.ctx, users.ByKey().From(id*7919%10007*id/10007))
		if err != nil {
			return err
		}
		if err := users.Update(p.ctx, older.Key, func(*V) error { return nil }); err != nil {
			return err
		}
	}
}
