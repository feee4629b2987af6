package clusterfile

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func edits() map[string]func([]byte) ([]byte, error) {
	return map[string]func([]byte) ([]byte, error){
		"add": func(b []byte) ([]byte, error) {
			return Add("f", b, []v1alpha1.Role{v1alpha1.Worker}, v1alpha1.Host{Name: "m6", Address: "192.0.2.16"})
		},
		"remove":  func(b []byte) ([]byte, error) { return Remove("f", b, "m4") },
		"replace": func(b []byte) ([]byte, error) { return Replace("f", b, "m5", "192.0.2.15", "m7") },
		"set":     func(b []byte) ([]byte, error) { return Set("f", b, "encryption.generation", 2) },
	}
}

// An edit gives the same result for every encoding and line ending, and preserves both.
func TestEditsKeepHowAFileWasSaved(t *testing.T) {
	windows := strings.NewReplacer("\n", "\r\n").Replace
	inUTF16 := func(order unicode.Endianness) func(string) string {
		return func(s string) string {
			s, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(windows(s))
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
	}

	for form, save := range map[string]func(string) string{
		"Windows line endings": windows,
		"byte order mark":      func(s string) string { return "\ufeff" + s },
		"UTF-16 LE":            inUTF16(unicode.LittleEndian), "UTF-16 BE": inUTF16(unicode.BigEndian),
	} {
		for name, edit := range edits() {
			for _, text := range []string{flow, block} {
				text = "# 生产：Größe\nkubernetesVersion: 1.37.1\nssh: {port: \"22\"}\n" + text
				want, err := edit([]byte(text))
				if err != nil || !strings.HasPrefix(string(want), text[:strings.Index(text, "hosts:")]) {
					t.Fatalf("%s of a plain file = %v; want the text before hosts to be kept:\n%s", name, err, want)
				}
				if got, err := edit([]byte(save(text))); err != nil || string(got) != save(string(want)) {
					t.Errorf("%s of a file saved with %s = %q, %v; want %q", name, form, got, err, save(string(want)))
				}
			}
		}
	}
}

func TestEditsTurnCarriageReturnsIntoLineFeeds(t *testing.T) {
	for name, edit := range edits() {
		want, wantErr := edit([]byte(block))
		got, err := edit([]byte(strings.ReplaceAll(block, "\n", "\r")))
		if wantErr != nil || err != nil || string(got) != string(want) {
			t.Errorf("%s = %q, %v; want %q, %v", name, got, err, want, wantErr)
		}
	}
}

func TestEditsRefuseWhatTheyWouldDamage(t *testing.T) {
	for text, want := range map[string]string{
		"# a\u2028\u2028# b\n" + flow: "line 1 contains an unusual line break character (U+2028)",
		"# Gr\xf6\xdfe\n" + flow:      "f:1:5: the line is not valid UTF-8",
		"```\n" + flow + "```\n":      "f:1:1: the line is a Markdown code fence",
	} {
		for name, edit := range edits() {
			if got, err := edit([]byte(text)); err == nil || got != nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s of %.20q: %v; want %s", name, text, err, want)
			}
		}
	}
}
