package fromcluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// obstructed returns changes that prevent an adoption. None hides another.
func obstructed() []scenario {
	return []scenario{
		{"flag on one control plane", func(f *fixture) { f.flags("cp2", scheduler, "--v=4") },
			[]string{"cp2: kube-scheduler: --v=4 would be lost. Set it with scheduler.extraArgs.v"}},
		{"managed flag", func(f *fixture) { f.flags(allPlanes, etcd, "--wal-dir=/wal") },
			[]string{"cp3: etcd: --wal-dir=/wal would be lost. The cluster file has no field"}},
		{"repeated flag", func(f *fixture) {
			f.flags(allPlanes, apiServer, "--runtime-config=a", "--runtime-config=b")
		}, []string{"repeated.--runtime-config=a would be lost"}},
		{"secret flag", func(f *fixture) { f.flags(allPlanes, scheduler, "--password="+testSecret) },
			[]string{"--password would be lost"}},
		{"mount at another path", func(f *fixture) { f.mount("/srv/a", "/b") }, []string{"kube-apiserver: mount./b"}},
		{"other Pod fields", func(f *fixture) {
			f.replace("cp1", manifestPath(etcd), "    ports:",
				"    env: [{name: A, value: "+testSecret+"}]\n    ports:")
		}, []string{"cp1: etcd: spec.containers[etcd].env[A].value would be lost"}},
		{"managed kubelet field", func(f *fixture) { f.replace("w1", configYAML, "enabled: false", "enabled: true") },
			[]string{"w1: kubelet configuration: authentication.anonymous.enabled=true would be lost"}},
		{"kubelet flag that would stay", func(f *fixture) {
			f.write("w1", debianKubeletFlags, "KUBELET_EXTRA_ARGS=--cert-dir=/certs")
		}, []string{"w1: kubelet.service: --cert-dir=/certs"}},
		{"ExecStart", func(f *fixture) {
			f.write("w1", "/etc/systemd/system/kubelet.service.d/20-own.conf", kubeadmUnit)
		}, []string{"20-own.conf sets ExecStart, and would keep starting /usr/bin/kubelet"}},
		{"cgroupfs", func(f *fixture) { f.files["w1"][configTOML] = testdata(f.t, "containerd/config.toml") },
			[]string{"SystemdCgroup=false would be lost. Drain the node"}},
		{"snapshotter", func(f *fixture) { f.replace("cp2", configTOML, `"overlayfs"`, `"zfs"`) },
			[]string{"snapshotter=zfs would be lost"}},
		{"invalid file", func(f *fixture) { f.write("cp3", configTOML, "password = "+testSecret) },
			[]string{"cp3: cannot parse " + configTOML}},
		{"selector", func(f *fixture) { f.editObject("matchLabels:\n", "matchLabels:\n      app: dns\n") },
			[]string{"spec.selector.matchLabels.app=dns would be lost. Keep managing"}},
		{"encryption", func(f *fixture) {
			f.encrypt()
			f.facts["cp2"].Kubernetes.Shared[credential.EncryptionConfig] = "sha256:2"
			f.write("cp3", "/srv/enc/enc.yaml", "  - kms: {name: vault}\n")
		}, []string{"cp2: the encryption configuration differs", "cp3: the API server encrypts with a KMS"}},
		{"external CA", func(f *fixture) { delete(f.facts["cp1"].Kubernetes.CAs, pki.Kubernetes) },
			[]string{"/etc/kubernetes/pki/ca.key is missing"}},
		{"external etcd", func(f *fixture) { delete(f.files["cp2"], manifestPath(etcd)) },
			[]string{"cp2: etcd does not run in a static Pod"}},
		{"stale member", func(f *fixture) { f.facts["cp1"].Kubernetes.Etcd.Members[0].Name = "old" },
			[]string{`member "old"`, "member remove a1"}},
		{"endpoint that no certificate names", func(f *fixture) { f.setFact(facts.Endpoint, "https://master:6443") },
			[]string{"the endpoint would change"}},
		{"dead node", func(f *fixture) {
			f.cluster.Nodes[4].Ready, f.cluster.Nodes[4].Kubelet = false, "v1.33.4"
			delete(f.facts, "w2")
		}, []string{"w2: the Node is not ready", "w2: the kubelet is v1.33.4", "w2: cannot read the host"}},
	}
}

func TestImportAndAdoptListAllObstacles(t *testing.T) {
	combined := scenario{name: "all at once", change: func(f *fixture) {
		for _, s := range obstructed() {
			s.change(f)
		}
	}}
	for _, s := range obstructed() {
		combined.want = append(combined.want, s.want...)
	}

	for _, s := range append(obstructed(), combined) {
		t.Run(s.name, func(t *testing.T) {
			f := newFixture(t, allHosts)
			s.change(f)
			r := f.imported()
			imported := describe(r.Findings, true)
			expect(t, imported, s.want...)
			if checked := describe(f.check(r, "v1.34.4"), true); checked != imported {
				t.Errorf("import lists:\n%s\nadopt lists:\n%s", imported, checked)
			}
		})
	}
}

func TestHarmfulEditsOfTheClusterFileAreObstacles(t *testing.T) {
	f := newFixture(t, allHosts)
	f.write("w2", configYAML, "maxPods: 50\n")
	original := *f.imported()
	for _, c := range []struct{ old, replacement, want string }{
		{"  pool: pool1\n", "", "w2: kubelet configuration: maxPods=50 would be lost. Set it with kubelet.maxPods"},
		{"kubeProxy:\n  mode: iptables\n", "", "mode=iptables would be lost"},
		{"10.96.0.0/12", "10.96.0.0/16", "Set it with network.serviceRanges"},
		{"nodeMask: 24", "nodeMask: 25", "Set it with network.nodeMask"},
		{"provider: none", "provider: secretbox", "set encryption: {provider: none}"},
		{"name: w1", "name: w9", "the Node w1 is not in the cluster file"},
		{"10.0.0.14", "10.0.0.99", "w1: the Node has the internal addresses [10.0.0.14]"},
		{"dnsDomain: cluster.local", "dnsDomain: a.local", "certificate: kubernetes.default.svc.cluster.local would"},
		{"hosts:", "runtime: {root: /data/c}\nhosts:", "root=/var/lib/containerd would be lost"},
		{"hosts:", "kubelet: {rootDir: /data/k}\nhosts:", "--root-dir=/var/lib/kubelet would be lost"},
		{"hosts:", "etcd: {dataDir: /data/e}\nhosts:", "--data-dir=/var/lib/etcd would be lost"},
	} {
		edited := original
		edited.Content = f.replaced(original.Content, c.old, c.replacement)
		expect(t, describe(f.check(&edited, "v1.34.4"), true), c.want)
	}
}

func TestFollowingARemedyRemovesTheObstacle(t *testing.T) {
	f := newFixture(t, allHosts)
	f.flags("cp2", scheduler, "--v=4")
	r := f.imported()
	r.Content += `scheduler: {extraArgs: {v: "4"}}`
	if obstacles := describe(f.check(r, "v1.34.4"), true); obstacles != "" {
		t.Errorf("obstacles after adding the scheduler's flag to the file = %q; want none", obstacles)
	}
}

func TestClaimedHostsAreNoObstacle(t *testing.T) {
	f := newFixture(t, allHosts)
	f.encrypt()
	r := f.imported()
	f.certify("api.prod.internal")
	f.write(allPlanes, credential.EncryptionConfig, f.files["cp1"]["/srv/enc/enc.yaml"])

	for name, h := range f.facts {
		h.Identity = facts.Identity{Cluster: "id", ClusterName: "prod"}
		h.Kubernetes.Formed = true
		if name != "w2" {
			h.Kubernetes.Adoption = facts.AdoptionClaimed
		}
		f.facts[name] = h
	}
	expect(t, describe(f.check(r, "v1.34.4"), true), "w2: the host belongs to", "!cp", "!w1", "!lost")
}

// The settings and the expected phrases are those of the end-to-end tests.
func TestCustomizedClusterIsAcceptedUntilItHasObstacles(t *testing.T) {
	f := newFixture(t, allHosts)
	f.setFact(facts.Endpoint, "https://10.0.0.100:6443")
	f.flags(allPlanes, apiServer, "--service-node-port-range=20000-32767")
	f.replace(allHosts, configTOML, "restrict_oom_score_adj = false", "restrict_oom_score_adj = true")
	f.replace(allHosts, configTOML, "/usr/lib/cni", cniBinaries)
	f.write(allHosts, debianKubeletFlags, "KUBELET_EXTRA_ARGS=\n")
	for _, name := range []string{"docker.io", "ghcr.io", "registry.k8s.io"} {
		f.write(allHosts, registriesDir+"/"+name+"/hosts.toml",
			"[host.'http://10.0.0.100:5000']\ncapabilities = ['pull', 'resolve']\n")
	}
	f.write("w2", configYAML, "maxPods: 50\n")
	f.editObject("tcpCloseWaitTimeout: null", "tcpCloseWaitTimeout: 0s")
	expect(t, f.importWithoutObstacles(), "pools:", "maxPods: 50", "host: ghcr.io", "!backup:")

	r := f.imported()
	r.Content = f.replaced(r.Content, "20000-32767", "30000-32767")
	f.write("w1", "/etc/systemd/system/kubelet.service.d/20-wrapper.conf", "ExecStart=\nExecStart=/opt/wrapper\n")
	f.replace("w2", configTOML, `snapshotter = "overlayfs"`, `snapshotter = "native"`)
	want := []string{"20-wrapper.conf sets ExecStart", "starting /opt/wrapper", "snapshotter=native"}
	expect(t, describe(f.imported().Findings, true), want...)
	expect(t, describe(f.check(r, "v1.34.4"), true), append(want, "service-node-port-range")...)
}

func TestBundleMustHaveTheSameMinorAndNoOlderPatch(t *testing.T) {
	f := newFixture(t, "cp1 w1")
	r := f.imported()
	expect(t, describe(f.check(r, "v1.34.2"), true), "kube-apiserver is v1.34.3", "newer patch", "!etcd")
	expect(t, describe(f.check(r, "v1.35.0"), true), "w1: the kubelet is v1.34.3", "minor versions must match")
	f.facts["cp1"].Kubernetes.Manifests["etcd.yaml"] = "registry.k8s.io/etcd:3.5.21-0"
	expect(t, describe(f.check(r, "v1.34.3"), true), "etcd is v3.5.21", "!kubelet")
	f.facts["cp1"].Kubernetes.Manifests["kube-apiserver.yaml"] = "registry.k8s.io/kube-apiserver:v1.33.4"
	expect(t, describe(f.imported().Findings, true), "Kubernetes v1.33.4 is not supported")
}

func TestOtherInstallersAreRefusedByName(t *testing.T) {
	for installer, files := range map[string]string{
		"k3s": "/var/lib/rancher/k3s/agent/a", "RKE2": "/var/lib/rancher/rke2/agent/a", "KubeKey": "/etc/hosts",
		"Kubespray": "/etc/kubernetes/kubelet.env /etc/kubernetes/kubelet-config.yaml",
		"sealos":    "/etc/systemd/system/image-cri-shim.service",
	} {
		f := newFixture(t, "cp1")
		clear(f.files["cp1"])
		_, err := Import(t.Context(), f, testOptions())
		expect(t, fmt.Sprint(err), "not a control plane node of a kubeadm cluster")
		for file := range strings.FieldsSeq(files) {
			f.write("cp1", file, "# kubekey hosts BEGIN\n")
		}
		_, err = Import(t.Context(), f, testOptions())
		expect(t, fmt.Sprint(err), installer+" installed this host")
	}
}
