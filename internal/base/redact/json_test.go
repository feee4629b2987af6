package redact

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestSecretsInJSON(t *testing.T) {
	for _, test := range []struct{ secret, text, want string }{
		{"12345678", `  "size": 12345678,`, `  "size": "§",`},
		{"12345678", `[-9123456789.5,"a12345678b"]`, `["§","a§b"]`},
		{"12345678", "port 12345678 is wrong", "port § is wrong"},
		{"n1234567", `"a\n1234567"`, `"a§"`},
		{`1234567\`, `"1234567\"a"`, `"§a"`},
		{`abc1","def`, `["abc1","def"]`, `["§","§"]`},
	} {
		var f Filter
		f.Add(test.secret)
		if got, want := f.Text(test.text), strings.ReplaceAll(test.want, "§", Hidden); got != want {
			t.Errorf("with the secret %s, %s becomes %s; want %s", test.secret, test.text, got, want)
		}
	}
}

// checkJSON filters a document that contains a secret, and knows a further secret that is any part of that document.
func checkJSON(t *testing.T, secret, other string, number int64, from, length uint) {
	t.Helper()
	document := map[string]any{"message": other + secret + other, "list": []any{number, other, true}}
	compact, _ := json.Marshal(document)
	indented, _ := json.MarshalIndent(document, "", "  ")

	for _, encoded := range []string{string(compact), string(indented)} {
		part := encoded[from%uint(len(encoded)):]
		part = part[:min(uint(len(part)), length)]
		var f Filter
		f.Add(secret, part)

		filtered := f.Text(encoded)
		var decoded map[string]any
		if err := json.Unmarshal([]byte(filtered), &decoded); err != nil {
			t.Fatalf("with the secrets %q and %q, %s became %s: %v", secret, part, encoded, filtered, err)
		}

		message, _ := decoded["message"].(string)
		message = strings.ReplaceAll(message, Hidden, "\n")
		if isDistinctive(secret) && !strings.ContainsFunc(secret, isLineBreak) && strings.Contains(message, secret) {
			t.Fatalf("%s shows the secret %q", filtered, secret)
		}
	}
}

func TestRandomSecretsAreHiddenAndLeaveJSONValid(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{`"`, `\`, "n", "u0026", "&", "'", "@", ":", "://", ",", "1", "23456", "\t", "\x01",
		"é", " ", "]"}
	text := func() string {
		var b strings.Builder
		for range random.IntN(12) {
			b.WriteString(pieces[random.IntN(len(pieces))])
		}
		return b.String()
	}
	for range 5000 {
		checkJSON(t, text(), text()+"\n", random.Int64(), random.Uint(), random.UintN(24))
	}
}

func FuzzSecretsAreHiddenAndLeaveJSONValid(f *testing.F) {
	f.Add("12345678", "https://u:pa&ss@h", int64(12345678), uint(3), uint(12))
	f.Fuzz(func(t *testing.T, secret, other string, number int64, from, length uint) {
		checkJSON(t, strings.ToValidUTF8(secret, "?"), strings.ToValidUTF8(other, "?"), number, from, length)
	})
}
