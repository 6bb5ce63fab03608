package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The documents that have generated parts, relative to this directory.
const (
	ownPage       = "README.md"       // the measurements page
	handlesPage   = "HANDLES.md"      // the full table of the typed handles
	projectReadme = "../../README.md" // the project's README, which quotes a few figures
)

// generatedDocuments lists the documents that have generated parts.
func generatedDocuments() []string { return []string{ownPage, handlesPage, projectReadme} }

// plotsDir has the page's plots.
const plotsDir = "plots"

// The measurements whose results are stored, each in a file of its name. The page has a
// part for each of them.
const (
	ofHandles = "handles"
	ofServers = "servers"
	ofMemory  = "memory"
	ofGC      = "gc"

	ofDurables = "durables" // what is kept on disk
)

// headlinesPart is the part of the project's README.
const headlinesPart = "headlines"

// page is what documents show: stored results by measurement.
type page map[string]results

// readStored reads the results in a folder.
func readStored(dir string) (page, error) {
	p := page{}
	for _, name := range []string{ofHandles, ofServers, ofMemory, ofGC, ofDurables} {
		r, err := readResults(filepath.Join(dir, name+".txt"))
		if err != nil {
			return nil, err
		}
		p[name] = r
	}
	return p, nil
}

// machine says when and on what results were measured.
func (r results) machine() string {
	return fmt.Sprintf("%s: %s CPUs (%s), %s GiB, %s", r.config("date"), r.config("cpus"), r.config("cpu"), r.config("gib"), r.config("go"))
}

// part is what the page shows of a measurement, in Markdown.
func part(name string, r results) string {
	var body string
	switch name {
	case ofHandles:
		body = table(measurementsOf(r))
	case ofServers:
		body = serverTable(serverComparisonsOf(r))
	case ofMemory:
		body = picture("memory", "Bytes per key, by data type, for Reside and its peers") + "\n" + memoryTable(r)
	case ofGC:
		body = gcTable(r)
	case ofDurables:
		body = durableTable(r)
	}
	return r.caption(name) + body
}

// caption states when, on which machine and at which scale a measurement was made.
func (r results) caption(name string) string {
	return "Measured on " + r.machine() + "; " + r.scale(name) + ".\n\n"
}

// scale says how much was measured.
func (r results) scale(name string) string {
	turns := "median of " + r.config("turns") + " runs"
	if r.config("turns") == "1" {
		turns = "one run"
	}
	switch n := r.elements(); name {
	case ofHandles:
		return fmt.Sprintf("%d elements, %s", n, turns)
	case ofMemory:
		return fmt.Sprintf("worst case between %d and %d elements, %s", n/2, n, turns)
	}
	return turns
}

// picture shows a plot on the ground that the reader has.
func picture(name, words string) string {
	src := func(g theme) string { return plotsDir + "/" + plotFile(name, g) }
	return fmt.Sprintf("<picture><source media=\"(prefers-color-scheme: dark)\" srcset=%q><img alt=%q src=%q></picture>\n",
		src(dark), words, src(light))
}

func plotFile(name string, g theme) string { return name + "-" + string(g) + ".svg" }

// plots draws all plots, by file.
func (p page) plots() (map[string][]byte, error) {
	files := map[string][]byte{}
	for name, b := range map[string]bars{"throughput": throughputBars(p[ofHandles]), "memory": memoryBars(p[ofMemory])} {
		for _, g := range []theme{light, dark} {
			svg, err := b.draw(g)
			if err != nil {
				return nil, err
			}
			files[plotFile(name, g)] = svg
		}
	}
	return files, nil
}

// parts are the generated parts of a document, by name.
func (p page) parts(document string) map[string]string {
	switch document {
	case projectReadme:
		return map[string]string{headlinesPart: p.headlineTable()}
	case handlesPage:
		return map[string]string{ofHandles: part(ofHandles, p[ofHandles])}
	}
	parts := p.summaries()
	for name, r := range p {
		if name != ofHandles {
			parts[name] = part(name, r)
		}
	}
	parts[ofHandles] = p[ofHandles].caption(ofHandles) + picture("throughput", "Operations per second for Reside and its peers")
	return parts
}

// fill puts parts between their marks in a text.
func fill(text string, parts map[string]string) (string, error) {
	for name, part := range parts {
		begin, end := mark(name), mark("end of "+name)
		before, rest, ok := strings.Cut(text, begin)
		_, after, also := strings.Cut(rest, end)
		if !ok || !also {
			return "", fmt.Errorf("bench: document is missing the marker %s or %s", begin, end)
		}
		text = before + begin + "\n" + part + end + after
	}
	return text, nil
}

func mark(name string) string { return "<!-- " + name + ", generated -->" }

// write brings the documents and the plots up to date.
func (p page) write() error {
	for _, document := range generatedDocuments() {
		old, err := os.ReadFile(document)
		if err != nil {
			return err
		}
		text, err := fill(string(old), p.parts(document))
		if err != nil {
			return fmt.Errorf("%s: %w", document, err)
		}
		if err := write(document, []byte(text)); err != nil {
			return err
		}
	}
	plots, err := p.plots()
	if err != nil {
		return err
	}
	for file, svg := range plots {
		if err := write(filepath.Join(plotsDir, file), svg); err != nil {
			return err
		}
	}
	return nil
}

// write writes a file of the project.
func write(name string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}
