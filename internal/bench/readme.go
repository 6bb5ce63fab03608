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

// plotsDir is the directory of the generated plots.
const plotsDir = "plots"

// Names of the measurements. Each has a results file of that name and a section on the measurements page.
const (
	ofHandles = "handles"
	ofServers = "servers"
	ofMemory  = "memory"
	ofGC      = "gc"

	ofDurables       = "durables" // persistence
	ofConfigurations = "configurations"
	ofEveryday       = "everyday"
	ofPauses         = "pauses"  // calls beside slow calls
	ofRecords        = "records" // package types/table
)

// headlinesPart names the generated section of the project's README.
const headlinesPart = "headlines"

// page holds the stored results by measurement name. The documents are generated from it.
type page map[string]results

// readStored reads the results files in dir.
func readStored(dir string) (page, error) {
	p := page{}
	names := []string{ofHandles, ofServers, ofMemory, ofGC, ofDurables, ofConfigurations, ofEveryday, ofPauses, ofRecords}
	for _, name := range names {
		r, err := readResults(filepath.Join(dir, name+".txt"))
		if err != nil {
			return nil, err
		}
		p[name] = r
	}
	return p, nil
}

// machine returns the date of the results and a description of the machine.
func (r results) machine() string {
	return fmt.Sprintf("%s: %s CPUs (%s), %s GiB, %s", r.config("date"), r.config("cpus"), r.config("cpu"), r.config("gib"), r.config("go"))
}

// part returns the Markdown section for the named measurement, or "" if there are no results.
func part(name string, r results) string {
	if len(r.samples) == 0 {
		return ""
	}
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
	case ofConfigurations:
		body = configurationTables(r)
	case ofEveryday:
		body = everydayTable(r)
	case ofPauses:
		body = pausesTable(r)
	case ofRecords:
		body = recordsTable(r)
	}
	return r.caption(name) + body
}

// caption states when, on which machine and at which scale a measurement was made.
func (r results) caption(name string) string {
	return "Measured on " + r.machine() + "; " + r.scale(name) + ".\n\n"
}

// scale describes the element count and the number of runs of the named measurement.
func (r results) scale(name string) string {
	turns := "median of " + r.config("turns") + " runs"
	if r.config("turns") == "1" {
		turns = "one run"
	}
	n := r.elements()
	switch name {
	case ofHandles, ofConfigurations, ofPauses:
		return fmt.Sprintf("%d elements, %s", n, turns)
	case ofRecords:
		return fmt.Sprintf("%d records, %s", recordCount, turns)
	case ofEveryday:
		return fmt.Sprintf("%d calls per run, %s", n, turns)
	case ofMemory:
		return fmt.Sprintf("worst case between %d and %d elements, %s", n/2, n, turns)
	}
	return turns
}

// picture returns HTML that shows the named plot in the reader's theme, with words as its alt text.
func picture(name, words string) string {
	src := func(g theme) string { return plotsDir + "/" + plotFile(name, g) }
	return fmt.Sprintf("<picture><source media=\"(prefers-color-scheme: dark)\" srcset=%q><img alt=%q src=%q></picture>\n",
		src(dark), words, src(light))
}

func plotFile(name string, g theme) string { return name + "-" + string(g) + ".svg" }

// plots renders all plots and returns them by file name.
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

// parts returns the generated sections of a document by name.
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

// fill inserts generated sections into the document text and returns the result. parts maps each section's name to
// its content, which is placed between that section's begin and end markers.
func fill(text string, parts map[string]string) (string, error) {
	for name, part := range parts {
		begin := mark(name)
		end := mark("end of " + name)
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

// write regenerates the documents and the plots.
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

// write writes text to the named file, creating its directory if necessary.
func write(name string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}
