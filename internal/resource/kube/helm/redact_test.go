package helm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestRedactor(t *testing.T) {
	hide := newRedactor(parseYAML(t, "{mode: standard, password: changeme}"), parseYAML(t, `
mode: standard
password: changeme
greeting: hunter2
word: templates
release: shop
short: ab
phrase: "it's a&b"
pinToken: 12345678
replicas: 3000
image: {repository: example.com/web, pullPassword: letmein}
env: [{name: API_TOKEN, value: 4711}]
text: "first line\nsecond \"line\""`)).sparing("shop")

	for text, want := range map[string]string{
		"url=hunter2@db":                         "url=(not shown)@db",
		"aHVudGVyMg==":                           "(not shown)",
		"standard changeme":                      "standard (not shown)",
		`"it's a\u0026b" 'it''s a&b'`:            `"(not shown)" '(not shown)'`,
		"ab":                                     "(not shown)",
		"about shop, 3000":                       "about shop, 3000",
		"1.2345678e+07 4711":                     "(not shown) (not shown)",
		"example.com/web letmein":                "example.com/web (not shown)",
		`    second "line"`:                      "    (not shown)",
		`"first line\nsecond \"line\""`:          `"(not shown)"`,
		"a=hunte… …nter2.":                       "a=(not shown)… …(not shown).",
		"(web/templates/a.yaml:4:13): templates": "(web/templates/a.yaml:4:13): (not shown)",
	} {
		if got := hide.message(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}

	c := hide.change(resource.Change{Old: "changeme", New: "hunter2", Lines: []string{"@@ line 1 @@", "+a: hunter2"}})
	got := fmt.Sprint(c.Old, "|", c.New, c.Lines)
	if got != "(not shown)|(changed, not shown)[@@ line 1 @@ +a: (not shown)]" {
		t.Errorf("the redacted change is %q; want the old value, the new value and the added line hidden", got)
	}
}

func TestFailure(t *testing.T) {
	cmd := command{verb: "upgrade", redactor: newRedactor(nil, parseYAML(t, "a: hunter2"))}
	for _, c := range []struct {
		output    resource.Output
		want      string
		transient bool
	}{
		{resource.Output{Code: 1, Stderr: "level=WARN msg=x\nError: UPGRADE FAILED: execution error at " +
			"(c/templates/a.yaml:4:13): bad \x1b[31mhunter2\n\nUse --debug flag to render out invalid YAML\n"},
			"helm upgrade failed: execution error at (c/templates/a.yaml:4:13): bad [31m(not shown)", false},
		{resource.Output{Code: 1, Stderr: "Error: first\n" + strings.Repeat("x\n", 1000) + "last"},
			"helm upgrade failed: first x x x … x x x last", false},
		{resource.Output{Code: 1, Stderr: `Error: failed calling webhook "a"`},
			`helm upgrade failed: failed calling webhook "a"`, true},
		{resource.Output{Code: 124}, "helm upgrade was killed: it exceeded its limit of 0s, or the host ran out of " +
			"memory. If the chart's hooks need more time, raise its timeout", false},
		{resource.Output{Code: 2}, "helm upgrade failed: exit code 2", false},
	} {
		err := cmd.failure(c.output)
		_, transient := errors.AsType[resource.TransientError](err)
		if fmt.Sprint(err) != c.want || transient != c.transient {
			t.Errorf("got %q (transient: %t), want %q", err, transient, c.want)
		}
	}
}
