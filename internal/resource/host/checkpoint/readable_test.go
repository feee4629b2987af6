package checkpoint

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestDamagedStateFilesAreSetAside(t *testing.T) {
	const (
		refused = `panic: could not restore state from checkpoint: checkpoint is corrupted, please drain this node ` +
			`and delete pod resource information checkpoint file "/var/lib/kubelet/allocated_pods_state"`
		exited = "kubelet.service: Main process exited, code=exited, status=2/INVALIDARGUMENT"
	)
	for _, c := range []struct {
		state     string
		log, want []string
	}{
		{"active", []string{refused, exited}, []string{"allocated_pods_state", "config.yaml", "dra_manager_state"}},
		{"activating", []string{refused, exited},
			[]string{"allocated_pods_state.damaged", "config.yaml", "dra_manager_state.damaged"}},
		{"activating", []string{refused, exited, "unknown flag", exited},
			[]string{"allocated_pods_state", "config.yaml", "dra_manager_state.damaged"}},
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		m.DeclareUnit("kubelet.service", true, true)
		m.SetUnit("kubelet.service", c.state, c.log...)
		resourcetest.WriteFile(t, env, Config, "{}")
		resourcetest.WriteFile(t, env, "/var/lib/kubelet/allocated_pods_state", `{"checksum":1}`)
		resourcetest.WriteFile(t, env, "/var/lib/kubelet/dra_manager_state", "")
		resourcetest.Settled(t, Readable{}, env)
		if got, _ := env.Files.List("/var/lib/kubelet"); !slices.Equal(got, c.want) {
			t.Errorf("kubelet %s with log %q: the remaining files are %q; want %q", c.state, c.log, got, c.want)
		}
	}
}
