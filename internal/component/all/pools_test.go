package all_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// pooledHosts has w1 without a pool, and w2 in the pool a.
const pooledHosts = clustertest.PlanesFile + clustertest.WorkerFile +
	"- {name: w2, address: 10.0.0.22, roles: [worker], pool: a}\n"

// resourcesByHost returns the encoded resources of a new cluster with pooledHosts, by the host that they concern. It
// omits the RuntimeClasses, which all hosts share.
func resourcesByHost(t *testing.T, base all.Input, fields string) map[string]string {
	t.Helper()
	base.Cluster = alltest.InputFor(t, pooledHosts+fields, func(string, *facts.Host) {}).Cluster
	steps, _ := all.Standard(clustertest.Everything())(base)
	texts := map[string]string{}
	for _, s := range steps {
		for _, r := range s.Resources {
			e, err := resource.Encode(r)
			if err != nil {
				t.Fatal(err)
			}
			if s.Name != "runtime classes" && s.Name != "removed add-ons" {
				texts[cmp.Or(s.Target, s.Host)] += string(e.Spec) + "\n"
			}
		}
	}
	return texts
}

func TestAPoolSettingActsLikeTheClustersOnItsHostsOnly(t *testing.T) {
	t.Setenv("PROXY_PASSWORD", "secret")
	const empty = "\npools: [{name: a}]\n"
	base := alltest.InputFor(t, pooledHosts+empty, func(string, *facts.Host) {})
	before := resourcesByHost(t, base, empty)
	for _, setting := range []string{
		"kubelet: {maxPods: 50, config: {shutdownGracePeriod: 90s}}",
		"kubelet: {kubeReserved: {cpu: 1}, enforceNodeAllocatable: [pods, kube-reserved]}",
		"kubelet: {rootDir: /data/kubelet}",
		"runtime: {root: /data/containerd, maxConcurrentDownloads: 9}",
		"runtime: {proxy: {url: 'http://proxy:3128', credentials: {username: u, passwordEnv: PROXY_PASSWORD}}}",
		"runtime: {handlers: [{name: crun, binary: /usr/bin/crun}]}",
		"hostPreparation: {swap: true, hostname: false, openFiles: 65536, timeZone: UTC, journalSize: 2G}",
		"hostPreparation: {kernelModules: [rbd], sysctls: {vm.swappiness: 7}}",
		"hostPreparation: {packages: [crun], packageManagers: {apt: {source: host}}}",
		"files: [{source: doc.go, path: /etc/motd}, {source: doc.go, path: /etc/containerd/conf.d/a.toml}]",
	} {
		want := maps.Clone(before)
		want["w2"] = resourcesByHost(t, base, setting+empty)["w2"]
		if want["w2"] == before["w2"] {
			t.Errorf("%s has no effect", setting)
		}
		got := resourcesByHost(t, base, "pools: [{name: a, "+setting+"}]")
		for host := range want {
			if got[host] != want[host] {
				t.Errorf("%s: %s differs:\n%.2000s", setting, host,
					strings.Join(resource.UnmaskedDiff(want[host], got[host]), "\n"))
			}
		}
	}
}

func TestAPoolFileReplacesTheClusters(t *testing.T) {
	c := alltest.InputFor(t, pooledHosts+`files: [{source: doc.go, path: /a}, {source: doc.go, path: /b}]
pools: [{name: a, files: [{source: standard.go, path: /a}, {source: standard.go, path: /b, roles: [etcd]}]}]`,
		func(string, *facts.Host) {}).Cluster
	for host, want := range map[string]string{"w1": "/a=doc.go /b=doc.go", "w2": "/b=doc.go /a=standard.go"} {
		var got []string
		for _, f := range c.Files {
			if f.IsFor(*c.Host(host)) {
				got = append(got, f.Path+"="+f.Source)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s gets %q, want %s", host, got, want)
		}
	}
}

func TestAHostCannotLeaveWhatItsPodsUse(t *testing.T) {
	for _, c := range []struct {
		pool, message string
		has           facts.Kubernetes
	}{
		{"kubelet: {rootDir: /data/k}", "kubelet.rootDir", facts.Kubernetes{KubeletRoot: "/data/k"}},
		{"runtime: {handlers: [{name: crun, binary: /a}]}", "handler crun",
			facts.Kubernetes{HandlersInUse: []string{"crun"}}},
	} {
		in := alltest.InputFor(t, pooledHosts+"pools: [{name: a, "+c.pool+"}]", func(name string, f *facts.Host) {
			if name == "w1" || name == "w2" { // both were in the pool
				f.Kubernetes = c.has
			}
		})
		_, got := all.Standard(clustertest.Everything())(in)
		got = slices.DeleteFunc(got, func(f plan.Finding) bool { return !strings.Contains(f.Message, c.message) })
		if len(got) != 1 || got[0].Host != "w1" || !got[0].Blocks() {
			t.Errorf("%s: got %+v, want w1 to be blocked", c.pool, got)
		}
	}
}

func TestRuntimeClassesFollowTheHandlers(t *testing.T) {
	_, env, api := kubeapitest.Start(t)
	addonCluster{T: t, env: env, api: api}.checkRuntimeClasses()
}

// checkRuntimeClasses adds and removes handlers beside a RuntimeClass of the user.
func (c addonCluster) checkRuntimeClasses() {
	class := func(name string) kube.Ref {
		return kube.Ref{APIVersion: "node.k8s.io/v1", Kind: "RuntimeClass", Name: name}
	}
	c.put("{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: mine}, handler: mine}")
	c.handlers = "{name: mine, binary: /a}"
	if got := c.plan(""); !strings.Contains(got, "did not create") {
		c.Errorf("the user's RuntimeClass would be overwritten:\n%s", got)
	}

	c.handlers = "{name: a, binary: /a}, {name: b, binary: /b}"
	c.apply("")
	c.expect(true, class("a"), class("b"))
	c.handlers = "{name: a, binary: /a}"
	c.apply("")
	c.expect(false, class("b"))
	c.handlers = ""
	c.apply("", "are rejected")
	c.expect(false, class("a"))
	c.expect(true, class("mine"))
}
