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
	projectReadme = "../../README.md" // the project's README, which quotes a few figures
)

// generatedDocuments lists the documents that have generated parts.
func generatedDocuments() []string { return []string{ownPage, projectReadme} }

// Names of the measurements. Each has a results file of that name and a section on the measurements page.
const (
	ofHandles  = "handles"
	ofServers  = "servers"
	ofMemory   = "memory"
	ofProcess  = "process" // the peak memory of a process
	ofGC       = "gc"
	ofDurables = "durables" // persistence
	ofEveryday = "everyday"
	ofPauses   = "pauses"  // calls beside slow calls
	ofRecords  = "records" // package types/table, in memory
	ofStructs  = "structs"
	ofDial     = "dial" // go-redis in the process
	ofFake     = "fake"

	ofDurableRecords = "sqlite" // package types/table, in a directory
)

// Names of the generated sections that are not measurements.
const (
	headlinesPart = "headlines" // in the project's README
	originPart    = "origin"    // on the measurements page
)

// page holds the stored results by measurement name. The documents are generated from it.
type page map[string]results

// readStored reads the results files in dir.
func readStored(dir string) (page, error) {
	p := page{}
	names := []string{
		ofHandles, ofServers, ofMemory, ofGC, ofDurables, ofEveryday, ofPauses, ofRecords, ofDurableRecords,
		ofStructs, ofDial, ofFake, ofProcess,
	}
	for _, name := range names {
		r, err := readResults(filepath.Join(dir, name+".txt"))
		if err != nil {
			return nil, err
		}
		p[name] = r
	}
	return p, nil
}

// machine describes the machine on which the results were measured.
func (r results) machine() string {
	return fmt.Sprintf("%s CPUs (%s), %s GiB, %s", r.config("cpus"), r.config("cpu"), r.config("gib"), r.config("go"))
}

// origin returns a sentence that names the commit, the date and the machine of the results.
func (p page) origin() string {
	r := p[ofHandles]
	return fmt.Sprintf("Measured at commit %s on %s, with %s.\n", r.config("commit"), r.config("date"), r.machine())
}

// checkOrigin returns an error unless all results are from one commit and one kind of machine, as origin claims.
// The peaks of processes may be from another commit, which their caption names.
func (p page) checkOrigin() error {
	describe := func(r results) string { return "commit " + r.config("commit") + " and " + r.machine() }
	want := describe(p[ofHandles])
	for name, r := range p {
		if got := describe(r); got != want && name != ofProcess {
			return fmt.Errorf("bench: %s was measured with %s, but %s with %s: measure everything again", name, got, ofHandles, want)
		}
	}
	return nil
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
		body = memoryTable(r)
	case ofProcess:
		body = processTable(r)
	case ofGC:
		body = gcTable(r)
	case ofDurables:
		body = durableTable(r)
	case ofEveryday:
		body = everydayTable(r)
	case ofPauses:
		body = pausesTable(r)
	case ofRecords:
		body = recordsTable(r)
	case ofDurableRecords:
		body = durableRecordsTable(r)
	case ofStructs:
		body = structSuite().table(r)
	case ofDial:
		body = dialSuite().table(r)
	case ofFake:
		body = fakeSuite().table(r)
	}
	return r.caption(name) + body
}

// caption returns the line above the table of the named measurement.
func (r results) caption(name string) string {
	scale := r.scale(name)
	return strings.ToUpper(scale[:1]) + scale[1:] + ":\n\n"
}

// scale describes the element count and the number of runs of the named measurement.
func (r results) scale(name string) string {
	turns := "median of at least " + r.config("turns") + " runs"
	if r.config("turns") == "1" {
		turns = "one run"
	}
	n := r.elements()
	switch name {
	case ofHandles, ofPauses:
		return fmt.Sprintf("%d elements, %s", n, turns)
	case ofRecords, ofDurableRecords:
		return fmt.Sprintf("%d records, %s", recordCount, turns)
	case ofEveryday:
		return fmt.Sprintf("%d calls per run, %s", n, turns)
	case ofProcess:
		return fmt.Sprintf("peak resident memory, %s at commit %s", turns, r.config("commit"))
	case ofMemory:
		return fmt.Sprintf("highest figure between %d and %d elements, %s", n/2, n, turns)
	}
	return turns
}

// parts returns the generated sections of a document by name.
func (p page) parts(document string) map[string]string {
	if document == projectReadme {
		return map[string]string{headlinesPart: p.headlineTables()}
	}
	parts := map[string]string{
		originPart: p.origin(),
		ofHandles:  p[ofHandles].caption(ofHandles) + p.handlesTable(),
	}
	for name := range p {
		if name != ofHandles {
			parts[name] = part(name, p.published(name))
		}
	}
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

// write regenerates the documents.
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
	return nil
}

// write writes text to the named file, creating its directory if necessary.
func write(name string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}
