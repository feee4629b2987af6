package v1alpha1

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// repeated returns n copies of a format, each with its index.
func repeated(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestLimitsAdmit5000Hosts(t *testing.T) {
	var b strings.Builder
	b.WriteString(small)
	more := "  labels:\n" + repeated("    inventory.example.com/label-%02d: a-rather-long-value\n", 25) +
		"  taints:\n" + repeated("  - key: example.com/taint-%d\n    value: batch\n    effect: NoSchedule\n", 3)
	for i := range 5000 {
		fmt.Fprintf(&b, `# Rack 12, ordered with the second batch
- name: worker-%04[1]d.dc1.example.com
  address: 172.16.%[2]d.%[3]d
  internalAddresses: [172.17.%[2]d.%[3]d]
  kubeletSANs: [worker-%04[1]d.public.example.com]
  ssh: {user: admin, port: 2222, key: ~/.ssh/dc1, bastion: admin@bastion.dc1.example.com}
  runtime: {name: containerd, root: /data/containerd}
  roles: [worker]
%[4]s`, i, i/250, i%250+1, more)
	}

	b.WriteString("network: {podRanges: [10.128.0.0/11]}\n")
	c, warnings, err := ParseWithWarnings("f", []byte(b.String()))
	if err != nil || len(warnings) > 0 || len(c.Hosts) != 5001 || b.Len() < 5000*1900 {
		t.Errorf("a file of %d bytes: %.500v, %.500v", b.Len(), err, warnings)
	}
}

func TestLimits(t *testing.T) {
	for _, c := range []struct{ name, more, want string }{
		{"size", "#" + strings.Repeat(" ", MaxFileSize), "larger than 10 MiB"},
		{"short values", "a: [" + strings.Repeat("a,", maxNodes) + "]", "too many lines and values"},
		{"aliases of long text", "timeSync: {servers: [&a " + strings.Repeat("a", 1<<16) +
			strings.Repeat(", *a", 1000) + "]}", "too large when"},
		{"ranges", "timeSync: {serverHosts: [&a '" + strings.Repeat("a", 250) + "[1-10000]'" +
			strings.Repeat(", *a", 1000) + "]}", "too large when"},
		{"long list", "files: [" + strings.Repeat("{},", maxItems+1) + "]", "the list has 10001 entries"},
		{"nesting", "a: " + strings.Repeat("[", 20_000), "exceeded max depth"},
		{"unknown fields", repeated("field%d: 1\n", 5000), "more than 1000 errors"},
		{"invalid values", "files: [" + strings.Repeat("{},", 5000) + "]", "9800 more errors from here on"},
		{"long value", "cloudProvider: " + strings.Repeat("é", 1<<16), "é…é"},
		{"escape sequence", `"\e[2J": 1`, "\ufffd[2J: unknown field"},
	} {
		_, err := Parse("f", []byte(small+c.more))
		invalid, _ := errors.AsType[InvalidError](err)
		if text := invalid.Error(); !strings.Contains(text, c.want) || len(invalid.Problems) > maxReported+1 ||
			len(text) > 100_000 {
			t.Errorf("%s: got %d problems, want %q in:\n%.500s", c.name, len(invalid.Problems), c.want, text)
		}
	}
}
