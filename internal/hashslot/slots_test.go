package hashslot

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeySlot(t *testing.T) {
	require.Equal(t, 0x31c3, KeySlot([]byte("123456789")))
	for key, counts := range map[string]string{"x{a}{b}": "a", "{}{a}": "{}{a}", "{{a}}": "{a", "}a{": "}a{", "": ""} {
		require.Equal(t, int(crc16(0, []byte(counts))%Count), KeySlot([]byte(key)), key)
	}
}

func TestMapIsImmutable(t *testing.T) {
	old := NewMap([]Node{{Primary: None}, {Primary: None}, {Primary: 0}}).Assign(0, EvenRange(0, 3)).Assign(1, EvenRange(2, 3)).Move(16000, 0).Fail(0, true)
	next := old.Promote(2)
	require.Equal(t, map[Range]int{{0, 5460}: 0, {10923, 16383}: 1}, maps.Collect(old.Ranges()))
	require.Equal(t, []int{0, 0, 5461}, []int{old.PrimaryOf(2), old.Target(16000), old.Served()})
	require.Equal(t, []int{2, 2, 10922}, []int{next.PrimaryOf(0), next.Target(16000), next.Served()})
	require.Empty(t, next.Assign(2, Range{16000, 16000}).Moving())
}
