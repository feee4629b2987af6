package operation_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// gatedHost is a singleHost that keeps its identity and its proofs between commands.
type gatedHost struct{ *singleHost }

func (c gatedHost) facts(ctx context.Context, env *resource.Env) (facts.Host, error) {
	f, err := c.singleHost.facts(ctx, env)
	for path, v := range map[string]any{files.IdentityPath: &f.Identity, facts.ProofsFile: &f.Proofs} {
		if content, _ := resource.ReadIfExists(env, path); len(content) > 0 {
			err = errors.Join(err, json.Unmarshal(content, v))
		}
	}
	f.Identity.Machine = "machine of c1"
	f.Kubernetes.Formed = f.Identity.Cluster != ""
	return f, err
}

// gatedResult describes the state after an apply.
type gatedResult struct {
	err         error
	blamed      bool
	lastHealthy string
	baseline    *facts.StatusBaseline
	// ranStatus is true if the command has read the leaders' Leases, as only status does.
	ranStatus bool
}

// apply runs an apply, which it interrupts instead of waiting for the grace period.
func (c gatedHost) apply(t *testing.T, file string, allow condition.Allowed) gatedResult {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	must(t, err)
	model, err := cluster.Load(t.Context(), spec, ".")
	must(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var serving sync.WaitGroup
	defer serving.Wait()
	s, err := operation.Open(t.Context(), engine.Options{Cluster: model, Allow: allow,
		Holder: agent.Holder{Run: engine.NewID()},
		Events: func(v event.Event) {
			if strings.HasPrefix(v.Message, "waiting for status") {
				interrupt()
			}
		},
		Connect: func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) {
			here, there := net.Pipe()
			options := server.ServeOptions{Env: *c.machine.Env(nil), Lock: c, Facts: c.facts}
			serving.Go(func() { _ = server.Serve(context.Background(), there, options) }) // the results show a failure
			return here, nil
		}})
	must(t, err)
	defer s.Close()

	var r gatedResult
	_, r.err = operation.Apply{File: []byte(file)}.Run(ctx, s, agree)
	r.ranStatus = strings.Contains(strings.Join(c.api.Requests(), "\n"), "/leases/")
	r.blamed = operation.BlamesChange(t.Context(), s, r.err)
	healthy, err := resource.ReadIfExists(c.machine.Env(nil), files.HealthyFilePath)
	must(t, err)
	r.lastHealthy = string(healthy)
	f, err := c.facts(t.Context(), c.machine.Env(nil))
	must(t, err)
	r.baseline = f.Proofs.Status
	return r
}

// endGracePeriod stores the failure that a command stores after its grace period.
func (c gatedHost) endGracePeriod(t *testing.T) {
	t.Helper()
	env := c.machine.Env(nil)
	f, err := c.facts(t.Context(), env)
	must(t, err)
	f.Proofs.Status.Failed = f.Proofs.Status.Unapplied
	content, err := json.Marshal(f.Proofs)
	must(t, err)
	must(t, env.Files.Write(facts.ProofsFile, resource.Attributes{Mode: 0o600}, strings.NewReader(string(content))))
}

func TestDeadUpstreamDoesNotBecomeLastHealthy(t *testing.T) {
	c := gatedHost{newSingleHost(t)}
	c.api.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.Contains(r.URL.Path, "/leases/") { // status would wait for leaders
			return &kubetest.Failure{Code: http.StatusForbidden}
		}
		return nil
	})
	c.machine.SetMeasured(hosttest.Measured{NameServers: []measure.NameServer{{Address: "192.0.2.53", Why: "refused"}}})
	host, port, err := net.SplitHostPort(c.api.Address)
	must(t, err)
	good := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\napiServer: {port: " + port + "}\n" +
		"hosts: [{name: c1, address: c1.example.com, internalAddresses: [" + host + "], roles: [control-plane]}]\n"
	bad := good + "addons: {coreDNS: {upstream: [192.0.2.53]}}\n"
	var none condition.Allowed
	succeeds := func(name, file string, allow condition.Allowed, runsStatus bool) {
		t.Helper()
		r := c.apply(t, file, allow)
		if r.err != nil || r.lastHealthy != file || r.baseline != nil || r.ranStatus != runsStatus {
			t.Fatalf("%s: got %+v; want a healthy file and no baseline, and status to run: %t", name, r, runsStatus)
		}
	}

	succeeds("creation", good, none, false)
	succeeds("no changes", good, none, false)

	r := c.apply(t, bad, none)
	if !errors.Is(r.err, engine.ErrInterrupted) || r.blamed || r.lastHealthy != good || r.baseline == nil {
		t.Fatalf("interrupted: got %+v; want the former file, and a baseline", r)
	}
	c.endGracePeriod(t)
	r = c.apply(t, bad, none)
	if !r.blamed || r.lastHealthy != good || !strings.Contains(r.err.Error(), "Pods cannot resolve external names") {
		t.Fatalf("rerun: got %+v; want the former file, and an error that blames the change", r)
	}
	t.Log(r.err)

	succeeds("rollback", good, none, true)
	succeeds("accepted", bad, condition.Allowed{Reasons: []condition.Reason{condition.Regression}}, true)
	succeeds("broken before", bad+"# another change\n", none, true)
}
