package commands

import (
	"slices"
	"strings"
)

// Argument values for random commands: common values and edge cases.
var (
	wrongInts = []string{"0", "-1", "abc", "", "1.5", "99", "9223372036854775807", "9223372036854775808"}
	wrong     = append([]string{"x\x00\xff\r\n", "nx", "1e400", "nan", "*", strings.Repeat("w", 65)}, wrongInts...)

	ints = []string{"0", "0", "1", "1", "2", "2", "3", "5", "-1", "-1", "-2", "-3", "10", "-100", "100",
		"9223372036854775807", "-9223372036854775808", "-9223372036854775807", "9223372036854775806", "4294967296", "-4294967297",
		"9223372036854775808", "01", "+1", " 1", "1 ", "-0", "1.0", "1e3", "abc", ""}

	floats = []string{"0", "0", "1", "1", "2", "-1", "3", "1.5", "-2.5", "3.0", "1e3", "0.1", "0.2", "0.3", "1e17", "-1e22", "1e-7", "123456789012345678",
		"inf", "-inf", "+inf", "Infinity", "1e308", "-1e308", "1e400", "1e-400", "5e-324", "nan", "-nan", "0x10", "0x1p3", "-0", "-0.0", ".5", "5.", "1_0", " 1", "1 ", "abc", "",
		"9007199254740993", "1.7976931348623157e308", "3.141592653589793", "100000000000000000000", "0.000001", "17179869184.125"}

	edges = []string{"0", "180", "-180", "85.05112878", "-85.05112878", "85", "-85", "179.9999", "-179.9999", "85.0511288", "180.1", "1e-9", "inf"}

	lengths = []string{"0", "100", "1000", "5000", "1e6", "1e7", "1e7", "1e7", "2e7", "2e7", "2e7", "3e7", "1e300", "inf", "-1", "abc"}

	texts = []string{"a", "b", "c", "d", "e", "f", "g", "h", "aa", "ab", "B", "1", "2", "3", "10", "100", "-1", "-7", "12345",
		"9223372036854775807", "-9223372036854775808", "9223372036854775808", "2147483648", "-32769", "40000", "3.5", "1e3", "007", "+5", "-0", " 1", "",
		"inf", "nan", "0x10", "x\x00y", "\xff\xfe", "line\r\nline", "*", "[a", "(1",
		strings.Repeat("m", 20), strings.Repeat("n", 44), strings.Repeat("o", 45), strings.Repeat("p", 64), strings.Repeat("q", 65), strings.Repeat("r", 300)}

	scoreBounds = []string{"-inf", "+inf", "inf", "(-inf", "(+inf", "0", "(0", "1", "(1", "2", "(2", "3", "1.5", "(1.5", "-1", "1e3", "(1e3", "0x10",
		"1e400", "(1e400", "nan", "(nan", "(", "", "[1", "((1", "abc", "( 1", " 1"}

	lexBounds = []string{"-", "+", "[", "(", "[a", "(a", "[b", "(b", "[c", "(f", "[z", "(zz", "[1", "(9", "a", "", "-1", "+x", "--", "[\xff"}

	widths = []string{"u8", "u8", "i8", "i16", "u4", "i5", "u1", "i1", "u63", "i64", "u64", "i65", "u0", "u", "8", "U8", ""}

	idNames = []string{"lastid", "id", "start", "end", "last-id", "threshold", "max_deleted_entry_id", "stream-id"}
	newIDs  = append(slices.Repeat([]string{"5-*", "6-*", "7-*", "7-*", "7-*"}, 12), "1-1", "5-3", "6-6", "7-20", "7", "18446744073709551615-*", "0-0", "x", "5-x")
	// commonIDs are the IDs that newIDs produces most often. exactIDs lists the commands that need an exact ID.
	exactIDs  = []string{"xack", "xclaim", "xdel", "xackdel", "xdelex", "xnack", "xidmprecord"}
	commonIDs = []string{"5-0", "5-1", "6-0", "6-1", "7-0", "7-0", "7-1", "7-1", "7-2", "7-3", "7-4"}
	entryIDs  = []string{"-", "+", "5", "6", "7", "5-1", "5-2", "5-3", "(5-1", "6-0", "6-1", "(6-2", "7-0", "7-1", "7-2", "7-3", "7-5", "7-7", "7-20", "(7-21", "8", "10", "0", "0-0", "(", "x", "", "$", ">", "*", "1-*"}

	// groupWords holds values for consumer group arguments. The durations are far from the running time of a test.
	groupWords = map[string][]string{"group": {"g", "g", "h"}, "consumer": {"a", "b", "c"}, "entries_read": {"0", "1", "2", "5", "-1", "-2", "x"},
		"min-idle-time": {"0", "0", "0", "-1", "9000000", "x"}, "ms": {"0", "90000000", "-1", "x"}}

	patterns = []string{"*", "*", "?", "a*", "*a", "s*", "[a-c]*", "[^a]*", "[c-a]", "\\*", "[", "[a", "*1", "", "***", "w_*", "hash*->a", "hash0->*", "*->", "nosort", "#", "string*"}

	cursors = []string{"0", "0", "0", "0", "0", "0", "0", "abc", "-1", "18446744073709551615", "18446744073709551616", "", " 0", "0x1"}
)
