package hostrange

import (
	"strings"
	"testing"
)

// The round trip through the parser is tested in api/v1alpha1.
func TestFormat(t *testing.T) {
	for names, want := range map[string]string{
		"":                           "",
		"m2 m1 m2":                   "m1, m2",
		"m1 m10 m11 m8 m9":           "m1, m[8-11]",
		"w098 cp w099 w100":          "w[098-100], cp",
		"m m1 m2":                    "m, m1, m2",
		"m1 m02 m3":                  "m1, m3, m02",
		"n1.dc2 n2.dc2 n3.dc2":       "n[1-3].dc2",
		"10.0.0.1 10.0.0.2 10.0.0.3": "10.0.0.[1-3]",
	} {
		if got := Format(strings.Fields(names)); got != want {
			t.Errorf("Format(%s) = %q, want %q", names, got, want)
		}
	}
}
