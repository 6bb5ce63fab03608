// Idle imports the commands, but uses none.
package main

import (
	_ "github.com/residedb/reside/internal/command"
	_ "github.com/residedb/reside/internal/command/replay/omit"
	_ "github.com/residedb/reside/internal/command/scripting"
)

func main() {}
