package redact

import (
	"strings"
	"testing"
)

// chartValueLayouts holds cluster files in which "tiger" is a chart's value, and "visible" is not.
var chartValueLayouts = map[string]string{
	"block":                "charts:\n- values:\n    a: tiger\n  name: visible\n",
	"comment at margin":    "charts:\n- values:\n    a: 1\n#   b: tiger\n    salt: tiger\nname: visible\n",
	"comments first":       "charts:\n- values:\n# a\n# b: tiger\n    salt: tiger\nname: visible\n",
	"comment last":         "charts:\n- values:\n    a: 1\n#   b: tiger\n- name: visible\n",
	"commented-out chart":  "charts:\n# - values:\n#     a: 1\n\n#     b: tiger\n- name: visible\n",
	"flow":                 "charts: [{name: visible, values: {a: 1,\nb: tiger,\nc: tiger}, chart: c}]\n",
	"flow, wrapped string": "charts: [{values: {a: b\nc\ntiger}, chart: c}]\nname: visible\n",
	"flow after non-ASCII": "charts: [{name: äöüäöüäöü visible, values: {a: tiger}}]\n",
	"JSON":                 "{\"name\": \"visible\",\n\"charts\": [{\"values\": {\n\"a\": 1,\n\"b\": \"tiger\"}, \"c\": 1}]}",
	"explicit key":         "charts:\n- ? values\n  : {a: tiger}\n  name: visible\n",
	"alias":                "labels: &v\n  a: tiger\nname: visible\ncharts:\n- values: *v\n",
	"alias of an alias":    "a: &s tiger\nb: &m {c: *s}\nname: visible\ncharts:\n- values:\n    <<: *m\n",
	"recursive alias":      "name: visible\ncharts: &c\n- values: {a: *c, b: tiger}\n",
	"second document":      "name: visible\n---\nvalues:\n  a: 1\n#\n  b: tiger\n",
	"byte order mark":      "\ufeffvalues: {a: tiger}\nname: visible\n",
	"line separator":       "name: \"visible\u2028\u2028\"\nvalues:\n#\n#\n  a: tiger\n",
	"truncated":            "name: visible\ncharts:\n- values:\n    a: 1\n#\n    b: \"tiger",
	"merge conflict":       "name: visible\ncharts:\n- values:\n    a: 1\n<<<<<<< HEAD\n    b: tiger\n=======\n",
	"invalid, with alias":  "name: visible\na: &s tiger\ncharts:\n- values: {b: *s\n",
}

func TestChartValuesAreHiddenInEveryLayout(t *testing.T) {
	for name, layout := range chartValueLayouts {
		for _, ending := range []string{"\n", "\r\n"} {
			text := strings.ReplaceAll(layout, "\n", ending)
			if got := MaskChartValues(text); strings.Contains(got, "tiger") || !strings.Contains(got, "visible") {
				t.Errorf("%s: MaskChartValues(%q) = %q", name, text, got)
			}
		}
		for _, ending := range []string{"\n", "\r\n", "\r"} {
			text := strings.ReplaceAll(layout, "\n", ending)
			if got := Mask(text); strings.Contains(got, "tiger") {
				t.Errorf("%s: Mask(%q) = %q", name, text, got)
			}
		}
	}
}

func TestCommentsAndLineEndingsDoNotEndASecret(t *testing.T) {
	for _, text := range []string{
		"passwordCommand:\n- echo\n# old\n- tiger\nname: visible\n",
		"passwordCommand:\r\n- echo\r\n- tiger\r\nname: visible\r\n",
	} {
		if got := Mask(text); strings.Contains(got, "tiger") || !strings.Contains(got, "visible") {
			t.Errorf("Mask(%q) = %q", text, got)
		}
	}
}

// Diffs of masked files report line numbers.
func FuzzMaskPreservesLines(f *testing.F) {
	for _, layout := range chartValueLayouts {
		f.Add(layout)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := Mask(text); strings.Count(got, "\n") != strings.Count(text, "\n") {
			t.Errorf("Mask(%q) = %q", text, got)
		}
	})
}
