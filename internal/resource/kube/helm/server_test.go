//go:build programs

package helm_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

// server is a real API server without controllers, so its Jobs never finish and its workloads never start.
type server struct {
	dir    string
	env    *resource.Env
	runner helm.Runner
}

func startServer(t *testing.T) server {
	t.Helper()
	api := apiservertest.Start(t)
	machine, err := local.New("/")
	if err != nil {
		t.Fatal(err)
	}

	s := server{api.Dir, machine.Env(), helm.Runner{Host: "cp1", Program: apiservertest.Program(t, "helm"),
		API: kubeapi.API{Kubeconfig: filepath.Join(api.Dir, "conf"), Servers: api.API.Servers}}}
	s.env.Kube = &kube.Pool{}
	t.Cleanup(func() {
		s.env.Kube.Close()
		_ = machine.Close()
	})
	return s
}

func (s server) await(t *testing.T, what string, done func(context.Context) bool) {
	t.Helper()
	why, err := resource.Poll(t.Context(), &resource.Env{}, 200*time.Millisecond, time.Minute,
		func(ctx context.Context) (string, error) {
			if done(ctx) {
				return "", nil
			}
			return "timed out waiting for " + what, nil
		})
	if why != "" || err != nil {
		t.Fatal(why, err)
	}
}

// run runs kubectl or helm, and returns its output. The line is split at spaces.
func (s server) run(t *testing.T, line string) string {
	t.Helper()
	out, err := apiservertest.Command(t, s.dir, line).CombinedOutput()
	if err != nil {
		t.Fatalf("running %q: %v; output: %s", line, err, out)
	}
	return string(out)
}

// plan returns everything that a plan shows about a resource.
func (s server) plan(t *testing.T, r resource.Resource) string {
	t.Helper()
	o, err := r.Observe(t.Context(), s.env)
	if err != nil {
		t.Fatal(err)
	}
	text := o.Blocked + o.Warning + o.Note + o.Remedy
	for _, c := range r.Diff(o) {
		text += "\n" + c.String() + strings.Join(c.Lines, "\n")
	}
	return text
}

// apply applies a resource, and checks that the next plan is empty.
func (s server) apply(t *testing.T, r resource.Resource) {
	t.Helper()
	if err := r.Apply(t.Context(), s.env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	if p := s.plan(t, r); p != "" {
		t.Fatalf("the second plan is not empty: %s", p)
	}
}
