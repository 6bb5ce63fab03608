package dump

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// noteSplitGroup prints a warning if Match and Type select only some of the keys of a table or a queue in s.
func (o *Options) noteSplitGroup(ctx context.Context, s *store.Store) error {
	if o.Match+o.Type == "" {
		return nil
	}
	omitted := func(m protected.Member) bool {
		otherType := o.Type != "" && o.Type != rdb.Kind(m.Kind).String()
		otherName := o.Match != "" && !glob.Match([]byte(o.Match), []byte(m.Name))
		return otherType || otherName
	}
	for _, db := range file.InUse(s) {
		for key, err := range s.Select(db).Scan(ctx, o.scan()) {
			if err != nil {
				return err
			}
			if slices.ContainsFunc(protected.GroupOf([]byte(key)), omitted) {
				o.Notef("warning: %q is selected without the other keys of its table or queue, which may then be inconsistent", key)
				return nil
			}
		}
	}
	return nil
}
