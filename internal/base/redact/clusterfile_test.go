package redact

import (
	"strings"
	"testing"
)

func TestAddClusterFile(t *testing.T) {
	const secret = "s3cret-value"
	for file, wantHidden := range map[string]bool{
		"apiServer: {extraArgs: {audit-webhook-token: §}}":             true,
		"pools: [{kubelet: {extraArgs: {a-token: '§'}}}]":              true,
		"a: &flags {a-token: §}\nscheduler: {extraArgs: {<<: *flags}}": true,
		"a: &value §\nscheduler: {extraArgs: {a-token: *value}}":       true,
		"scheduler: {extraArgs: [--a-token=§]}":                        true,
		"scheduler:\n  extraArgs:\n    a-token: |\n      §\n      b\n": true,
		"scheduler: {extraArgs: {a-token: \"§\"\n\tnot YAML":           true,
		"charts: [{values: {db: {adminPassword: §}}}]":                 true,
		"runtime: {proxy: {url: 'http://me:§@proxy'}}":                 true,

		"scheduler: {extraArgs: {profile: §}}":      false,
		"charts: [{values: {existingSecret: §}}]":   false,
		"credentials: {passwordFile: §}":            false,
		"credentials: {passwordFile: §\n\tnot YAML": false,
		"a: &cycle [*cycle, §]":                     false,
	} {
		var f Filter
		f.AddClusterFile(strings.ReplaceAll(file, "§", secret))
		if hidden := f.Text(secret) == Hidden; hidden != wantHidden {
			t.Errorf("%q hides its value: %t; want %t", file, hidden, wantHidden)
		}
	}
}

func TestValuesOfFlagsInOutput(t *testing.T) {
	var f Filter
	f.AddClusterFile(`extraArgs: {a-token: word, b-token: /aB3aB3aB3aB3aB3aB3aB3+x=, c-token: 'it''s 1 secret',
  d-token: "${API_TOKEN}", token-file: /data/tokens, token-ttl: 24h0m10s}`)

	for text, want := range map[string]string{
		`a-token: word, "a-token":"word" --a-token=word`: `a-token: §, "a-token":"§" --a-token=§`,
		"/aB3aB3aB3aB3aB3aB3aB3+x= 'it''s 1 secret'":     "§ '§'",
		"a word; a-token: is wrong":                      "a word; a-token: is wrong",
		"${API_TOKEN} /data/tokens 24h0m10s":             "${API_TOKEN} /data/tokens 24h0m10s",
	} {
		if got, want := f.Text(text), strings.ReplaceAll(want, "§", Hidden); got != want {
			t.Errorf("Text(%q) = %q; want %q", text, got, want)
		}
	}
}
