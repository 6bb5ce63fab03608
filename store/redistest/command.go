package redistest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/store/resp"
)

// Command is a command that a client has sent.
type Command struct {
	ClientID   int64    // CLIENT ID
	ClientName string   // the name from CLIENT SETNAME, or ""
	Addr       string   // the client's address
	DB         int      // the client's selected database
	Name       string   // in lower case; a subcommand is written "config|set"
	Words      []string // the command name and arguments; passwords are replaced by "(redacted)"
	Refused    string   // the error returned instead of running it, or "" if it was run or queued
	Fault      string   // other effects of faults, such as "delayed 1s, cut within the reply", or ""
}

// String formats the command on one line, as it appears in failure messages.
func (c Command) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "client %d", c.ClientID)
	if c.ClientName != "" {
		fmt.Fprintf(&b, " (%s)", c.ClientName)
	}
	if c.DB != 0 {
		fmt.Fprintf(&b, " [%d]", c.DB)
	}
	b.WriteString(": " + c.line())
	if c.Fault != "" {
		b.WriteString("  <" + c.Fault + ">")
	}
	if c.Refused != "" {
		b.WriteString("  -> " + truncate(c.Refused))
	}
	return b.String()
}

// line returns the command name and arguments on one line, quoted and with long arguments truncated.
func (c *Command) line() string {
	words := make([]string, len(c.Words))
	for i, w := range c.Words {
		words[i] = truncate(quoted(w))
	}
	return strings.Join(words, " ")
}

// truncate shortens word to 100 bytes for display, and appends its full length if it was longer.
func truncate(word string) string {
	const maxLen = 100
	if len(word) <= maxLen {
		return word
	}
	return fmt.Sprintf("%s...(%d bytes)", word[:maxLen], len(word))
}

// Is reports whether the command begins with words. The command name is compared case-insensitively and the
// arguments exactly.
func (c Command) Is(words ...string) bool {
	if len(words) > len(c.Words) {
		return false
	}
	name := strings.Count(c.Name, "|") + 1
	for i, w := range words {
		if w != c.Words[i] && (i >= name || !strings.EqualFold(w, c.Words[i])) {
			return false
		}
	}
	return true
}

// Commands is a list of commands in the order in which the server received them.
type Commands []Command

// Of returns the commands that begin with words. See [Command.Is].
func (all Commands) Of(words ...string) Commands {
	return all.where(func(c Command) bool { return c.Is(words...) })
}

// By returns the commands sent by connections with the given client name (CLIENT SETNAME).
func (all Commands) By(client string) Commands {
	return all.where(func(c Command) bool { return c.ClientName == client })
}

func (all Commands) where(is func(c Command) bool) (found Commands) {
	for _, c := range all {
		if is(c) {
			found = append(found, c)
		}
	}
	return found
}

// String formats the commands, one per line.
func (all Commands) String() string {
	var b strings.Builder
	for _, c := range all {
		b.WriteString("  " + c.String() + "\n")
	}
	return b.String()
}

// newCommand returns the entry in the fake's command log for the call c. v describes the faults that were injected
// into the call. newCommand copies the arguments and redacts passwords.
func newCommand(c *resp.Call, v resp.Verdict) Command {
	k := Command{
		ClientID:   c.ClientID,
		ClientName: c.ClientName,
		Addr:       c.Remote.String(),
		DB:         c.DB,
		Name:       c.Name,
		Refused:    c.Refused,
	}
	for _, a := range c.Args {
		k.Words = append(k.Words, string(a))
	}
	if k.Refused == "" {
		k.Refused = v.Error
	}
	k.Fault = describeVerdict(v)
	redactSecrets(&k)
	return k
}

// describeVerdict returns the text for Command.Fault, which describes the delay and disconnection that v injects.
// It ignores v.Error.
func describeVerdict(v resp.Verdict) string {
	var what []string
	if v.Delay > 0 {
		what = append(what, fmt.Sprintf("delayed %v", v.Delay))
	}
	switch v.Cut {
	case CutBefore:
		what = append(what, "cut before it ran")
	case CutAfter:
		what = append(what, "cut before the reply")
	case CutWithin:
		what = append(what, "cut within the reply")
	}
	return strings.Join(what, ", ")
}

const redacted = "(redacted)"

// redactSecrets replaces the passwords in c with "(redacted)", as Redis does in its slow log.
func redactSecrets(c *Command) {
	words := c.Words
	from := 0
	to := 0
	switch c.Name {
	case "auth":
		from, to = 1, len(words)
	case "hello":
		if i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, "auth") }); i >= 0 {
			from, to = i+1, i+3
		}
	case "acl", "acl|setuser", "migrate":
		from, to = 2, len(words)
	case "config|set":
		for i := 2; i+1 < len(words); i += 2 {
			if isSecretParam(words[i]) {
				words[i+1] = redacted
			}
		}
	}
	for i := from; i < min(to, len(words)); i++ {
		words[i] = redacted
		c.Refused = stripQuotedArgs(c.Refused)
	}
}

// stripQuotedArgs removes the echoed arguments from the text of an "unknown command" error.
func stripQuotedArgs(text string) string {
	before, _, _ := strings.Cut(text, ", with args beginning with: ")
	return before
}

// isSecretParam reports whether the named CONFIG SET parameter holds a credential.
func isSecretParam(name string) bool {
	switch strings.ToLower(name) {
	case "requirepass", "masterauth", "masteruser", "tls-key-file-pass", "tls-client-key-file-pass":
		return true
	}
	return false
}
