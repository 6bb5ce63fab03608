package disk

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

const quarantinePrefix = filePrefix + "quarantine-"

// A Quarantine is the reason why a member must not take part in Raft, or empty.
type Quarantine string

// The reasons for a quarantine.
const (
	RolledBack Quarantine = "rolledback"
	Diverged   Quarantine = "diverged" // takes precedence
)

// quarantineName returns the name of the file for a quarantine. The file is empty, so that it may fit on a full disk.
func quarantineName(shard int, member uint64, q Quarantine) string {
	return fmt.Sprintf("%s%d-%x-%s", quarantinePrefix, shard, member, q)
}

func isQuarantine(name string) bool { return strings.HasPrefix(name, quarantinePrefix) }

func quarantineNames(shard int, member uint64) []string {
	return []string{quarantineName(shard, member, RolledBack), quarantineName(shard, member, Diverged)}
}

// AddQuarantine durably sets the Quarantine that Open returns for a shard, for as long as it has the given member.
func (d *Dir) AddQuarantine(shard int, member uint64, q Quarantine) error {
	if err := d.Check(); err != nil {
		return err
	}
	return d.fs.writeFile(quarantineName(shard, member, q), func(io.Writer) error { return nil })
}

// findQuarantine returns the reason that AddQuarantine has recorded for a member among the given files.
func findQuarantine(files []string, shard int, member uint64) Quarantine {
	for _, q := range []Quarantine{Diverged, RolledBack} {
		if slices.Contains(files, quarantineName(shard, member, q)) {
			return q
		}
	}
	return ""
}
