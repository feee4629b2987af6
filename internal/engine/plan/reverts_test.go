package plan

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestARevertedChangeWarnsAndChangesTheDigest(t *testing.T) {
	o := kubeapi.Object{Object: []byte(`{"kind": "ConfigMap", "metadata": {"name": "coredns"}}`)}
	steps := []Step{{StepID: StepID{Host: "a", Name: "CoreDNS"}, Resources: []resource.Resource{o}}}
	planFor := func(managers string) *Plan {
		d := new(Comparison).Compare(steps, resource.Observation{Resources: map[string]resource.Observed{
			o.ID().String(): {State: resource.Present,
				Details: []byte(`[{"path": "data.Corefile", "old": "a", "new": "b", "reverts": [` +
					managers + `]}]`)}}})
		p, err := Make(Input{Steps: steps, Hosts: []string{"a"}, Found: map[string]Difference{"a": d}})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}

	manual := planFor(`"kubectl-edit"`)
	ordinary := planFor("")
	if len(manual.Warnings()) != 1 || len(ordinary.Warnings()) != 0 || manual.Digest() == ordinary.Digest() {
		t.Errorf("got the warnings %v and %v, or equal digests", manual.Warnings(), ordinary.Warnings())
	}

	text, err := json.Marshal(manual)
	for _, want := range []string{`"reason":"ManualChange"`, `"reverts":["kubectl-edit"]`, "coreDNS.extraLines"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the plan lacks %s: %s, %v", want, text, err)
		}
	}
}

func TestEditedManifestWarnsButANewVersionDoesNot(t *testing.T) {
	manifestWith := func(flag string) files.File {
		container := corev1.Container{Name: "kube-apiserver", Command: []string{"kube-apiserver", flag}}
		file, _, err := staticpod.Manifest(staticpod.Pod(container, nil, nil))
		if err != nil {
			t.Fatal(err)
		}
		file.KeepEdits = "set apiServer.extraArgs"
		return file
	}
	desired := manifestWith("--v=1")

	for name, c := range map[string]struct {
		onHost string
		want   []string
	}{
		"edited": {strings.Replace(string(desired.Content), "--v=1", "--v=9", 1),
			[]string{"To keep it, set apiServer.extraArgs"}},
		"earlier version": {string(manifestWith("--v=9").Content), nil},
	} {
		env := hosttest.New("a", nil).Env(nil)
		resourcetest.WriteFile(t, env, desired.Path, c.onHost)
		observed, err := desired.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		steps := []Step{{StepID: StepID{Host: "a", Name: "control plane"}, Resources: []resource.Resource{desired}}}
		d := new(Comparison).Compare(steps,
			resource.Observation{Resources: map[string]resource.Observed{desired.ID().String(): observed}})
		if got := lists.Map(d.warnings, func(f Finding) string { return f.Remedy }); !slices.Equal(got, c.want) {
			t.Errorf("%s: the warnings have the remedies %q; want %q", name, got, c.want)
		}
	}
}
