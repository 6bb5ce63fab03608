package lua

import "math"

// jsonConfig holds the cjson options that scripts can set.
type jsonConfig struct {
	sparseConvert  bool
	sparseRatio    int
	sparseSafe     int
	encodeDepth    int
	decodeDepth    int
	encodeInvalid  int // NaN and infinities: 0 rejects them, 1 writes them, 2 writes null
	precision      int
	keepBuffer     bool
	decodeInvalids bool
}

func (c *jsonConfig) reset() {
	*c = jsonConfig{
		sparseRatio:    2,
		sparseSafe:     10,
		encodeDepth:    1000,
		decodeDepth:    1000,
		precision:      14,
		keepBuffer:     true,
		decodeInvalids: true,
	}
}

// jsonTable resets config to the defaults and returns a new cjson library table that uses config for its options.
func (in *Interp) jsonTable(config *jsonConfig) *table {
	config.reset()
	in.spend(200)
	in.heap.charge(16 * functionSize)
	table := in.newTable(0, 16)
	in.addLibrary(table, library{
		"encode": func(in *Interp, args []value) []value {
			if len(args) != 1 {
				in.argError(1, "expected 1 argument")
			}
			e := jsonEncoder{in.newBuffer(), config}
			e.value(args[0], 0)
			return return1(args, e.finish())
		},
		"decode": func(in *Interp, args []value) []value {
			if len(args) != 1 {
				in.argError(1, "expected 1 argument")
			}
			return return1(args, in.jsonDecode(in.checkText(args, 1), config))
		},
		"new": func(in *Interp, args []value) []value { return return1(args, tableOf(in.jsonTable(&jsonConfig{}))) },
		"encode_sparse_array": func(in *Interp, args []value) []value {
			in.optionCount(args, 3)
			in.switchOption(args, &config.sparseConvert)
			in.intOption(args, 2, &config.sparseRatio, 0, math.MaxInt32)
			in.intOption(args, 3, &config.sparseSafe, 0, math.MaxInt32)
			return append(args[:0], boolean(config.sparseConvert), number(float64(config.sparseRatio)), number(float64(config.sparseSafe)))
		},
		"encode_max_depth": func(in *Interp, args []value) []value {
			return in.oneInt(args, &config.encodeDepth, 1, math.MaxInt32)
		},
		"decode_max_depth": func(in *Interp, args []value) []value {
			return in.oneInt(args, &config.decodeDepth, 1, math.MaxInt32)
		},
		"encode_number_precision": func(in *Interp, args []value) []value { return in.oneInt(args, &config.precision, 1, 14) },
		"encode_keep_buffer":      func(in *Interp, args []value) []value { return in.oneSwitch(args, &config.keepBuffer) },
		"decode_invalid_numbers":  func(in *Interp, args []value) []value { return in.oneSwitch(args, &config.decodeInvalids) },
		"encode_invalid_numbers": func(in *Interp, args []value) []value {
			return in.invalidOption(args, &config.encodeInvalid)
		},
	})
	table.setStr(constant("null"), value{bits: kindLight})
	table.setStr(constant("_NAME"), text(newStr("cjson")))
	table.setStr(constant("_VERSION"), text(newStr("2.1.0")))
	return table
}

func (in *Interp) optionCount(args []value, limit int) {
	in.jsonUsed = true
	if len(args) > limit {
		in.argError(limit+1, "found too many arguments")
	}
}

// intOption sets *option to argument n unless that is nil. It raises an error if the value is not between low and
// high.
func (in *Interp) intOption(args []value, n int, option *int, low, high int) {
	if arg(args, n).isNil() {
		return
	}
	i := in.checkInt(args, n)
	if i < low || i > high {
		in.argError(1, "expected integer between "+itoa(low)+" and "+itoa(high))
	}
	*option = i
}

func (in *Interp) oneInt(args []value, option *int, low, high int) []value {
	in.optionCount(args, 1)
	in.intOption(args, 1, option, low, high)
	return return1(args, number(float64(*option)))
}

// checkOption returns the index in words of the first argument. It raises an error if the argument is not one of
// words.
func (in *Interp) checkOption(args []value, words ...string) int {
	s := in.checkText(args, 1)
	for i, w := range words {
		if s == w {
			return i
		}
	}
	in.argError(1, "invalid option '"+clip(s)+"'")
	return 0
}

func (in *Interp) switchOption(args []value, option *bool) {
	switch v := arg(args, 1); v.bits {
	case kindNil:
	case kindTrue, kindFalse:
		*option = v.truth()
	default:
		*option = in.checkOption(args, "off", "on") == 1
	}
}

func (in *Interp) oneSwitch(args []value, option *bool) []value {
	in.optionCount(args, 1)
	in.switchOption(args, option)
	return return1(args, boolean(*option))
}

func (in *Interp) invalidOption(args []value, option *int) []value {
	in.optionCount(args, 1)
	switch v := arg(args, 1); v.bits {
	case kindNil:
	case kindTrue, kindFalse:
		*option = int(v.bits - kindFalse)
	default:
		*option = in.checkOption(args, "off", "on", "null")
	}
	if *option == 2 {
		return return1(args, text(constant("null")))
	}
	return return1(args, boolean(*option == 1))
}
