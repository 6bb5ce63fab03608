// Package chromium controls headless Chromium in tests. It defines the flag -chromium, which names the program.
package chromium

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var program = flag.String("chromium", "", "the Chromium `program` with which to run the browser tests")

// Require skips the test unless the flag -chromium is set.
func Require(t *testing.T) {
	if *program == "" {
		t.Skip("needs the flag -chromium; see .ci/run -full browser")
	}
}

// Command returns a command for headless Chromium. The browser can reach only the loopback address, which also has all
// names that end in .test.
func Command(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	profile, err := os.MkdirTemp("", "reside-chromium") //nolint:usetesting // child processes may still write to it
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(profile) })
	return exec.CommandContext(ctx, *program, append([]string{
		"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", "--user-data-dir=" + profile,
		"--no-sandbox", // the sandbox refuses to run as root, as in a container
		"--disable-background-networking", "--disable-component-update", "--no-first-run", "--no-proxy-server",
		"--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--enable-logging=stderr",
	}, args...)...)
}

// A Browser controls one tab of Chromium with the DevTools protocol, whose messages are JSON followed by a zero byte.
type Browser struct {
	t        *testing.T
	requests *os.File
	replies  *bufio.Reader
	session  string
	lastID   int
	loaded   bool // the last navigation has ended
}

type object = map[string]any

// Start starts a browser, which ends with the test.
func Start(t *testing.T) *Browser {
	childIn, requests, err := os.Pipe()
	require.NoError(t, err)
	replies, childOut, err := os.Pipe()
	require.NoError(t, err)
	cmd := Command(t, "--remote-debugging-pipe", "about:blank")
	cmd.ExtraFiles = []*os.File{childIn, childOut}
	require.NoError(t, cmd.Start())
	_ = childIn.Close()
	_ = childOut.Close()
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test's context has killed it
		_ = requests.Close()
		_ = replies.Close()
	})
	b := &Browser{t: t, requests: requests, replies: bufio.NewReader(replies)}
	target := b.call("Target.createTarget", object{"url": "about:blank"})["targetId"]
	b.session = fmt.Sprint(b.call("Target.attachToTarget", object{"targetId": target, "flatten": true})["sessionId"])
	b.call("Page.enable", object{})
	return b
}

// receive reads one message. It returns the ID and the result of a call, or 0 for an event.
func (b *Browser) receive() (id int, result object) {
	data, err := b.replies.ReadBytes(0)
	require.NoError(b.t, err)
	var m struct {
		ID            int
		Method        string
		Result, Error object
	}
	require.NoError(b.t, json.Unmarshal(data[:len(data)-1], &m))
	require.Nil(b.t, m.Error)
	b.loaded = b.loaded || m.Method == "Page.loadEventFired"
	return m.ID, m.Result
}

// send starts a call, and does not wait for its result.
func (b *Browser) send(method string, params object) {
	b.lastID++
	request, err := json.Marshal(object{"id": b.lastID, "sessionId": b.session, "method": method, "params": params})
	require.NoError(b.t, err)
	_, err = b.requests.Write(append(request, 0))
	require.NoError(b.t, err)
}

func (b *Browser) call(method string, params object) object {
	b.send(method, params)
	for {
		if id, result := b.receive(); id == b.lastID {
			return result
		}
	}
}

// Eval returns the value of a JavaScript expression. The page's Content Security Policy does not apply to it.
func (b *Browser) Eval(expression string) any {
	reply := b.call("Runtime.evaluate", object{"expression": expression, "returnByValue": true})
	require.Nil(b.t, reply["exceptionDetails"], expression)
	return reply["result"].(object)["value"]
}

// Text returns the visible text of the page.
func (b *Browser) Text() string { return fmt.Sprint(b.Eval("document.body.innerText")) }

// Resize sets the size of the viewport, in CSS pixels.
func (b *Browser) Resize(width, height int) {
	b.call("Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false})
}

// Navigate calls start, and waits until the next page has loaded.
func (b *Browser) Navigate(start func()) {
	b.loaded = false
	start()
	for !b.loaded {
		b.receive()
	}
}

// Open loads the page at url.
func (b *Browser) Open(url string) {
	b.Navigate(func() { b.call("Page.navigate", object{"url": url}) })
}

// control returns an expression for the first visible button or summary with the given label.
func control(label string) string {
	return fmt.Sprintf(`[...document.querySelectorAll("button, summary")].
		find(e => e.textContent == %q && e.checkVisibility())`, label)
}

// Click clicks the first visible button or summary with the given label.
func (b *Browser) Click(label string) { b.Eval(control(label) + ".click()") }

// Submit clicks a button, and returns the text of the next page.
func (b *Browser) Submit(label string) string {
	b.Navigate(func() { b.Click(label) })
	return b.Text()
}

// SubmitTwice is like Submit, but clicks twice with the mouse. It calls pause between the clicks.
func (b *Browser) SubmitTwice(label string, pause func()) string {
	center := b.Eval(`{
		const button = ` + control(label) + `;
		button.scrollIntoView({block: "center", inline: "center"});
		const box = button.getBoundingClientRect();
		({x: box.x + box.width / 2, y: box.y + box.height / 2})
	}`).(object)
	click := func(count int) {
		for _, event := range []string{"mousePressed", "mouseReleased"} {
			b.send("Input.dispatchMouseEvent",
				object{"type": event, "x": center["x"], "y": center["y"], "button": "left", "clickCount": count})
		}
	}
	b.Navigate(func() {
		click(1)
		pause()
		click(2)
	})
	return b.Text()
}
