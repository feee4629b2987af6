package cli

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestModeOfAPrivateKeyIsHeldBackOnlyIfItIsAlreadyExposed(t *testing.T) {
	const path = "/etc/tls.key"
	const header = "-----BEGIN PRIVATE KEY-----\n"
	for _, test := range []struct {
		name, onHost, mode string
		want               fs.FileMode
		heldBack           bool
	}{
		{name: "new file", want: 0o600},
		{name: "replaces a public file", onHost: "placeholder\n", want: 0o600},
		{name: "exposed", onHost: header + "new\n", want: 0o644, heldBack: true},
		{name: "exposed and renewed", onHost: header + "old\n", want: 0o644, heldBack: true},
		{name: "decided to hide", onHost: header + "new\n", mode: ", mode: 0600", want: 0o600},
		{name: "decided to expose", onHost: header + "new\n", mode: ", mode: 0644", want: 0o644},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newMemoryCluster(t)
			c.editFile(t, "hosts:", "files: [{source: tls.key, path: "+path+test.mode+"}]\nhosts:")
			if err := os.WriteFile("tls.key", []byte(header+"new\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if test.onHost != "" {
				err := c.env.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(test.onHost))
				if err != nil {
					t.Fatal(err)
				}
			}
			c.steps = []plan.Step{firstFileStep(t)}

			const message = "mode 0600 is held back"
			if out := c.mustRun(t, "apply --yes"); strings.Contains(out, message) != test.heldBack {
				t.Errorf("want apply to hold the mode back: %t\n%s", test.heldBack, out)
			}
			if info, err := c.env.Files.Stat(path); err != nil || info.Mode != test.want {
				t.Errorf("the mode is %o, %v; want %o", info.Mode, err, test.want)
			}
			if out, _ := c.run("status --output json"); strings.Contains(out, "KeyExposed") != test.heldBack {
				t.Errorf("want status to report the key: %t\n%s", test.heldBack, out)
			}
		})
	}
}

// firstFileStep returns a step that writes the first entry of files to the first host.
func firstFileStep(t *testing.T) plan.Step {
	t.Helper()
	spec, err := readSpec(clusterFile)
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}

	file, _ := component.UsersFile(loaded.Files[0], spec.Hosts[0])
	return plan.Step{StepID: plan.StepID{Host: spec.Hosts[0].Name, Name: "files"}, Resources: []resource.Resource{file}}
}
