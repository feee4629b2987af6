package cli

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/local"
)

func TestExecPrintsGroupsAndRejectsMistakes(t *testing.T) {
	c := newMemoryCluster(t)
	c.env.Exec = local.Exec{}
	c.editFile(t, "}]", "}, {name: w1, address: 192.0.2.21, roles: [worker]}, "+
		"{name: w2, address: 192.0.2.22, roles: [worker]}]")
	c.route("w2", nil)

	for _, try := range []struct {
		line string
		code int
		want string
	}{
		{"all -- echo hi", exitFailed, "c1, w1 (2 hosts): succeeded\n  hi\n\n" +
			"w2 (1 host): unreachable\n  no route to host\n\nSucceeded on 2 of 3 hosts.\n"},
		{`control-plane,w1 -- printf a\033[2Jb\rc\302\233d`, 0, "\n  a [2Jb c d\n"},
		{"w1 -- exit 7", exitFailed, "w1 (1 host): failed with exit code 7\n"},
		{"w1 --output json -- exit 7", exitFailed, `"exitCode": 7`},
		{"-- true", exitUsage, "expected hosts"},
		{"all true", exitUsage, "expected hosts"},
		{"all --", exitUsage, "expected hosts"},
		{"w1 w9 -- true", exitUsage, `"w9" matches no host`},
		{"all --parallel 0 -- true", exitUsage, "--parallel 0"},
		{"all --timeout 0 -- true", exitUsage, "--timeout 0s"},
	} {
		if out, code := c.run("exec " + try.line); code != try.code || !strings.Contains(out, try.want) {
			t.Errorf("exec %s exits with %d and prints\n%s\nwant %d and %q", try.line, code, out, try.code, try.want)
		}
	}
}
