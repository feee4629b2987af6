//go:build programs

package adopt

import (
	"fmt"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestTrialWithRealContainerd(t *testing.T) {
	binary, err := os.ReadFile(apiservertest.Program(t, "containerd"))
	must(t, err)
	blob := resourcetest.ArchiveOf(t, [2]string{"usr/local/bin/containerd", string(binary)})
	oldDefaults, err := os.ReadFile("../../config/fromcluster/testdata/containerd/default.toml")
	must(t, err)

	const cri = "version = 2\n[plugins.'io.containerd.grpc.v1.cri']\n"
	const useNvidia = cri + "containerd.default_runtime_name = 'nvidia'\n"
	const nvidia = cri + "containerd.runtimes.nvidia.runtime_type = 'io.containerd.runc.v2'\n"
	for name, c := range map[string]struct{ imported, onHost, refusal string }{
		"no drop-in on the host":     {imported: "version = 3"},
		"all defaults of 1.7":        {imported: cri, onHost: string(oldDefaults)},
		"files that need each other": {imported: useNvidia, onHost: nvidia},
		"missing handler":            {imported: useNvidia, refusal: "no corresponding runtime"},
		"mirrors": {cri, nvidia + "registry.mirrors.'docker.io'.endpoint = ['https://m.example']",
			"`mirrors` cannot be set when `config_path` is provided"},
		"wrong type": {cri, cri + "enable_selinux = 'yes'", "cannot decode"},
		"no CRI":     {cri, "disabled_plugins = ['cri']", "turns off CRI"},
	} {
		t.Run(name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			dir := t.TempDir()
			trial := plannedTrial(t, c.imported)

			// The link gives the directory the same path inside and outside the machine's root.
			must(t, os.MkdirAll(path.Dir(m.Files.At(dir)), 0o700))
			must(t, m.Files.Link(dir, dir))
			m.Env.Exec = local.Exec{}
			trial.Dir = dir
			trial.DropInDir = dir + "/conf.d"
			trial.Program.Path = dir + "/containerd-trial"
			trial.Program.Blob = m.Blobs.Add(blob)
			if c.onHost != "" {
				m.Write(t, trial.DropInDir+"/99-nvidia.toml", c.onHost, 0o600)
			}

			err := resource.Ensure(t.Context(), m.Env, trial)
			if t.Log(err); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("got %v, want %q", err, c.refusal)
			}
			if passed := len(m.Differs(t, trial)) == 0; passed != (err == nil) {
				t.Errorf("recorded as passed: %t", passed)
			}
			if m.Write(t, trial.DropInDir+"/new.toml", cri, 0o600); len(m.Differs(t, trial)) == 0 {
				t.Error("a new drop-in does not repeat the trial")
			}

			for _, temporary := range []string{trial.Program.Path, dir + "/containerd"} {
				if _, err := os.Stat(temporary); err == nil {
					t.Errorf("%s was left", temporary)
				}
			}
		})
	}
}
