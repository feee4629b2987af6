package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/build"
)

func TestPullAndBuildWarnIfTheIgnoredClusterFileMatters(t *testing.T) {
	releases, err := build.Releases("")
	if err != nil {
		t.Fatal(err)
	}
	const older = "kubernetesVersion: v1.36.8\nnetwork: {plugin: calico}\n"
	for _, c := range []struct{ file, flags, want string }{
		{older, "", "although it asks for Kubernetes v1.36.8, calico; to use it, add --file cluster.yaml"},
		{older, "--kubernetes v1.37.3", "asks for calico;"},
		{older, "--kubernetes v1.36.8 --with calico", ""},
		{older, "--file cluster.yaml", ""},
		{"versions: {runc: v1.5.4}\n", "", "asks for runc v1.5.4;"},
		{"versions: {runc: v1.5.4}\n", "--versions runc=v1.5.4", ""},
		{"kubernetesVersion: " + releases[0].Kubernetes + "\n", "", ""},
		{"colour: red\n", "", "cluster.yaml is ignored; to use it"},
	} {
		t.Chdir(t.TempDir())
		writeOneHostFile(t, c.file)
		for _, command := range []string{"pull", "build"} {
			got := outputBeforeRun(t, "bundle "+command+" "+c.flags)
			if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("bundle %s %s beside %q prints %q, want %q", command, c.flags, c.file, got, c.want)
			}
		}
	}

	t.Chdir(t.TempDir())
	if got := outputBeforeRun(t, "bundle pull"); got != "" {
		t.Errorf("bundle pull without a cluster file prints %q, want nothing", got)
	}
}

// outputBeforeRun returns what a command line prints before its work starts, and does not start that work.
func outputBeforeRun(t *testing.T, line string) string {
	t.Helper()
	root := newRoot(dependencies{})
	walk(root, func(c *cobra.Command) { c.RunE = func(*cobra.Command, []string) error { return nil } })
	var out strings.Builder
	root.SetErr(&out)
	root.SetArgs(strings.Fields(line))
	if err := root.Execute(); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return out.String()
}

func TestExportWarnsIfTheClusterFileHasAnotherVersion(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	addEmptyBundles(t, "v1.36.8", "v1.37.3")
	for _, c := range []struct {
		inFile, argument string
		warns            bool
	}{{"v1.36.8", "", true}, {"v1.37.3", "", false}, {"v1.36.8", "v1.37.3", false}, {"", "", false}} {
		writeOneHostFile(t, "kubernetesVersion: "+c.inFile+"\n")
		out, err := runCLI(strings.Fields("bundle export --output json " + c.argument)...)
		warned := strings.Contains(out, `run "kubewright bundle export v1.36.8"`) && strings.Contains(out, `"warnings"`)
		if err != nil || warned != c.warns {
			t.Errorf("%+v: got %v and:\n%s", c, err, out)
		}
	}
}
