package debug

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// A browser controls one tab of Chromium with the DevTools protocol, whose messages are JSON followed by a zero byte.
type browser struct {
	t        *testing.T
	requests *os.File
	replies  *bufio.Reader
	session  string
	loaded   bool // the last navigation has ended
}

type object = map[string]any

func startBrowser(t *testing.T) *browser {
	childIn, requests, err := os.Pipe()
	require.NoError(t, err)
	replies, childOut, err := os.Pipe()
	require.NoError(t, err)
	cmd := browserCommand(t, "--remote-debugging-pipe", "about:blank")
	cmd.ExtraFiles = []*os.File{childIn, childOut}
	require.NoError(t, cmd.Start())
	_ = childIn.Close()
	_ = childOut.Close()
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test's context has killed it
		_ = requests.Close()
		_ = replies.Close()
	})
	b := &browser{t: t, requests: requests, replies: bufio.NewReader(replies)}
	target := b.call("Target.createTarget", object{"url": "about:blank"})["targetId"]
	b.session = fmt.Sprint(b.call("Target.attachToTarget", object{"targetId": target, "flatten": true})["sessionId"])
	b.call("Page.enable", object{})
	return b
}

// receive reads one message. It returns the result of a call, or nil for an event.
func (b *browser) receive() object {
	data, err := b.replies.ReadBytes(0)
	require.NoError(b.t, err)
	var m struct {
		Method        string
		Result, Error object
	}
	require.NoError(b.t, json.Unmarshal(data[:len(data)-1], &m))
	require.Nil(b.t, m.Error)
	b.loaded = b.loaded || m.Method == "Page.loadEventFired"
	return m.Result
}

func (b *browser) call(method string, params object) object {
	request := must(json.Marshal(object{"id": 1, "sessionId": b.session, "method": method, "params": params}))
	must(b.requests.Write(append(request, 0)))
	for {
		if result := b.receive(); result != nil {
			return result
		}
	}
}

// eval returns the value of a JavaScript expression. The page's Content Security Policy does not apply to it.
func (b *browser) eval(expression string) any {
	reply := b.call("Runtime.evaluate", object{"expression": expression, "returnByValue": true})
	require.Nil(b.t, reply["exceptionDetails"], expression)
	return reply["result"].(object)["value"]
}

func (b *browser) resize(width, height int) {
	b.call("Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false})
}

// navigate calls start, and waits until the next page has loaded.
func (b *browser) navigate(start func()) {
	b.loaded = false
	start()
	for !b.loaded {
		b.receive()
	}
}

func (b *browser) open(url string) {
	b.navigate(func() { b.call("Page.navigate", object{"url": url}) })
}

// click clicks the first visible button or summary with the given label.
func (b *browser) click(label string) {
	b.eval(fmt.Sprintf(`[...document.querySelectorAll("button, summary")].
		find(e => e.textContent == %q && e.checkVisibility()).click()`, label))
}

// submit clicks a button, and returns the text of the next page.
func (b *browser) submit(label string) string {
	b.navigate(func() { b.click(label) })
	return fmt.Sprint(b.eval("document.body.innerText"))
}
