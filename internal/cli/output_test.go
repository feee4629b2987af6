package cli

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// memoryCluster runs commands against one in-memory host. It opens no network connection.
type memoryCluster struct {
	findings []plan.Finding // findings lists the problems that every plan for this fake cluster reports.
	steps    []plan.Step
	connect  fleet.Connect
	arch     string // the architecture that the host reports
	env      *resource.Env
	// components, if not nil, replaces steps and findings.
	components all.Components
	// addFacts, if not nil, completes the facts that the host reports.
	addFacts func(*facts.Host)
}

func newMemoryCluster(t *testing.T) *memoryCluster {
	t.Helper()
	t.Chdir(t.TempDir())
	for _, name := range []string{"HOME", "XDG_DATA_HOME", "XDG_STATE_HOME"} {
		t.Setenv(name, t.TempDir())
	}

	t.Setenv("SSH_AUTH_SOCK", "")
	addEmptyBundles(t, "v1.37.1")
	const file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
		"hosts: [{name: c1, address: 192.0.2.11, roles: [control-plane]}]\n"
	if err := os.WriteFile(clusterFile, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}

	c := &memoryCluster{}
	env := hosttest.New("c1", nil).Env(nil)
	c.env = env
	const bootID = "/proc/sys/kernel/random/boot_id"
	if err := env.Files.Write(bootID, resource.Attributes{}, strings.NewReader("boot 1\n")); err != nil {
		t.Fatal(err)
	}

	var agents sync.WaitGroup
	c.connect = func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) {
		client, there := net.Pipe()
		agents.Go(func() {
			// Ignore the agent's error, because the command under test sees it through the connection.
			_ = server.Serve(context.Background(), there, server.ServeOptions{Env: *env, Lock: c, Facts: c.facts})
		})
		return client, nil
	}
	t.Cleanup(agents.Wait)
	return c
}

// editFile replaces the first occurrence of a text in the cluster file.
func (*memoryCluster) editFile(t *testing.T, old, text string) {
	t.Helper()
	file, err := os.ReadFile(clusterFile)
	if err != nil || !strings.Contains(string(file), old) {
		t.Fatalf("the cluster file does not contain %q: %v", old, err)
	}
	if err := os.WriteFile(clusterFile, []byte(strings.Replace(string(file), old, text, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// route sends the connections to a host to the host of another cluster. If to is nil, the host is unreachable.
func (c *memoryCluster) route(host string, to *memoryCluster) {
	own := c.connect
	c.connect = func(ctx context.Context, h v1alpha1.Host, progress func(string)) (io.ReadWriteCloser, error) {
		switch {
		case h.Name != host:
			return own(ctx, h, progress)
		case to == nil:
			return nil, errors.New("no route to host")
		}
		return to.connect(ctx, h, progress)
	}
}

// TryLock always succeeds, because only one command runs at a time.
func (*memoryCluster) TryLock(agent.Holder) (func(), *agent.Holder, error) {
	return func() {}, nil, nil
}

func (c *memoryCluster) facts(_ context.Context, env *resource.Env) (facts.Host, error) {
	host := facts.Host{Hostname: "c1", Arch: c.arch, Clock: env.Kernel.Now()}
	for path, into := range map[string]any{files.IdentityPath: &host.Identity,
		protocol.InventoryFile: &host.Inventory} {
		r, err := env.Files.Open(path)
		if err != nil {
			continue // The file does not exist until the first apply creates it.
		}
		if err := errors.Join(json.NewDecoder(r).Decode(into), r.Close()); err != nil {
			return host, err
		}
	}

	host.Identity.Machine = "machine of c1"
	if c.addFacts != nil {
		c.addFacts(&host)
	}
	stage, err := takeover.ReadStage(env)
	host.Kubernetes.Adoption = stage
	return host, err
}

// run returns everything that a command prints, including its error.
func (c *memoryCluster) run(line string) (output string, code int) {
	return c.runWithInput(strings.NewReader(""), line)
}

func (c *memoryCluster) runWithInput(in io.Reader, line string) (output string, code int) {
	components := func(*bundle.Bundle) all.Components {
		if c.components != nil {
			return c.components
		}
		return func(all.Input) ([]plan.Step, []plan.Finding) { return c.steps, c.findings }
	}

	root := newRoot(dependencies{components: components, connect: c.connect})
	var out strings.Builder
	root.SetArgs(strings.Fields(line))
	root.SetIn(in)
	root.SetOut(&out)
	root.SetErr(&out)
	if err := runFiltered(context.Background(), root); err != nil {
		return out.String() + err.Error() + "\n", exitCode(err)
	}
	return out.String(), 0
}

func TestNoOpPrintsOneLine(t *testing.T) {
	c := newMemoryCluster(t)
	if out, code := c.run("apply --yes"); code != 0 {
		t.Fatalf("the first apply exited with %d:\n%s", code, out)
	}
	const want = "1 host: nothing to do, everything matches the cluster file.\n"
	for _, line := range []string{"plan", "apply --yes"} {
		if out, code := c.run(line); code != 0 || out != want {
			t.Errorf("%s exited with %d and printed\n%swant\n%s", line, code, out, want)
		}
	}
}

func TestBlockedPlanPrintsItsOwnFix(t *testing.T) {
	c := newMemoryCluster(t)
	c.findings = []plan.Finding{{Message: "network.podRanges cannot be changed", Remedy: "Restore the old value",
		Severity: plan.Error}}
	for _, line := range []string{"plan", "apply --yes"} {
		out, code := c.run(line)
		if code != exitFailed || !strings.Contains(out, "Restore the old value") || strings.Contains(out, "doctor") {
			t.Errorf("%s exited with %d and printed\n%s", line, code, out)
		}
	}
}
