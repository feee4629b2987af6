package files_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestScenarios(t *testing.T) { resourcetest.TryScenarios(t, kinds.Decode, scenarios) }

var scenarios = []resourcetest.Scenario{
	{Name: "directory", Resource: files.Directory{Path: "/var/lib/a/b", Mode: 0o700},
		Changes: []string{"present: absent → present"}},
	{Name: "directory with another mode and owner", Resource: files.Directory{Path: "/srv/a"},
		Changes: []string{"mode: 0700 → 0755", "owner: u:g → root:root"},
		Machine: func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
			if err := env.Files.Mkdir("/srv/a", resource.Attributes{Mode: 0o700, Owner: "u", Group: "g"}); err != nil {
				t.Fatal(err)
			}
		}},
	{Name: "directory behind a link", Resource: files.Directory{Path: "/data"},
		Machine: func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
			if err := env.Files.Link("/var", "/data"); err != nil {
				t.Fatal(err)
			}
		}},
	{Name: "directory in place of a file", Resource: files.Directory{Path: "/data"},
		Machine: resourcetest.Write("/data", "x"), Blocked: "/data is a file, not a directory; move it away"},
	{Name: "own program", Resource: files.OwnProgram{Path: "/usr/local/bin/own"},
		Changes: []string{"present: absent → present"}},
	{Name: "own program of another version", Resource: files.OwnProgram{Path: "/usr/local/bin/own"},
		Machine: resourcetest.Write("/usr/local/bin/own", "before"), Changes: []string{"version: another → this one"}},
	{Name: "link", Resource: files.Link{Path: "/etc/new/l", Target: "/usr"}, Changes: []string{"target: none → /usr"},
		Stays: []string{"path /etc/new"}},
	{Name: "link instead of a file", Resource: files.Link{Path: "/etc/localtime", Target: "/usr"},
		Machine: resourcetest.Write("/etc/localtime", "zone"), Changes: []string{"type: file → link to /usr"}},
	{Name: "link instead of a link", Resource: files.Link{Path: "/etc/l", Target: "/usr"},
		Changes: []string{"target: ../var → /usr"},
		Machine: func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
			if err := env.Files.Link("../var", "/etc/l"); err != nil {
				t.Fatal(err)
			}
		}},
	{Name: "link with an equivalent target", Resource: files.Link{Path: "/etc/l", Target: "/usr"},
		Machine: func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
			if err := env.Files.Link("../usr", "/etc/l"); err != nil {
				t.Fatal(err)
			}
		}},
	{Name: "link to a missing target", Resource: files.Link{Path: "/etc/localtime", Target: "/usr/share/zoneinfo/Mars",
		MustExist: true},
		Blocked: "/usr/share/zoneinfo/Mars does not exist"},
	{Name: "block at the end", Resource: files.Block{Path: "/etc/hosts", Name: "hosts", Text: "10.0.0.1 a"},
		Machine: resourcetest.Write("/etc/hosts", "127.0.0.1 localhost\n"),
		Changes: []string{"content"}},
	{Name: "block after a line without a newline",
		Resource: files.Block{Path: "/etc/hosts", Name: "hosts", Text: "10.0.0.1 a\n"},
		Machine:  resourcetest.Write("/etc/hosts", "127.0.0.1 localhost"),
		Changes:  []string{"content"}},
	{Name: "block in a missing file", Resource: files.Block{Path: "/etc/hosts", Name: "hosts", Text: "10.0.0.1 a\n"},
		Changes: []string{"content"}},
	{Name: "block without an end marker", Resource: files.Block{Path: "/etc/hosts", Name: "hosts"},
		Machine: resourcetest.Write("/etc/hosts", "# BEGIN kubewright hosts\n1.1.1.1 x\n"),
		Blocked: `but not "# END kubewright hosts"`},
	{Name: "identity", Resource: files.Identity{Cluster: "abc", ClusterName: "prod"},
		Changes: []string{"cluster: none → prod"}},
	{Name: "identity of another cluster", Resource: files.Identity{Cluster: "abc", ClusterName: "prod"},
		Machine: resourcetest.Write(files.IdentityPath, `{"cluster":"xyz","clusterName":"test"}`),
		Blocked: "belongs to cluster test (xyz)"},
}
