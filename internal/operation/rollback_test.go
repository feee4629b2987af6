package operation

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestRollbackRefusesFiles(t *testing.T) {
	const worker = "- {name: w1, address: 10.0.0.2, roles: [worker]}\n"
	parse := func(more string) *v1alpha1.Cluster {
		spec, err := v1alpha1.Parse("", []byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\nhosts:\n"+
			"- {name: c1, address: 10.0.0.1, roles: [control-plane]}\n"+more))
		if err != nil {
			t.Fatal(err)
		}
		return spec
	}
	for _, c := range []struct{ target, current, want string }{
		{"", "kubelet: {maxPods: 50}", ""},
		{worker, strings.Replace(worker, "}", ", labels: {a: b}}", 1), ""},
		{"", worker, "the hosts"},
		{worker, "", "the hosts"},
		{worker, strings.Replace(worker, ".2", ".3", 1), "the hosts"},
		{worker, strings.Replace(worker, "[", "[etcd, ", 1), "the hosts"},
		{"", "encryption: {generation: 2}", "the keys"},
		{"", "certificates: {authorities: {etcd: {generation: 2}}}", "the keys"},
		{"", "manifests: [{name: a, path: a.yaml}]", "the manifests"},
		{"rollout: {afterReady: [a]}", "rollout: {afterReady: [a]}", ""},
		{"rollout: {afterReady: [a, b]}", "rollout: {afterReady: [a]}", "rollout.afterReady needs your review"},
		{"registries: [{host: a.test, credentials: {username: a, passwordEnv: A}}]", "", "passwordEnv needs"},
		{"files: [{source: ./a, path: /etc/a}]", "", ""},
		{"files: [{source: b/../../a, path: /etc/a}]", "", "files[0].source needs"},
		{"files: [{source: ~/a, path: /etc/a}]", "", "files[0].source needs"},
	} {
		r := &Rollback{spec: parse(c.target), latest: parse(c.current)}
		err := r.CheckFile(r.latest, "")
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("from %q to %q: got %v, want %q", c.current, c.target, err, c.want)
		}
	}
}

func TestRollbackRefusesLosses(t *testing.T) {
	for _, c := range []struct {
		kind        resource.SubjectKind
		application string
		refused     bool
	}{{resource.SubjectAddon, "", false}, {resource.SubjectAddon, "db", true}, {resource.SubjectHost, "", true},
		{resource.SubjectCRD, "", true}} {
		changes := []resource.Change{{Action: resource.Delete, Removes: []resource.Subject{{Kind: c.kind}}}}
		got := losses(&plan.Plan{Steps: []plan.StepChange{
			{Step: plan.Step{Application: c.application}, Changes: []plan.ResourceChange{{Changes: changes}}}}})
		if (len(got) > 0) != c.refused {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestOnlyAFailedCanaryIsRolledBackAutomatically(t *testing.T) {
	for s, want := range map[setting]bool{crashesKubelet: true, breaksNetwork: true, breaksNewPods: true,
		breaksApplication: false, locksOut: false, harmlessKubelet: false} {
		shape := fleetShape{3, 2, wholeCluster}
		shape.operate(t, shape.scenario(t), func(o *operator) {
			o.rollsBack = true
			if o.edit(s, wholeCluster); s == harmlessKubelet {
				o.inject(injection{kind: stepFails, host: "w1", subject: "beforeDrain"})
			}
			left, failed := errors.AsType[*engine.IncompleteError](o.apply())
			if !failed || want != slices.ContainsFunc(left.Result.Failed,
				func(f run.Failure) bool { return blamesChange(f, left.Plan, o.storedProofs()) }) {
				t.Errorf("%s: want a rollback: %t, after %v", s, want, left)
			}
		})
	}
}
