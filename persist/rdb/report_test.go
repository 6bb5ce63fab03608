package rdb

import (
	"fmt"
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/rdbfile"
)

func TestConvertReportCopiesEveryField(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for range 10 { // so that each bool is true at least once
		value, ok := quick.Value(reflect.TypeFor[rdbfile.Report](), random)
		require.True(t, ok)
		report := value.Interface().(rdbfile.Report)
		require.Equal(t, fmt.Sprintf("%+v", report), fmt.Sprintf("%+v", convertReport(report)))
	}
}
