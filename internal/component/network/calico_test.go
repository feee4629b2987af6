package network

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
)

// withCalico returns the context for a running cluster with Calico in its bundle. had is the Calico record on cp1.
func withCalico(t *testing.T, network string, had *facts.Calico) component.Context {
	t.Helper()
	in := input(t, "network: {"+network+"}\n")
	for _, name := range calicoImages() {
		b := in.BundleOf(v1alpha1.Host{})
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "docker.io/" + name + ":v3"})
	}
	f := in.Hosts["cp1"]
	f.Kubernetes.Calico = had
	in.Hosts = map[string]facts.Host{"cp1": f, "w1": in.Hosts["w1"]}
	in.Running = true
	if in.Cluster.Network.RequiresPolicies() { // as in a cluster that enforces them with Calico
		in.Cluster = in.Cluster.WithEnforcer(cluster.CalicoEnforcer)
	}
	return in
}

func pool26() *facts.Calico {
	return &facts.Calico{BlockSizes: map[string]int{"10.244.0.0/16": 26}, Tunnel: "vxlan"}
}

func TestCalicoSteps(t *testing.T) {
	for _, c := range []struct {
		name, network string
		had           *facts.Calico
	}{
		{"calico", "plugin: calico, " + both, pool26()},
		{"calico-ipip", "plugin: calico, mtu: 1400, masquerade: false, " +
			"calico: {encapsulation: ipip-cross-subnet, typha: 2}", pool26()},
		{"policy-comes", "policy: true, " + both, nil},
		{"policy-goes", "plugin: routed, policy: false", &facts.Calico{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps, problems := Steps(withCalico(t, c.network, c.had))
			groups := []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1}, {Name: cluster.Workers, AtOnce: 1}}
			if err := plan.Check(steps, groups); err != nil {
				t.Error(err)
			}
			elsewhere := regexp.MustCompile(`^(CustomResourceDefinition|ClusterRole) |flannel`)
			for i := range steps {
				steps[i].Resources = slices.DeleteFunc(steps[i].Resources, func(r resource.Resource) bool {
					return r.ID().Kind == "object" && elsewhere.MatchString(r.ID().Name)
				})
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

func TestCalicoGuard(t *testing.T) {
	for _, c := range []struct {
		network string
		had     *facts.Calico
		says    string
		blocks  bool
	}{
		{"", nil, "", false},
		{"policy: true", &facts.Calico{}, "", false},
		{"plugin: calico, calico: {encapsulation: none}", pool26(), "from vxlan to none", false},
		{"plugin: calico, calico: {encapsulation: vxlan-cross-subnet}", pool26(), "", false},
		{"policy: true", nil, "will be enforced", false},
		{"policy: false", &facts.Calico{}, "will no longer be enforced", false},
		{"plugin: none", &facts.Calico{}, "re-create all Pods", false},
		{"plugin: calico", nil, "cannot be changed to calico", true},
		{"plugin: calico", &facts.Calico{}, "cannot be changed to calico", true},
		{"policy: true", pool26(), "cannot be changed to flannel", true},
		{"plugin: none", pool26(), "cannot be changed to none", true},
		{"plugin: calico, calico: {blockSize: 25}", pool26(), "in /26 blocks", true},
		{"plugin: calico, podRanges: [10.244.0.0/15]", pool26(), "in /26 blocks", true},
	} {
		got := append(calicoGuard(withCalico(t, c.network, c.had)), plan.Finding{})[0]
		if (got.Message == "") != (c.says == "") || !strings.Contains(got.Message, c.says) || got.Blocks() != c.blocks {
			t.Errorf("%q after %v: %+v", c.network, c.had, got)
		}
	}
}

func TestOtherRelease(t *testing.T) {
	const newer = "---\nkind: DaemonSet\nspec: {template: {spec: {initContainers: [{name: install-cni, image: c:4}],\n" +
		"  containers: [{name: calico-node, image: example.com/n:4}, {name: calico-kube-controllers, image: k:4},\n" +
		"  {name: calico-typha, image: t:4}]}}}\n"
	whole := string(bundledRelease) + newer
	with := func(image, field string) string { return strings.Replace(whole, image, image+", "+field, 1) }
	for manifest, says := range map[string]string{
		whole: "", "\ufeff" + strings.ReplaceAll(whole, "\n", "\r\n"): "",
		strings.ReplaceAll(whole, "name: calico-typha", "name: x"): "the manifest has no container named calico-typha",
		newer: "lacks Calico's CRDs", "404: Not Found": "lacks Calico's CRDs", "<html>": "document 1",

		with("c:4", "command: [/opt/cni/bin/install]"):                      "",
		with("n:4", "livenessProbe: {exec: {command: [/bin/calico-node]}}"): "",
		with("c:4", "args: [component, cni, install]"):                      "unknown layout: container install-cni",
		with("t:4", "command: [calico, component, typha]"):                  "unknown layout: container calico-typha",
		with("k:4", "readinessProbe: {exec: {command: [calico, health]}}"):  `"calico" in its readinessProbe`,
		strings.ReplaceAll(whole, "crd.projectcalico", "projectcalico"):     "unknown layout: no CRD",
	} {
		in := input(t, "network: {plugin: calico, calico: {manifest: m.yaml}}\n")
		in.Cluster.CalicoManifest = []byte(manifest)
		r, problems := releaseOf(in)
		if (says == "" && (len(problems) > 0 || r.images["calico-node"] != "example.com/n:4" || len(r.roles) != 3)) ||
			!strings.Contains(fmt.Sprint(problems), says) {
			t.Errorf("want %q: %v, %v", says, problems, r.images)
		}
	}

	_, problems := Steps(input(t, "network: {policy: true, calico: {typha: 1}}\n"))
	if len(problems) != 1 || !problems[0].Blocks() || !strings.Contains(problems[0].Remedy, "--with calico") {
		t.Errorf("bundle without Calico: got findings %v", problems)
	}
}

func TestPulledCalicoWarnsAboutNewerIPSets(t *testing.T) {
	for _, c := range []struct {
		source   string
		revision int
		want     bool
	}{{"calico@v3", 6, false}, {"node@sha256:1", 5, false}, {"node@sha256:1", 6, true}} {
		in := withCalico(t, "plugin: calico", pool26())
		parts := in.BundleOf(v1alpha1.Host{}).Parts
		f := in.Hosts["cp1"]
		for i := range parts {
			parts[i].Source, parts[i].Verified = c.source, "by a pull"
		}
		f.CalicoSetRevision = c.revision
		in.Hosts["cp1"] = f
		if _, found := Steps(in); strings.Contains(fmt.Sprint(found), "next restart on cp1") != c.want {
			t.Errorf("Steps() with %s at revision %d found %v; want a finding about the next restart: %t", c.source,
				c.revision, found, c.want)
		}
	}
}
