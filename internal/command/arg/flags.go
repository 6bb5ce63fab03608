package arg

// KeyFlags describe how a command uses a key, as reported by COMMAND INFO.
type KeyFlags uint16

// The key flags. RO, RW, OW and RM mean read-only, read-write, overwrite and remove; the others refine them.
const (
	RO KeyFlags = 1 << iota
	RW
	OW
	RM
	Access
	Update
	Insert
	Delete
	NotKey
	Incomplete
	VariableFlags
)

var keyFlagNames = [...]string{"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "incomplete", "variable_flags"}

// AppendNames appends the names of the flags, as COMMAND INFO spells them, to names.
func (f KeyFlags) AppendNames(names []string) []string {
	for i, n := range keyFlagNames {
		if f&(1<<i) != 0 {
			names = append(names, n)
		}
	}
	return names
}
