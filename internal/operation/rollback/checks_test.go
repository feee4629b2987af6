package rollback

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

func TestRollbackRefusesFiles(t *testing.T) {
	const worker = "- {name: w1, address: 10.0.0.2, roles: [worker]}\n"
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
		{"rollout: {afterReady: [a, b]}", "", ""},
		{"decryption: {command: [a, b]}", "decryption: {command: [a]}", "decryption.command needs your review"},
		{"registries: [{host: a.test, credentials: {username: a, passwordEnv: A}}]", "", "passwordEnv needs"},
		{"files: [{source: ./a, path: /etc/a}]", "files: [{source: a, path: /etc/b}]", ""},
		{"files: [{source: ./a, path: /etc/a}]", "", "files[0].source needs"},
		{"files: [{source: b/../../a, path: /etc/a}]", "", "files[0].source needs"},
		{"files: [{source: ~/a, path: /etc/a}]", "", "files[0].source needs"},
	} {
		r := &Target{Spec: parse(t, c.target), Latest: parse(t, c.current)}
		err := r.CheckFile(r.Latest, "")
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("from %q to %q: got %v, want %q", c.current, c.target, err, c.want)
		}
	}
}

func TestRollbackUndoesOnlyAnUnfinishedChangeOfRuntime(t *testing.T) {
	bundled := facts.Docker{Bundled: true}
	containerd := []string{"containerd.service"}
	for name, c := range map[string]struct {
		target, runtime string
		docker          facts.Docker
		units           []string
		refused         bool
	}{
		"Docker has not started":       {"containerd", "containerd", bundled, containerd, false},
		"Docker is on trial":           {"containerd", "docker", bundled, containerd, false},
		"Docker has taken over":        {"containerd", "docker", bundled, nil, true},
		"the host's own Docker stays":  {"containerd", "docker", facts.Docker{External: true}, containerd, false},
		"containerd is on trial":       {"docker", "containerd", bundled, containerd, false},
		"containerd has taken over":    {"docker", "containerd", facts.Docker{}, containerd, true},
		"the host has no runtime left": {"docker", "", facts.Docker{}, nil, false},
	} {
		r := &Target{Spec: parse(t, "runtime: {name: "+c.target+"}"), Revision: 1,
			Log: history.Log{Revisions: []history.Revision{{Number: 2, Result: history.Failed}}}}
		host := facts.Host{Kubernetes: facts.Kubernetes{Runtime: c.runtime}, Docker: c.docker, Carries: c.units}
		b := &bundle.Bundle{Kubernetes: "v1.37.3"}
		a := Change{File: []byte("edited"), Bundle: b, State: upgrade.State{Cluster: &cluster.Cluster{Cluster: r.Spec},
			Bundles: []*bundle.Bundle{b}, Hosts: map[string]facts.Host{"c1": host}}}
		for _, err := range []error{r.CheckPlan(a, r.Log, &plan.Plan{}), r.CheckUndo(a)} {
			if (err != nil) != c.refused || (err != nil && !strings.Contains(err.Error(), "runtime of c1")) {
				t.Errorf("%s: CheckPlan or CheckUndo returned %v; want a refusal for the runtime of c1: %t", name, err,
					c.refused)
			}
		}
	}
}

func TestRollbackWarnsThatAnUnreadHostMayHaveChangedItsRuntime(t *testing.T) {
	read := func(runtime string) ([]byte, error) {
		if runtime == "lost" {
			return nil, os.ErrNotExist
		}
		return clusterFile("runtime: {name: " + runtime + "}"), nil
	}

	for name, c := range map[string]struct {
		later []string
		hosts map[string]facts.Host
		warns bool
	}{
		"only an earlier file had Docker": {later: []string{"containerd"}},
		"the latest file has Docker":      {later: []string{"docker"}, warns: true},
		"a file in between had Docker":    {later: []string{"docker", "cri-o", "containerd"}, warns: true},
		"other files cannot be read":      {later: []string{"lost", "invalid", "docker"}, warns: true},
		"the host was read":               {later: []string{"docker"}, hosts: map[string]facts.Host{"c1": {}}},
	} {
		r := &Target{Spec: parse(t, ""), Revision: 2}
		for i, runtime := range append([]string{"docker", "containerd"}, c.later...) {
			r.Log.Revisions = append(r.Log.Revisions, history.Revision{Number: i + 1, File: runtime})
		}
		r.ReadLater(read)
		a := Change{State: upgrade.State{Cluster: &cluster.Cluster{Cluster: r.Spec}, Hosts: c.hosts}}
		if err := r.CheckPlan(a, r.Log, &plan.Plan{}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got := fmt.Sprint(r.Warnings(a)); strings.Contains(got, "runtime of c1 may have changed") != c.warns {
			t.Errorf("%s: got the warnings %s", name, got)
		}
	}
}

func TestUnattendedApplyRefusesOverrides(t *testing.T) {
	b := &bundle.Bundle{Kubernetes: "v1.37.3"}
	r := &Target{Spec: parse(t, "")}
	a := Change{Bundle: b, State: upgrade.State{Cluster: &cluster.Cluster{Cluster: r.Spec},
		Bundles: []*bundle.Bundle{b}}}
	for loss, refused := range map[string]bool{"": false, "all Pods restart": true} {
		p := &plan.Plan{Problems: []plan.Finding{{Severity: plan.Risky, Reason: condition.PluginChange, Loss: loss}}}
		if err := r.CheckUnattended(a, p); (err != nil) != refused {
			t.Errorf("with the loss %q: got %v", loss, err)
		}
	}
}

func TestNoRollbackIsSuggestedToAnUnknownVersion(t *testing.T) {
	b := &bundle.Bundle{Kubernetes: "v1.37.3"}
	r := &Target{Spec: parse(t, ""), Log: history.Log{Revisions: []history.Revision{{Number: 2}}}}
	for kubelet, refused := range map[string]bool{"v1.37.3": false, "v1.37.1": true} {
		a := Change{File: []byte("edited"), Bundle: b, State: upgrade.State{
			Cluster: &cluster.Cluster{Cluster: r.Spec}, Bundles: []*bundle.Bundle{b},
			Hosts: map[string]facts.Host{"c1": {Kubernetes: facts.Kubernetes{KubeletVersion: kubelet}}}}}
		if err := r.CheckUndo(a); (err != nil) != refused {
			t.Errorf("with a kubelet at %s: got %v", kubelet, err)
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
			t.Errorf("deleting a %v of the application %q: losses() = %q; want a loss: %t", c.kind, c.application, got,
				c.refused)
		}
	}
}

func clusterFile(more string) []byte {
	return []byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\nhosts:\n" +
		"- {name: c1, address: 10.0.0.1, roles: [control-plane]}\n" + more)
}

func parse(t *testing.T, more string) *v1alpha1.Cluster {
	spec, err := v1alpha1.Parse("", clusterFile(more))
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestRollbackRefusesVersions(t *testing.T) {
	const old, patch, minor = "v1.36.1", "v1.36.2", "v1.37.0"
	for _, c := range []struct{ running, wanted, stored, want string }{
		{old, patch, old, ""},
		{patch, patch, old, ""},
		{old, patch, patch, "no bundle for Kubernetes " + old},
		{patch, patch, patch, "no bundle for Kubernetes " + old},
		{old, minor, old, "a minor upgrade"},
		{minor, minor, old, "1.37"},
	} {
		r := &Target{Spec: parse(t, ""), Inputs: &history.Inputs{Kubernetes: old}}
		var h facts.Host
		h.Kubernetes.Formed = true
		h.Kubernetes.API = true
		h.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "kube-apiserver:" + c.running}
		a := Change{Bundle: &bundle.Bundle{Kubernetes: c.wanted}, State: upgrade.State{
			Cluster: &cluster.Cluster{Cluster: r.Spec}, Hosts: map[string]facts.Host{"c1": h},
			Bundles: []*bundle.Bundle{{Kubernetes: c.stored}}}}
		err := r.CheckUnattended(a, &plan.Plan{})
		if c.running != old {
			r.Log.Revisions = []history.Revision{{Number: 2}}
			err = r.CheckUndo(a)
		}
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: CheckUnattended or CheckUndo returned %v; want the refusal %q", c, err, c.want)
		}
	}
}

func TestSecretsAreNamedButNotHashed(t *testing.T) {
	dir := t.TempDir()
	spec := parse(t, "")
	spec.Certificates.Authorities.Etcd = v1alpha1.Authority{Certificate: "ca.pem", Key: "ca.pem"}
	c := &cluster.Cluster{Cluster: spec}
	read := func(public, secret string) *history.Inputs {
		if err := os.WriteFile(filepath.Join(dir, "ca.pem"), []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		c.Applications.Manifests = []application.Manifest{{Objects: []application.Object{
			{File: "map.yaml", JSON: fmt.Appendf(nil, `{"kind": "ConfigMap", "data": {"a": %q}}`, public)},
			{File: "secret.yaml", JSON: fmt.Appendf(nil, `{"kind": "Secret", "data": {"a": %q}}`, secret)},
			{File: "sops.yaml", JSON: []byte("{}"), EncryptedSum: []byte(secret)}}}}
		c.Applications.Charts = []application.Chart{
			{Chart: v1alpha1.Chart{ValuesFiles: []string{"values.yaml"}}, MergedValues: []byte(secret)}}
		return ReadInputs(c, dir, &bundle.Bundle{})
	}

	r := &Target{Spec: spec, Inputs: read("a", "a")}
	if !reflect.DeepEqual(r.Inputs, read("a", "b")) || r.changedApplications(c) != nil {
		t.Error("the digests depend on a secret")
	}
	if read("b", "a"); r.changedApplications(c) == nil {
		t.Error("a changed ConfigMap is accepted")
	}

	for _, name := range []string{"ca.pem", "secret.yaml", "sops.yaml", "values.yaml"} {
		if got := fmt.Sprint(r.Warnings(Change{State: upgrade.State{Cluster: c}})); !strings.Contains(got, name) {
			t.Errorf("%s is missing from %s", name, got)
		}
	}
}

func TestDigestOfAnotherCompressorRefusesOnlyChangedCharts(t *testing.T) {
	// An earlier release, built with Go 1.26, recorded this digest for the fixture's directory.
	const stored = "sha256:13f68f2f03769ac21f890f845fb055a4bd6928c6c2c25bd123c830001654d43b"
	r := &Target{Spec: parse(t, ""), Inputs: &history.Inputs{Applications: stored}}
	c := &cluster.Cluster{Cluster: r.Spec}
	c.Applications = application.Load(&v1alpha1.Cluster{Charts: []v1alpha1.Chart{{Name: "shop", Chart: "shop"}}},
		func(path string) string { return "../../cluster/application/testdata/stored/" + path }, nil, nil)
	apply := Change{State: upgrade.State{Cluster: c}}
	if got := fmt.Sprint(r.Warnings(apply)); !strings.Contains(got, "cannot check whether the files") {
		t.Errorf("Warnings() = %s; want a warning that the files cannot be checked", got)
	}

	for changed, want := range map[string]string{"": "<nil>", "shop": "shop would change"} {
		p := &plan.Plan{Steps: []plan.StepChange{
			{Step: plan.Step{Application: changed}, Changes: make([]plan.ResourceChange, 1)}}}
		if err := r.CheckPlan(apply, r.Log, p); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("CheckPlan() with a change of %q = %v; want %s", changed, err, want)
		}
	}
}

func TestProtectionRefusesNewAddons(t *testing.T) {
	record := objectset.Recorded{}.ID()
	for _, c := range []struct {
		file            string
		changed         resource.ID
		stored, refused bool
	}{{"", record, false, false}, {"", record, true, true}, {"deletionProtection: true", record, false, true},
		{"", resource.ID{Kind: "file"}, true, false}} {
		r := &Target{Log: history.Log{DeletionProtection: c.stored}}
		p := &plan.Plan{Steps: []plan.StepChange{{Changes: []plan.ResourceChange{{Resource: c.changed}}}}}
		if err := r.CheckProtection(parse(t, c.file), p); (err != nil) != c.refused {
			t.Errorf("%+v: CheckProtection() = %v; want a refusal: %t", c, err, c.refused)
		}
	}
}
