package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestInlinePasswordsAreRefusedWithoutBeingQuoted(t *testing.T) {
	file := small + "charts: [{name: c, chart: c, values: %s}]\nliteralVariables: [PASSWORD]"
	for values, want := range map[string]string{
		"{auth: {rootPassword: tiger}}":                    "auth.rootPassword",
		"{password: 1234}":                                 "password",
		"{env: [{name: API_KEY, value: tiger}]}":           "env[0].value",
		"{dsn: 'postgres://me:tiger@db/a'}":                "dsn",
		"{existingSecret: db, passwordKey: password}":      "",
		"{password: '', usePassword: true, token: null}":   "",
		"{password: '${PASSWORD}', url: 'https://me@db/'}": "",
	} {
		review, err := ReviewFile(nil, "f", fmt.Appendf(nil, file, values))
		got := ""
		for _, w := range review.Refusals {
			if field, found := strings.CutPrefix(w.Field, "charts[0].values."); found {
				got += field
			}
		}
		if err != nil || got != want || strings.Contains(fmt.Sprint(review.Refusals), "tiger") {
			t.Errorf("%s: got %v, %v; want a refusal of %q", values, review.Refusals, err, want)
		}
	}
}
