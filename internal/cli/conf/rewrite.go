package conf

import (
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cli/file"
)

// Rewrite gives directives of a file other values, at once or not at all. All other lines stay
// as they are, and so do mode, owner and included files. about is the name that a line has in changed.
func Rewrite(path string, changed map[string]string, about func(Line) string) error {
	lines, err := linesOf(path, nil)
	if err != nil || len(changed) == 0 {
		return err
	}
	end := "\n"
	if len(lines) > 0 && strings.HasSuffix(lines[0], "\r\n") {
		end = "\r\n"
	}
	if n := len(lines); n > 0 && !strings.ContainsAny(lines[n-1], "\r\n") {
		lines[n-1] += end
	}
	places, includes := map[string]int{}, false
	for i, text := range lines {
		l, _ := parse(text)
		if _, ok := changed[about(l)]; ok {
			lines[i], places[about(l)] = "", i
		} else if l.Name == "include" { // which would have the last word
			clear(places)
			includes = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		text := name + " " + changed[name] + end
		if name == "save" && includes { // its lines add up
			text = `save ""` + end + text
		}
		if i, ok := places[name]; ok {
			lines[i] = text
		} else {
			lines = append(lines, text)
		}
	}
	return file.Save(path, nil, func(w io.Writer) error {
		_, err := io.WriteString(w, strings.Join(lines, ""))
		return err
	})
}
