package ui

import (
	"slices"
	"strings"
	"testing"
)

func TestWrappingKeepsCommandsWhole(t *testing.T) {
	for _, want := range []string{
		"short",
		"  m1: the kubelet does not\n    respond",
		"Check with\n  \"ip route show table main\"\n  on the host",
		"Use\n  \"sh -c \"echo one two three four\" five\"\n  there",
		"It failed. Then run:\n  kubectl get pods and more words.\n  It helps",
		"    rm -f /etc/machine-id /var/lib/dbus/machine-id",
		"m1  NotReady  the kubelet does not respond",
	} {
		line := strings.NewReplacer("\n    ", " ", "\n  ", " ").Replace(want)
		if got := WrapMessages(line, 28); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}

	if long := strings.Repeat("word ", 99); Fit(&strings.Builder{}, long) != long {
		t.Error("output that is no terminal was wrapped")
	}
}

func FuzzWrappingKeepsAllWords(f *testing.F) {
	f.Add("a: \"b c\" d --e f. g\n   \n\" h ", 1)
	f.Fuzz(func(t *testing.T, text string, width int) {
		if got := WrapMessages(text, width); !slices.Equal(strings.Fields(got), strings.Fields(text)) {
			t.Errorf("%q became %q", text, got)
		}
	})
}
