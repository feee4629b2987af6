package redact

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"
)

const (
	keyLine    = "MC4CAQAwBQYDK2VwBCIEIHRoaXMgaXMgbm90IGEgcmVhbCBrZXkgYXQgYWxs"
	privateKey = "-----BEGIN PRIVATE KEY-----\n" + keyLine + "\n" + keyLine + "\n-----END PRIVATE KEY-----\n"
)

func newFilter() *Filter {
	f := &Filter{}
	f.Add(`p@ss "w<rd`, "first line 1\r\nsecond line 2", "admin", "registry", "ab")
	return f
}

func TestText(t *testing.T) {
	const unchanged = ""
	for text, want := range map[string]string{
		`login with p@ss "w<rd failed`:                          "login with § failed",
		`{"message":"p@ss \"w\u003crd"}`:                        `{"message":"§"}`,
		"?p=p%40ss+%22w%3Crd cEBzcyAidzxyZA==":                  "?p=§ §==",
		"second line 2 is wrong":                                "§ is wrong",
		"pulling https://me:hunter2@example.org/":               "pulling https://me:§@example.org/",
		"https://u:pa'ss@h":                                     "https://u:§@h",
		"https://u:p@ss@h/a@b":                                  "https://u:§@h/a@b",
		`{"url":"https://u:pa\u0026ss@h"}`:                      `{"url":"https://u:§@h"}`,
		`http://CORP\me@corp.example:hunter2@h`:                 `http://CORP\me@corp.example:§@h`,
		`["https://h:6443","me@h"]`:                             unchanged,
		"join --token abcdef.0123456789abcdef":                  "join --token §",
		"Bearer 0123456789abcdef0123":                           "Bearer §",
		"jwt eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJrIn0.c2ln expired": "jwt § expired",
		"AGE-SECRET-KEY-1QQPZRY9X8GF2TVDW":                      "§",
		privateKey + keyLine:                                    "-----BEGIN PRIVATE KEY-----\n§\n§\n-----END PRIVATE KEY-----\n" + keyLine,
		"a\x1b[2K\rb\u009b\tc\n":                                "a [2K b \tc\n",

		// Replacing these would garble the output.
		"admin@192.0.2.1 cannot reach the registry":               unchanged,
		"worker.productioncluster is ready":                       unchanged,
		"the token expires in 24h; secret: tls not found":         unchanged,
		"-----BEGIN CERTIFICATE-----\n" + keyLine:                 unchanged,
		"https://[2001:db8::1]:6443/ registry:5000/a@sha256:0123": unchanged,
	} {
		if want == unchanged {
			want = text
		}
		want = strings.ReplaceAll(want, "§", Hidden)
		if got := newFilter().Text(text); got != want {
			t.Errorf("Text(%q) = %q; want %q", text, got, want)
		}
	}
}

func TestErrorKeepsItsCause(t *testing.T) {
	err := newFilter().Error(fmt.Errorf("second line 2: %w", fs.ErrNotExist))
	if !errors.Is(err, fs.ErrNotExist) || !strings.HasPrefix(err.Error(), Hidden) {
		t.Errorf("got %q; want the secret hidden, and the cause %q", err, fs.ErrNotExist)
	}
	if err := newFilter().Error(nil); err != nil {
		t.Errorf("Error(nil) = %v; want nil", err)
	}
}

func TestWriterDoesNotDependOnTheSizeOfWrites(t *testing.T) {
	const text = "héllo p@ss \"w<rd\n" + privateKey + keyLine + " 名前"
	want := newFilter().Text(text)
	for size := 1; size <= len(text); size++ {
		var got strings.Builder
		w := newFilter().Writer(&got)
		for i := 0; i < len(text); i += size {
			if _, err := io.WriteString(w, text[i:min(i+size, len(text))]); err != nil {
				t.Fatal(err)
			}
		}

		if err := w.Flush(); err != nil || got.String() != want {
			t.Fatalf("writes of %d bytes give %q, %v; want %q", size, &got, err, want)
		}
	}
}

func TestTruncatedKeyDoesNotHideEverything(t *testing.T) {
	text := "-----BEGIN PRIVATE KEY-----\n" + keyLine + strings.Repeat("\n.", int(longestKey)) + "\n" + keyLine
	if got := strings.Count(newFilter().Text(text), keyLine); got != 1 {
		t.Errorf("%d of the two lines are shown; want only the one far from the key", got)
	}
}

func TestWritersBehindTheFilter(t *testing.T) {
	const text = "\x1b[1msecond line 2? "
	var verbatim, interactive strings.Builder
	fmt.Fprint(Verbatim(newFilter().Writer(&verbatim)), text)
	fmt.Fprint(Interactive(newFilter().Writer(&interactive)), text)

	if verbatim.String() != text {
		t.Errorf("Verbatim wrote %q; want %q", &verbatim, text)
	}
	if want := "\x1b[1m" + Hidden + "? "; interactive.String() != want {
		t.Errorf("Interactive wrote %q; want %q", &interactive, want)
	}
}

func FuzzTextKeepsJSONValid(f *testing.F) {
	f.Add(privateKey, "x")
	f.Add("-----BEGIN PRIVATE KEY-----", "\t"+keyLine)
	f.Add("https://a:b", "c@d")
	f.Add("Bearer "+keyLine+"\n", `p@ss "w<rd`)
	f.Fuzz(func(t *testing.T, first, second string) {
		encoded, err := json.Marshal([]string{first, second})
		if err != nil {
			t.Fatal(err)
		}
		var decoded []string
		filtered := newFilter().Text(string(encoded))
		if err := json.Unmarshal([]byte(filtered), &decoded); err != nil || len(decoded) != 2 {
			t.Errorf("%s became %s: %v", encoded, filtered, err)
		}
	})
}
