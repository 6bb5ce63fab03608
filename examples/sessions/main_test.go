package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestSessionsSurviveImportAndRestart(t *testing.T) {
	old := store.New(store.Options{})
	defer func() { require.NoError(t, old.Close()) }()
	require.NoError(t, types.NewStruct[Session](old, "session:ada").Set(t.Context(), Session{Theme: "dark", Visits: 7}))
	var dump bytes.Buffer
	_, err := old.Export(t.Context(), &dump, store.ExportOptions{})
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), dump.Bytes(), 0o600))

	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out, dir, "dump.rdb", []string{"ada", "bob"}))
	require.NoError(t, run(t.Context(), &out, dir, "dump.rdb", []string{"ada"}))
	require.Equal(t, `"ada": {Theme:dark Visits:8}
"bob": {Theme: Visits:1}
"ada": {Theme:dark Visits:9}
`, out.String())
}
