package storage

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMigrationIsStoredAsAnIndexWithoutName(t *testing.T) {
	const format = `{"version":1,"key":"int","indexes":[{"name":"before","type":"string","section":4},` +
		`%s{"name":"after","type":"int","section":6}],"next":7}`
	for index, want := range map[string]Migration{
		``: {},
		`{"name":"","type":"users","section":5,"building":true},`: {Source: "users", Section: 5},
		`{"name":"","type":"users","section":5},`:                 {Source: "users", Section: 5, Finished: true},
	} {
		raw := fmt.Sprintf(format, index)
		s, err := ParseSchema([]byte(raw))
		require.NoError(t, err)
		require.Equal(t, want, s.Migration)
		require.Equal(t, raw, string(s.Encode()))
		require.Equal(t, []Index{{Name: "before", Type: "string", Section: 4}, {Name: "after", Type: "int", Section: 6}},
			s.Indexes)
	}
}
