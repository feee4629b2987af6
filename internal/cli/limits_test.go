package cli

import (
	"strings"
	"testing"
)

func TestEndlessFilesAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	for command, limit := range map[string]string{
		"validate /dev/zero":                   "10 MiB",
		"apply /dev/zero":                      "10 MiB",
		"import /dev/zero":                     "4 MiB",
		"backup key /dev/zero --record-signer": "1 MiB",
		"bundle push 127.0.0.1:1/project --store store --ca /dev/zero": "16 MiB",
	} {
		if out, err := runCLI(strings.Fields(command)...); err == nil || !strings.Contains(out+err.Error(), limit) {
			t.Errorf("%s: got %v and %q, want the limit of %s", command, err, out, limit)
		}
	}
}
