package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	gotypes "go/types"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/residedb/reside/store"
)

// A declaration is an exported function or method in the source.
type declaration struct {
	pkg      string
	receiver string // the name of the type, or of the package for a function
	doc      string // on one line
	params   []param
}

type param struct{ name, typ string }

func (d *declaration) takesContext() bool {
	return len(d.params) > 0 && d.params[0].typ == "context.Context"
}

// An api holds declarations by names such as "Hash.Set" and "types.GetMany".
type api map[string]*declaration

// parseAPI reads the declarations of packages types, cache and store below the directory root.
func parseAPI(root string) api {
	all := api{}
	for _, pkg := range []string{"types", "types/cache", "store"} {
		for _, path := range must(filepath.Glob(filepath.Join(root, pkg, "*.go"))) {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file := must(parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution))
			for _, decl := range file.Decls {
				if fn, ok := decl.(*ast.FuncDecl); ok && fn.Name.IsExported() {
					all.add(pkg, fn)
				}
			}
		}
	}
	return all
}

func (a api) add(pkg string, fn *ast.FuncDecl) {
	d := &declaration{pkg: pkg, receiver: pkg, doc: strings.Join(strings.Fields(fn.Doc.Text()), " ")}
	if fn.Recv != nil {
		d.receiver = baseName(gotypes.ExprString(fn.Recv.List[0].Type))
	}
	for _, field := range fn.Type.Params.List {
		for _, name := range field.Names {
			d.params = append(d.params, param{name.Name, gotypes.ExprString(field.Type)})
		}
	}
	a[d.receiver+"."+fn.Name.Name] = d
}

// baseName returns the name of a type without a star and without type arguments.
func baseName(typ string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(typ, "*"), "[")
	return name
}

// method returns the name under which a has the method of t, which may be promoted. It returns "" if a lacks it.
func (a api) method(t reflect.Type, method string) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if name := baseName(t.Name()) + "." + method; a[name] != nil {
		return name
	}
	if t.Kind() != reflect.Struct {
		return ""
	}
	for field := range t.Fields() {
		if name := a.method(field.Type, method); field.Anonymous && name != "" {
			return name
		}
	}
	return ""
}

var (
	bigO   = regexp.MustCompile(`\bO\([^)]*\)[^.,]*`)
	isLike = regexp.MustCompile(`^\w+ is like \[?(?:\w+\.)?(\w+)`)

	// sublinear matches the complexities that are at most logarithmic in the size of the data, for a small request.
	sublinear = regexp.MustCompile(`^O\((1|log [np]|layers|k|log n \+ m)\)|` +
		`in that number|number (deleted|of names|of elements (returned|removed))|` +
		`size of (the range|the result|b\b)|for n (keys|consumers)`)
)

// complexity returns the first complexity in the comment of d, or in that of a call that d is like. It returns "" if
// there is none.
func (a api) complexity(d *declaration) string {
	if found := bigO.FindString(d.doc); found != "" {
		return found
	}
	if like := isLike.FindStringSubmatch(d.doc); like != nil {
		if other := a[d.receiver+"."+like[1]]; other != nil && other != d {
			return a.complexity(other)
		}
	}
	return ""
}

// countsRequest reports whether a plain O(n) in the comment of d refers to its arguments, and not to the stored data.
func (d *declaration) countsRequest() bool {
	return slices.ContainsFunc(d.params, func(p param) bool { return p.name == "n" || strings.HasPrefix(p.typ, "...") })
}

// A call is a function, or a method of a subject.
type call struct {
	rule
	*declaration
	name    string
	loop    bool // it returns an iterator
	subject *subject
	bind    func(*fixture) reflect.Value
}

// isLinear reports whether the cost of c may be proportional to the size of its data.
func (c *call) isLinear() bool {
	isSmallRequest := c.complexity == "O(n)" && c.countsRequest()
	isSublinear := isSmallRequest || sublinear.MatchString(c.complexity)
	return c.loop || !isSublinear
}

// runsIn reports whether c is checked in a scenario.
func (c *call) runsIn(in *scenario) bool {
	isExcepted := c.unlessExpired && in.live != nil
	needsTx := c.subject.typ == reflect.TypeFor[*store.Tx]()
	if in.inTx {
		return c.subject.inTx
	}
	return !needsTx && !isExcepted && (in.applies == nil || in.applies(c.subject.data))
}

// listCalls returns the calls to check. It also reports the declarations that neither a call nor a rule covers, and the
// rules that name no declaration.
func listCalls(root string) (calls []*call, problems []string) {
	all := parseAPI(root)
	covered := map[string]bool{}
	add := func(name, declared string, s *subject, typ reflect.Type, bind func(*fixture) reflect.Value) {
		covered[declared] = true
		c := &call{rule: rules[declared], declaration: all[declared], name: name, subject: s, bind: bind}
		needsOtherData := c.only != nil && c.only != s.data
		if _, isListed := unchecked[declared]; isListed || needsOtherData {
			return
		}
		c.loop = typ.NumOut() == 1 && typ.Out(0).CanSeq2()
		if c.complexity == "" {
			c.complexity = all.complexity(c.declaration)
		}
		switch {
		case c.complexity != "":
		case c.takesContext():
			problems = append(problems, name+" has no complexity; state it in the doc comment, or in rules.go")
		default:
			c.complexity = "O(1)"
		}
		calls = append(calls, c)
	}

	for _, s := range subjects {
		for method := range s.typ.Methods() {
			declared := all.method(s.typ, method.Name)
			if method.Name == "Format" || strings.HasPrefix(declared, s.inherits+".") {
				continue
			}
			add(s.name()+"."+method.Name, declared, s, method.Type, func(f *fixture) reflect.Value {
				return s.open(f, mainKey).MethodByName(method.Name)
			})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		fn := reflect.ValueOf(functions[name].fn)
		add(name, name, &subject{data: functions[name].data}, fn.Type(), func(*fixture) reflect.Value { return fn })
	}

	for name, d := range all {
		_, isListed := unchecked[name]
		isPublic := token.IsExported(d.receiver) || d.receiver == d.pkg
		if isPublic && d.takesContext() && !covered[name] && !isListed {
			problems = append(problems, name+" is not checked; add it or its type to rules.go")
		}
	}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(rules)), slices.Collect(maps.Keys(unchecked))) {
		if all[name] == nil {
			problems = append(problems, fmt.Sprintf("rules.go lists %s, which does not exist", name))
		}
	}
	slices.Sort(problems)
	return calls, slices.Compact(problems)
}
