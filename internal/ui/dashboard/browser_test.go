//go:build programs

package dashboard

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui/dashboard/browsertest"
)

var screenshots = flag.String("screenshots", "", "directory for the pictures of TestBrowserLayouts")

// changingSnapshot is a snapshot that a test replaces. Holding its lock makes the server hang.
type changingSnapshot struct {
	sync.Mutex
	snapshot overview.Snapshot
}

func (c *changingSnapshot) get() overview.Snapshot {
	c.Lock()
	defer c.Unlock()
	return c.snapshot
}

func (c *changingSnapshot) set(s overview.Snapshot) {
	c.Lock()
	defer c.Unlock()
	c.snapshot = s
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// visibleHealth counts the visible icons that have the shape for healthy.
const visibleHealth = `[...document.querySelectorAll(".icon")].filter((icon) => {
	const style = getComputedStyle(icon);
	return icon.checkVisibility() && style.getPropertyValue("--icon") === style.getPropertyValue("--good-icon");
}).length`

func TestBrowserFollowsTheCluster(t *testing.T) {
	current := &changingSnapshot{snapshot: healthySnapshot(9, time.Now())}
	server, stop := serve(t, current.get)
	b := browsertest.Start(t)
	b.SetWindow(t, 1280, 900, "light")
	b.Open(t, server.URL())
	b.WaitFor(t, "h1", "prod is healthy")
	if b.Eval(t, visibleHealth) == "0" {
		t.Error("a healthy page has no icon for healthy")
	}

	t.Run("an update keeps what the user has opened", func(t *testing.T) {
		b.Click(t, "#run-one summary")
		b.WaitInFrame(t, "#run-one iframe", "h1", "apply prod: done")
		b.Type(t, ".tile", browsertest.ArrowRight)
		b.Type(t, ":focus", browsertest.Enter)
		b.WaitFor(t, ".host h2", "w2 healthy")

		current.set(withTrouble(healthySnapshot(9, time.Now()), 2))
		b.WaitFor(t, ".host h2", "w2 unhealthy")
		expect(t, "the open run", b.Eval(t, `document.querySelector("#runs [open]").id`), "run-one")
		expect(t, "the focus", b.Eval(t, "document.activeElement.title"), "w2: unhealthy")
		expect(t, "the title", b.Eval(t, "document.title"), "prod is unhealthy")
		b.Type(t, ":focus", browsertest.Escape)
		expect(t, "the details after Escape", b.Text(t, ".host"), "")
	})
	t.Run("text and commands", func(t *testing.T) {
		b.WaitFor(t, "#problems", hostile)
		b.Click(t, "#problems .copy")
		expect(t, "the clipboard", b.Clipboard(t), "kubectl -n shop describe pod web")
		b.Type(t, "#find input", "P2"+browsertest.Enter)
		b.WaitFor(t, ".host", "3.7.3 · leader")
		b.Type(t, ":focus", browsertest.Escape)
		expect(t, "the console", strings.Join(b.Errors(t), "\n"), "")
	})
	t.Run("search", func(t *testing.T) { checkSearch(t, b) })
	t.Run("the source of the API's data goes silent", func(t *testing.T) {
		s := healthySnapshot(9, time.Now())
		s.Silent = []string{"cp1"}
		current.set(s)
		b.WaitFor(t, "#problems", "the API was read through cp1, which has stopped responding")
		expect(t, "healthy workers and add-ons", b.Text(t, ".tile.good, #software .good"), "")
		b.WaitFor(t, ".endpoint", "through 8 of 9 load balancers")

		s.Silent = []string{"cp1", "cp2", "cp3"}
		current.set(s)
		b.WaitFor(t, ".endpoint", "through 0 of 9 load balancers, 9 unknown")
		expect(t, "healthy parts", b.Text(t, "#cluster .good, #software .good, #plan .card:not(.stale)"), "")
	})
	t.Run("the policy stops foreign scripts", func(t *testing.T) {
		ran := b.Eval(t, `(document.head.append(Object.assign(document.createElement("script"),
			{text: "window.ran = true"})), window.ran)`)
		expect(t, "the inserted script ran", ran, "undefined")
	})
	t.Run("outdated readings", func(t *testing.T) {
		current.set(healthySnapshot(9, time.Now().Add(-2*time.Hour)))
		b.WaitFor(t, "h1", "The state of prod is unknown")
		expect(t, "icons for healthy", b.Eval(t, visibleHealth), "0")
	})
	t.Run("the program hangs, continues and ends", func(t *testing.T) {
		current.set(healthySnapshot(9, time.Now()))
		b.WaitFor(t, "h1", "prod is healthy")
		func() {
			current.Lock()
			defer current.Unlock()
			b.WaitFor(t, "h1", "Not connected")
			expect(t, "the headings", b.Text(t, "h1"), "Not connected: the state of prod is unknown")
			expect(t, "icons for healthy", b.Eval(t, visibleHealth), "0")
		}()
		b.WaitFor(t, "h1", "prod is healthy")
		stop()
		b.WaitFor(t, "h1", "Not connected")
	})
}

// overlap returns an expression that tells whether the first elements of two selectors overlap on the screen.
func overlap(first, second string) string {
	return fmt.Sprintf(`((a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom)(
		...[%q, %q].map((selector) => document.querySelector(selector).getBoundingClientRect()))`, first, second)
}

func checkSearch(t *testing.T, b *browsertest.Browser) {
	for text, want := range map[string]string{
		"w3": "host-w3", "10.0.0.5": "host-w2", "0.0.9": "host-w6", " ": "", "10.9.9.9": "",
	} {
		b.Eval(t, `document.querySelector("#find input").value = ""`)
		b.Type(t, "#find input", text+browsertest.Enter)
		expect(t, "the result for "+text, b.Eval(t, `document.querySelector(":popover-open")?.id ?? ""`), want)
		if want == "" {
			continue
		}

		expect(t, "the focus", b.Eval(t, "document.activeElement.id"), want)
		expect(t, "the details cover the search box", b.Eval(t, overlap(":popover-open", "#find")), "false")
		b.Type(t, ":focus", browsertest.Escape)
		expect(t, "the details after one Escape", b.Text(t, ".host"), "")
		expect(t, "the focus after Escape", b.Eval(t, "document.activeElement.type"), "search")
	}
}

func TestBrowserBannerCoversNothingOnAPhone(t *testing.T) {
	server, stop := serve(t, func() overview.Snapshot { return healthySnapshot(9, time.Now()) })
	b := browsertest.Start(t)
	b.SetWindow(t, 360, 740, "light")
	b.Open(t, server.URL())
	stop()
	b.WaitFor(t, "h1", "Not connected")
	b.Eval(t, `document.getElementById("cluster").scrollIntoView()`)
	expect(t, "the banner covers a card", b.Eval(t, overlap("#offline", "#cluster")), "false")
}

func TestBrowserOpensTheFile(t *testing.T) {
	var page bytes.Buffer
	path := filepath.Join(t.TempDir(), "prod.html")
	if err := newRenderer(t).WriteFile(&page, withTrouble(healthySnapshot(9, time.Now()), 2), time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, page.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}

	b := browsertest.Start(t)
	b.Open(t, "file://"+path)
	b.WaitFor(t, "main", "This is a snapshot")
	b.Click(t, "#run-one summary")
	b.WaitInFrame(t, "#run-one iframe", "h1", "apply prod: done")
	b.Click(t, ".tile.bad")
	b.WaitFor(t, ".host", "the host has stopped responding")
	expect(t, "requests", b.Eval(t, `performance.getEntriesByType("resource").length`), "0")
	expect(t, "the console", strings.Join(b.Errors(t), "\n"), "")
}

// withLongBackups gives the first backups the longest texts that are usual.
func withLongBackups(s overview.Snapshot) overview.Snapshot {
	list := s.Backups.Value.List
	list[0].Name = "production-frankfurt-20270104T120000Z-control-plane-1"
	list[0].Hosts = []string{"cp1", "cp2", "cp3"}
	list[1].Test = &backup.Test{Failed: "the API server did not become ready"}
	return s
}

// TestBrowserLayouts checks that the page fits its window, and logs the time until the browser has drawn it.
func TestBrowserLayouts(t *testing.T) {
	now := time.Now()
	b := browsertest.Start(t)
	for _, c := range []struct {
		name, scheme  string
		width, height int
		snapshot      overview.Snapshot
		click         string
	}{
		{"healthy", "light", 1280, 1900, healthySnapshot(9, now), "#revision-3 summary"},
		{"trouble", "dark", 1280, 2100, withTrouble(healthySnapshot(9, now), 5), ""},
		{"backups", "light", 1280, 1500, withLongBackups(healthySnapshot(9, now)), "#backups summary"},
		{"narrow-details", "light", 360, 740, withTrouble(healthySnapshot(9, now), 5), ".box.bad"},
		{"narrow", "light", 360, 3400, withTrouble(healthySnapshot(9, now), 5), ""},
		{"outdated", "light", 1280, 800, healthySnapshot(200, now.Add(-2*time.Hour)), ""},
		{"details", "dark", 1280, 800, withTrouble(healthySnapshot(200, now), 37), ".box.bad"},
		{"200", "light", 1280, 900, withTrouble(healthySnapshot(200, now), 37), ""},
		{"5000", "light", 1280, 1300, healthySnapshot(5000, now), ""},
		{"5000-trouble", "dark", 1280, 1900, withTrouble(healthySnapshot(5000, now), 311), ""},
	} {
		server, stop := serve(t, func() overview.Snapshot { return c.snapshot })
		b.SetWindow(t, c.width, c.height, c.scheme)
		b.Open(t, server.URL())
		drawn := b.Eval(t, `new Promise((done) => requestAnimationFrame(() =>
			setTimeout(() => done(Math.round(performance.now())))))`)
		t.Logf("%s: drawn %s ms after the request", c.name, drawn)

		if c.click != "" {
			b.Click(t, c.click)
		}
		expect(t, c.name+" is too wide", b.Eval(t, "document.documentElement.scrollWidth > innerWidth"), "false")
		if c.width >= 1280 {
			const scrolls = `[...document.querySelectorAll(".scroll")].some((e) => e.scrollWidth > e.clientWidth)`
			expect(t, c.name+": a table scrolls sideways", b.Eval(t, scrolls), "false")
		}
		if *screenshots != "" {
			b.Screenshot(t, filepath.Join(*screenshots, c.name+".png"))
		}
		stop()
	}
}
