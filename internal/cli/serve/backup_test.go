package serve

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/persist"
)

func TestErrorForAnActiveBackupNamesTheDirective(t *testing.T) {
	p := Plan{backupTo: "bucket"}
	err := p.explainInUse(fmt.Errorf("open: %w", &backup.InUseError{Active: true}))
	require.ErrorContains(t, err, "stop that one, or change backup-to")
	require.NotContains(t, err.Error(), "Options.")
	require.Equal(t, persist.ErrLocked, p.explainInUse(persist.ErrLocked))
}
