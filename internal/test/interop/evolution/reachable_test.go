package evolution

import (
	"database/sql"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// This file tests that a type whose data is all reachable is never refused. Its types are declared, because
// reflect.StructOf can neither add methods nor promote most of those of an embedded field.

// An event inherits the marshal methods of a time, which would drop its name.
type event struct {
	time.Time
	Name string
}

// A level and a point have no unmarshal method.
type (
	level int
	point struct{ X, Y int }
)

func (l level) MarshalText() ([]byte, error) { return fmt.Append(nil, "level ", int(l)), nil }
func (p point) MarshalText() ([]byte, error) { return fmt.Append(nil, p.X, p.Y), nil }

// An account has exported fields within an unexported one, and fields that hold no data.
type (
	account struct {
		owner
		sync.Mutex
		_       struct{}
		Balance int
	}
	owner struct{ Name string }
)

// A Token and a Client stand for types of another package, which are stored in part.
type (
	Token struct {
		Access string
		raw    any
	}
	session struct {
		Token `reside:"exported"`
		Spare *Token `reside:"exported"`
	}
	Client struct {
		Name  string
		Retry func()
	}
	connection struct {
		Client *Client `reside:"exported"`
	}
)

type tree struct {
	Name     string
	Children []tree
}

// beyondJSON has values that encoding/json cannot write, or cannot read back. Only a Document must refuse them.
var beyondJSON = []any{
	event{time.Unix(1.7e9, 999).UTC(), "launch"},
	level(3),
	point{1, -2},
	connection{&Client{Name: "a"}},
}

// reachableValues has values that all layouts must store.
var reachableValues = []any{
	uuid.MustParse("f81d4fae-7dec-11d0-a765-00a0c91e6bf6"),
	&account{owner: owner{"Ada"}, Balance: 7},
	session{Token{Access: "a", raw: nil}, &Token{Access: "b"}},
	tree{"root", []tree{{Name: "leaf"}}},
	90 * time.Minute,
	net.ParseIP("2001:db8::1"),
	netip.MustParseAddr("192.0.2.1"),
	big.NewInt(1 << 62),
	sql.NullTime{Time: time.Unix(1.7e9, 0).UTC(), Valid: true},
}

// wrap returns a struct that has v at the given depth of pointers, containers and structs.
func (g *generator) wrap(v reflect.Value, depth int) reflect.Value {
	t := v.Type()
	if depth == 0 {
		f := g.fieldOf(t, tag{omitEmpty: g.oneIn(4)})
		fields := g.insert([]reflect.StructField{g.fieldOf(stringType, tag{})}, f)
		outer := reflect.New(reflect.StructOf(fields)).Elem()
		outer.FieldByName(f.Name).Set(v)
		return outer
	}
	container := pick(g, t, pointerTo(t), reflect.SliceOf(t), reflect.ArrayOf(1, t), reflect.MapOf(stringType, t))
	outer := reflect.New(container).Elem()
	switch k := outer.Kind(); {
	case outer.Type() == t:
		outer = g.wrap(v, 0)
	case k == reflect.Pointer:
		outer.Set(reflect.New(t))
		outer.Elem().Set(v)
	case k == reflect.Slice:
		outer = reflect.Append(outer, v)
	case k == reflect.Array:
		outer.Index(0).Set(v)
	default:
		outer.Set(reflect.MakeMap(outer.Type()))
		outer.SetMapIndex(reflect.ValueOf("key"), v)
	}
	return g.wrap(outer, depth-1)
}

func TestReachableDataIsStoredAtRunTime(t *testing.T) {
	g := &generator{Rand: testenv.Rand(t, 11)}
	for i, sample := range slices.Concat(beyondJSON, reachableValues) {
		whole := reflect.New(reflect.TypeOf(sample)).Elem()
		whole.Set(reflect.ValueOf(sample))
		for _, l := range []layout{asMap, asEntry, asDocument} {
			t.Run(fmt.Sprintf("%T in a %s", sample, l.handle()), func(t *testing.T) {
				values := []reflect.Value{whole}
				for n := range testenv.Long(400, 12) {
					values = append(values, g.wrap(whole, n%4))
				}
				for _, v := range values {
					o := transfer(v, v.Type(), l)
					if l == asDocument && i < len(beyondJSON) {
						require.Error(t, o.writeErr, "%v", v.Type())
						continue
					}
					require.NoError(t, o.writeErr, "%v", v.Type())
					require.NoError(t, o.readErr, "%v", v.Type())
					require.Equal(t, v.Interface(), o.got.Interface())
				}
			})
		}
	}
}
