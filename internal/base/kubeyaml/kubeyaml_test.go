package kubeyaml

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// toJSON returns the documents of a text as a JSON list, or the error's message.
func toJSON(t *testing.T, text string) string {
	t.Helper()
	documents, err := Documents(text)
	if err != nil {
		return err.Error()
	}

	var c Converter
	values := make([]any, len(documents))
	for i, n := range documents {
		if values[i], err = c.Value(n); err != nil {
			return err.Error()
		}
	}

	content, err := json.Marshal(values)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// kubectl and Helm read YAML with sigs.k8s.io/yaml.
func TestValuesMatchKubectl(t *testing.T) {
	for _, value := range []string{
		"true", "True", `"true"`, "yes", "No", "on", "OFF", "y", "n", `"no"`, "'on'", "!!str yes", "|\n  yes\n", "oN",
		"3", `"3"`, "-3", "+3", "0644", "0o644", "089", "0x1F", "1_000", "9007199254740993", "1.10", "1.0", "1e3", ".5",
		"1.2.3", "12:30", "2026-01-02", "2026-01-02T03:04:05Z", "null", "~", "", `"null"`, `""`, "=", "<<", "!!str 3",
		"{}", "[]", "[null, a]", "{80: http}", ">-\n  a\n  b\n", `"a\tb\u00e9<&>"`, "[&x {a: 1, b: 2}, {<<: *x, b: 3}]",
		"[&x {a: 1}, &y {a: 2, b: 2}, {<<: [*x, *y]}]", "[&x {a: 1, c: 1}, &y {a: 2, b: 2}, {<<: *x, <<: *y, b: 3}]",
	} {
		want, err := yaml.YAMLToJSON([]byte("v: " + value))
		if got := toJSON(t, "v: "+value); err != nil || got != "["+string(want)+"]" {
			t.Errorf("%s: got %s, want %s (%v)", value, got, want, err)
		}
	}
}

func TestDocuments(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     `[]`,
		"# only a comment\n---\n---\n":         `[]`,
		"---\na: 1\n--- # next\n\n---\nb: 2\n": `[{"a":1},{"b":2}]`,
		"\ufeffa: 1\r\n---\r\n\ufeffb: |\r\n x\r\n": `[{"a":1},{"b":"x\n"}]`,
		"on: 1\n1.10: 2":                         `[{"1.10":2,"on":1}]`,
		"{a: 1}":                                 `[{"a":1}]`,
		"{\"a\": 1}\n---\n{\"b\": 2}":            `[{"a":1},{"b":2}]`,
		`{"a": "\ud83d\ude00\/"}{"<<": "no"}`:    `[{"a":"😀/"},{"\u003c\u003c":"no"}]`,
		"{\n\t\"a\": [1, 1.5, 1e3, true, null]}": `[{"a":[1,1.5,1000,true,null]}]`,
	} {
		if got := toJSON(t, text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestErrorsHaveLinesAndNoContent(t *testing.T) {
	var bomb strings.Builder
	bomb.WriteString("a0: &a0 " + strings.Repeat("x", 1<<16) + "\n")
	for i := range 9 {
		fmt.Fprintf(&bomb, "a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}

	for _, c := range [][2]string{
		{"a: 1\n---\ntiger: 1\nb: 2\ntiger: 3", "line 5: the key is already in line 3"},
		{"{\n\"a\": 1,\n\"a\": 2}", "line 3: the key is already in line 2"},
		{"a: 1\nb: *tiger", "line 2: an alias has no anchor"},
		{"a: 1\nb: !tiger", "line 2: the value has an unsupported YAML tag"},
		{"a: 1\nb: !tiger {}", "line 2: the value has an unsupported YAML tag"},
		{"a: 1\nb: !!int tiger", "line 2: JSON cannot represent"},
		{"a: .inf", "line 1: JSON cannot represent"},
		{"a: 1\nb: @tiger", "line 2: invalid YAML"},
		{"a: tiger: 1", "line 1: invalid YAML"},
		{"a:\n\tb: tiger", "line 2: invalid YAML"},
		{"a: 1\nb: {{ tiger }}", "line 2: a key is a map or a list; templates"},
		{"a: 1\nb: tiger\xe9", "line 2: the line is not valid UTF-8"},
		{"a: 1\nb: tiger\x1b", "line 2: the line has a control character (U+001B)"},
		{"a: 1\n<<: tiger", "line 2: << needs a map"},
		{`{"a": "tiger"}}`, "invalid YAML"},
		{`{"a": "tiger"`, "invalid YAML"},
		{"a: &a [*a]", "an alias refers to itself"},
		{"a: &a {<<: *a}", "an alias refers to itself"},
		{bomb.String(), "with YAML aliases expanded"},
		{strings.Repeat("\n", maxSeparators+1), "more than 1000000 lines"},
	} {
		if got := toJSON(t, c[0]); !strings.Contains(got, c[1]) || strings.Contains(got, "tiger") {
			t.Errorf("%.50q: got %.200s, want %s", c[0], got, c[1])
		}
	}
}
