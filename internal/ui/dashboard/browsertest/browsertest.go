// Package browsertest drives a headless Chromium through ChromeDriver, both from the PATH. The tests need only a few
// calls of the WebDriver protocol, and a library for it would take longer to compile than the tests take to run.
package browsertest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// patience is so long that only a hang exceeds it, even on a busy computer.
	patience  = 5 * time.Minute
	pollPause = 250 * time.Millisecond
)

// The codes of WebDriver for special keys.
const (
	Enter      = "\ue007"
	Escape     = "\ue00c"
	ArrowRight = "\ue014"
)

// Browser is a browser with one tab. Its methods fail the test if the browser reports an error.
type Browser struct {
	client  http.Client
	session string // the URL of the WebDriver session
}

// Start starts a browser that can reach only 127.0.0.1, and stops it at the end of the test.
func Start(t testing.TB) *Browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("%v; install the packages chromium and chromium-driver", err)
	}
	flags := []string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--no-proxy-server",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--hide-scrollbars",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"}
	if os.Geteuid() == 0 {
		flags = append(flags, "--no-sandbox") // Chromium refuses to start as root otherwise
	}

	b := &Browser{client: http.Client{Timeout: patience, Transport: &http.Transport{}}, session: startDriver(t)}
	var created struct{ SessionID string }
	b.call(t, "/session", object{"capabilities": object{"alwaysMatch": object{
		"goog:chromeOptions": object{"binary": program, "args": flags},
		"goog:loggingPrefs":  object{"browser": "ALL"},
		"timeouts":           object{"script": patience.Milliseconds()},
	}}}, &created)
	b.session += "/session/" + created.SessionID
	t.Cleanup(func() { _ = b.request(http.MethodDelete, "", nil, nil) }) // the driver's end also stops the browser
	return b
}

// startDriver starts ChromeDriver on a free port, and returns its URL.
func startDriver(t testing.TB) string {
	t.Helper()
	driver := exec.Command("chromedriver", "--port=0")
	driver.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	output, err := driver.StdoutPipe()
	if err == nil {
		err = driver.Start()
	}
	if err != nil {
		t.Fatalf("starting ChromeDriver: %v", err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-driver.Process.Pid, syscall.SIGKILL)
		_ = driver.Wait()
	})

	started := regexp.MustCompile(`started successfully on port (\d+)`)
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if match := started.FindStringSubmatch(lines.Text()); match != nil {
			go func() { _, _ = io.Copy(io.Discard, output) }() // ends with the driver
			return "http://127.0.0.1:" + match[1]
		}
	}
	t.Fatal("ChromeDriver ended without naming its port")
	return ""
}

type object = map[string]any

// call sends a command to the session, and decodes its value into result, unless that is nil.
func (b *Browser) call(t testing.TB, path string, arguments object, result any) {
	t.Helper()
	body, err := json.Marshal(arguments)
	if err == nil {
		err = b.request(http.MethodPost, path, body, result)
	}
	if err != nil {
		t.Fatalf("WebDriver %s %s: %v", path, body, err)
	}
}

func (b *Browser) request(method, path string, body []byte, result any) error {
	request, err := http.NewRequest(method, b.session+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := b.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	var reply struct{ Value json.RawMessage }
	switch err := json.NewDecoder(response.Body).Decode(&reply); {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%.500s", reply.Value)
	case result == nil:
		return nil
	}
	return json.Unmarshal(reply.Value, result)
}

func (b *Browser) devTools(t testing.TB, command string, parameters object, result any) {
	t.Helper()
	b.call(t, "/goog/cdp/execute", object{"cmd": command, "params": parameters}, result)
}

// Open loads a page.
func (b *Browser) Open(t testing.TB, url string) {
	t.Helper()
	b.call(t, "/url", object{"url": url}, nil)
}

// SetWindow sets the size of the page in pixels, and the color scheme: "light" or "dark".
func (b *Browser) SetWindow(t testing.TB, width, height int, scheme string) {
	t.Helper()
	b.devTools(t, "Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.devTools(t, "Emulation.setEmulatedMedia",
		object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// Eval returns the value of a JavaScript expression or promise as a string.
func (b *Browser) Eval(t testing.TB, expression string) (value string) {
	t.Helper()
	script := "return Promise.resolve(" + expression + ").then(String)"
	b.call(t, "/execute/sync", object{"script": script, "args": []any{}}, &value)
	return value
}

// Text returns the text of the visible elements that match a CSS selector, with each run of white space as one space.
func (b *Browser) Text(t testing.TB, selector string) string {
	t.Helper()
	text := b.Eval(t, fmt.Sprintf(`[...document.querySelectorAll(%q)].filter((e) => e.checkVisibility())
		.map((e) => e.innerText).join(" ")`, selector))
	return strings.Join(strings.Fields(text), " ")
}

// WaitFor waits until the Text of a selector contains want, and returns the time that this took.
func (b *Browser) WaitFor(t testing.TB, selector, want string) time.Duration {
	t.Helper()
	start := time.Now()
	for !strings.Contains(b.Text(t, selector), want) {
		if time.Since(start) > patience {
			t.Fatalf("%s does not show %q after %s. The page shows:\n%s", selector, want, patience, b.Text(t, "main"))
		}
		time.Sleep(pollPause)
	}
	return time.Since(start)
}

// element returns the path of the first element that matches a CSS selector.
func (b *Browser) element(t testing.TB, selector string) string {
	t.Helper()
	const idKey = "element-6066-11e4-a52e-4f735466cecf" // defined by WebDriver
	var reference map[string]string
	b.call(t, "/element", object{"using": "css selector", "value": selector}, &reference)
	return "/element/" + reference[idKey]
}

// Click clicks on an element.
func (b *Browser) Click(t testing.TB, selector string) {
	t.Helper()
	b.call(t, b.element(t, selector)+"/click", object{}, nil)
}

// Type gives an element the focus, and presses keys.
func (b *Browser) Type(t testing.TB, selector, keys string) {
	t.Helper()
	b.call(t, b.element(t, selector)+"/value", object{"text": keys}, nil)
}

// WaitInFrame is like WaitFor for the page in the frame that matches a selector.
func (b *Browser) WaitInFrame(t testing.TB, frame, selector, want string) {
	t.Helper()
	var reference object
	b.call(t, "/element", object{"using": "css selector", "value": frame}, &reference)
	b.Eval(t, fmt.Sprintf("document.querySelector(%q).scrollIntoView()", frame)) // frames load when they are visible
	b.call(t, "/frame", object{"id": reference}, nil)
	b.WaitFor(t, selector, want)
	b.call(t, "/frame/parent", object{}, nil)
}

// Clipboard returns the text in the clipboard.
func (b *Browser) Clipboard(t testing.TB) string {
	t.Helper()
	b.call(t, "/permissions", object{"descriptor": object{"name": "clipboard-read"}, "state": "granted"}, nil)
	return b.Eval(t, "navigator.clipboard.readText()")
}

// Errors returns the errors in the console since the last call, such as violations of the content security policy.
func (b *Browser) Errors(t testing.TB) (messages []string) {
	t.Helper()
	var entries []struct{ Level, Message string }
	b.call(t, "/se/log", object{"type": "browser"}, &entries)
	for _, e := range entries {
		if e.Level == "SEVERE" {
			messages = append(messages, e.Message)
		}
	}
	return messages
}

// Screenshot writes a PNG file of the window.
func (b *Browser) Screenshot(t testing.TB, path string) {
	t.Helper()
	var shot struct{ Data []byte }
	b.devTools(t, "Page.captureScreenshot", object{}, &shot)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, shot.Data, 0o644); err != nil {
		t.Fatal(err)
	}
}
