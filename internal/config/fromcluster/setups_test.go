package fromcluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

// setup is a common way to build a cluster with kubeadm.
type setup struct {
	name  string
	build func(*fixture)
	// remedies follow the advice for the obstacles, all of which the first import must report.
	remedies []remedy
	// want lists phrases for expect, about the import that succeeds.
	want []string
}

type remedy struct {
	advice string
	follow func(*fixture)
}

func (f *fixture) editFacts(host string, edit func(*facts.Host)) {
	h := f.facts[host]
	edit(&h)
	f.facts[host] = h
}

// aliasEndpoint gives the endpoint a name that only /etc/hosts resolves.
func (f *fixture) aliasEndpoint(hosts, address string) {
	f.certify("k8s.example.net")
	f.setFact(facts.Endpoint, "https://k8s.example.net:6443")
	f.write(hosts, hostsPath, "127.0.0.1 localhost\nfe00::0 ip6-localnet\n10.0.0.11 cp1 cp1.lan # first\n"+
		address+" k8s.example.net\n")
}

func (f *fixture) addStaticPod(name, spec string) {
	f.write(allPlanes, manifestPath(name), "{kind: Pod, metadata: {name: "+name+"}, spec: {"+spec+"}}")
}

// replaceOnPlanes is like replace, with ADDRESS standing for the address of each control plane node.
func (f *fixture) replaceOnPlanes(program, old, replacement string) {
	for h := range strings.FieldsSeq(allPlanes) {
		own := strings.NewReplacer("ADDRESS", f.facts[h].Addresses[0].String())
		f.replace(h, manifestPath(program), own.Replace(old), own.Replace(replacement))
	}
}

func (f *fixture) upgradeContainerd() { f.defaults = testdata(f.t, "containerd/default-2.toml") }

func (f *fixture) putHostsInPodCIDR() {
	f.replaceOnPlanes(controllerManager, "10.244.0.0/16", "10.0.0.0/16")
	f.editObject("10.244.0.0/16", "10.0.0.0/16")
}

func (f *fixture) useCilium() {
	f.editObject("kind: DaemonSet", "kind: Other")
	f.replaceOnPlanes(controllerManager, "    - --cluster-cidr=10.244.0.0/16\n", "")
	f.cluster.FirstPod = netip.MustParseAddr("10.0.1.5")
	f.cluster.LastPod = netip.MustParseAddr("10.0.4.9")
}

func hostSetups() []setup {
	return []setup{
		{name: "the guide on kubernetes.io", build: func(*fixture) {},
			want: []string{"adopted: true", "journalSize: leave", `net.ipv4.tcp_keepalive_time: ""`, "!ip_forward",
				"!firewall", "!static Pod", "!Docker", "!pause", "!/etc/hosts", "!cluster.yaml:"}},
		{name: "load balancer in the hosts file", build: func(f *fixture) {
			f.aliasEndpoint(allHosts, "10.0.0.100")
			f.write("w1", hostsPath, "10.0.0.50 harbor.lan\n")
		}, want: []string{"address: 10.0.0.100 kind: external", "extraSANs: - k8s.example.net",
			"hostnames: - k8s.example.net ip: 10.0.0.100", "w1: new hosts will lack these names from /etc/hosts: " +
				"harbor.lan. Unless", "!w2: new hosts"}},
		{name: "alias of a node as the endpoint", build: func(f *fixture) { f.aliasEndpoint(allHosts, "10.0.0.11") },
			want: []string{"!endpoint:", "hostnames: - k8s.example.net ip: 10.0.0.11"}},
		{name: "endpoint in some hosts files", build: func(f *fixture) { f.aliasEndpoint("w1", "10.0.0.100") },
			want: []string{"!endpoint:", "!hostnames:", "/etc/hosts: k8s.example.net"}},
		{name: "Aliyun images and IPVS", build: func(f *fixture) {
			f.facts["cp1"].Kubernetes.Manifests[apiServer+".yaml"] = "registry.aliyuncs.com/k/kube-apiserver:v1.34.3"
			f.editObject(`mode: ""`, "mode: ipvs")
			f.write(allHosts, debianKubeletFlags,
				"KUBELET_EXTRA_ARGS=\"--cgroup-driver=systemd --v=2\"\nKUBE_PROXY_MODE=\"ipvs\"\n")
		}, want: []string{"mode: ipvs", "bundle pull --mirror", `kubelet: extraArgs: v: "2"`, "!kubelet.env",
			"!KUBE_PROXY_MODE", "/etc/default/kubelet override kubelet.extraArgs"}},
	}
}

func runtimeSetups() []setup {
	const nvidia = "/etc/containerd/conf.d/99-nvidia.toml"
	const mirrors = criTable + "registry.mirrors.'docker.io']\nendpoint = ['https://m.example']\n"
	return []setup{
		{name: "containerd.io with a new file", build: func(f *fixture) {
			f.upgradeContainerd()
			for _, files := range f.files {
				files[configTOML] = f.replaced(f.defaults, "Cgroup = false", "Cgroup = true")
			}
		}, want: []string{"!00-imported.toml"}},
		{name: "containerd.io with an old file and Docker", build: func(f *fixture) {
			f.upgradeContainerd()
			f.editFacts("w1", func(h *facts.Host) { h.Carries = []string{facts.DockerUnit} })
		}, want: []string{"w1: Docker runs on this host", "!w2: Docker", "enable_unprivileged_ports = false", "![grpc]",
			"!unpack_config"}},
		{name: "geerlingguy's roles", build: func(f *fixture) {
			f.replace(allHosts, configTOML, "Cgroup = true", "Cgroup = false")
		}, remedies: []remedy{{"to the systemd cgroup driver", func(f *fixture) {
			f.replace(allHosts, configTOML, "Cgroup = false", "Cgroup = true")
		}}}},
		{name: "techiescamp's scripts with CRI-O", build: func(f *fixture) {
			f.useRuntime("cri-o://1.34.2", "crio/crio.sock")
			f.editFacts("w2", func(h *facts.Host) { h.CRIO.Skopeo = false })
			f.write("w2", debianKubeletFlags, "KUBELET_EXTRA_ARGS=--node-ip=10.0.0.15\n")
			f.putHostsInPodCIDR()
		}, remedies: []remedy{{"Install the package skopeo", func(f *fixture) {
			f.editFacts("w2", func(h *facts.Host) { h.CRIO.Skopeo = true })
		}}}, want: []string{"crio: external: true name: cri-o", "host w2 is within 10.0.0.0/16"}},
		{name: "NVIDIA Container Toolkit", build: func(f *fixture) {
			f.replace("w2", configTOML, "imports = []", `imports = ["conf.d/*.toml"]`)
			f.write("w2", nvidia, "version = 2\n[plugins.'"+criPlugin+"']\nsandbox_image = 'pause:3.8'"+mirrors+
				criTable+"containerd.runtimes.nvidia]\nruntime_type = 'io.containerd.runc.v2'\n")
		}, remedies: []remedy{{"Delete the mirrors from that file", func(f *fixture) {
			f.replace("w2", nvidia, mirrors, "")
			f.write("w2", registriesDir+"/docker.io/hosts.toml", "[host.'https://m.example']")
		}}}, want: []string{"runtimes.nvidia]", "w2: " + nvidia + " sets the pause image"}},
	}
}

func networkSetups() []setup {
	const bound = "    - --bind-address=ADDRESS\n"
	return []setup{
		{name: "Calico with hosts in the Pod CIDR", build: func(f *fixture) {
			f.putHostsInPodCIDR()
			f.setFact(facts.Endpoint, "https://10.0.0.100:6443")
			f.editFacts("w1", func(h *facts.Host) { h.Firewall = "ufw" })
		}, want: []string{"host w1 is within 10.0.0.0/16", "address: 10.0.0.100", "firewall: leave"}},
		{name: "Cilium without kube-proxy", build: (*fixture).useCilium,
			want: []string{"kubeProxy: disabled: true", "podRanges: - 10.0.0.0/16", "given no Pod CIDR"}},
		{name: "kube-vip", build: func(f *fixture) {
			f.setFact(facts.Endpoint, "https://10.0.0.100:6443")
			f.addStaticPod("kube-vip", "containers: [{imagePullPolicy: Always}], "+
				"volumes: [{hostPath: {path: /etc/kubernetes/admin.conf}}]")
		}, want: []string{"kube-vip.yaml stays on the host", "kube-vip.yaml mounts a kubeconfig", "IfNotPresent"}},
		{name: "HAProxy and keepalived", build: func(f *fixture) {
			f.setFact(facts.Endpoint, "https://10.0.0.100:8443")
			f.addStaticPod("haproxy", "")
			f.addStaticPod("keepalived", "")
		}, want: []string{"local: true port: 8443", "haproxy.yaml stays", "keepalived.yaml stays", "!kubeconfig"}},
		{name: "HAProxy on the API server's port", build: func(f *fixture) {
			f.setFact(facts.Endpoint, "https://10.0.0.100:6443")
			f.replaceOnPlanes(apiServer, "    image:", bound+"    image:")
		}, remedies: []remedy{{"Remove the flag. If a load balancer", func(f *fixture) {
			f.setFact(facts.Endpoint, "https://10.0.0.100:8443")
			f.replaceOnPlanes(apiServer, bound, "")
		}}}},
		{name: "another DNS address", build: func(f *fixture) {
			f.editObject("clusterIP: 10.96.0.10", "clusterIP: 10.96.0.2")
			f.replace(allHosts, configYAML, "10.96.0.10", "10.96.0.2")
		}, want: []string{"serviceAddress: 10.96.0.2"}},
	}
}

func controlPlaneSetups() []setup {
	const copied, auditLog = "/etc/kubernetes/manifests/etcd.yaml.bak", "/var/log/apiserver/audit.log"
	const twoURLs = "127.0.0.1:2381,http://ADDRESS:2381"
	return []setup{
		{name: "kube-prometheus", build: func(f *fixture) {
			f.replaceOnPlanes(scheduler, "bind-address=127.0.0.1", "bind-address=0.0.0.0")
			f.replaceOnPlanes(controllerManager, "bind-address=127.0.0.1", "bind-address=0.0.0.0")
			f.replaceOnPlanes(etcd, "127.0.0.1:2381", "0.0.0.0:2381")
			f.editObject(`metricsBindAddress: ""`, "metricsBindAddress: 0.0.0.0")
		}, want: []string{"etcd: metricsAddress: 0.0.0.0", "kubeProxy: metricsAddress: 0.0.0.0",
			"scheduler: extraArgs: bind-address: 0.0.0.0"}},
		{name: "metrics on each node's address", build: func(f *fixture) {
			f.replaceOnPlanes(scheduler, "bind-address=127.0.0.1", "bind-address=ADDRESS")
			f.replaceOnPlanes(etcd, "127.0.0.1:2381", twoURLs)
		}, remedies: []remedy{
			{"the same value on all hosts", func(f *fixture) { f.replaceOnPlanes(scheduler, "=ADDRESS", "=0.0.0.0") }},
			{"Use one address, 0.0.0.0", func(f *fixture) { f.replaceOnPlanes(etcd, twoURLs, "0.0.0.0:2381") }},
		}},
		{name: "hardened and upgraded for years", build: func(f *fixture) {
			f.upgradeContainerd()
			f.write(allPlanes, "/srv/api/policy", "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [level: None]}")
			f.mount("/srv/api", "/srv/api")
			f.flags(allPlanes, apiServer, "--profiling=false", "--anonymous-auth=false", "--audit-log-path="+auditLog,
				"--audit-policy-file=/srv/api/policy")
			f.replaceOnPlanes(apiServer, "cpu: 250m", "cpu: 900m")
			f.write("w1", configYAML, "tlsCertFile: /srv/tls.crt\n")
			f.write("cp1", copied, f.files["cp1"][manifestPath(etcd)])
			f.cluster.Nodes[4].Kubelet = "v1.33.4"
		}, remedies: []remedy{
			{controlplane.AuditLog, func(f *fixture) { f.replaceOnPlanes(apiServer, auditLog, controlplane.AuditLog) }},
			{cluster.AnonymousSection, func(f *fixture) {
				f.replaceOnPlanes(apiServer, "--anonymous-auth=false", "--authentication-config=/srv/api/authn.yaml")
				f.write(allPlanes, "/srv/api/authn.yaml", cluster.AnonymousSection)
			}},
			{"restore the default", func(f *fixture) {
				f.replaceOnPlanes(apiServer, "cpu: 900m", "cpu: 250m")
				f.replace("w1", configYAML, "tlsCertFile: /srv/tls.crt\n", "")
			}},
			{"Move the copy", func(f *fixture) { delete(f.files["cp1"], copied) }},
			{"upgrade with kubeadm", func(f *fixture) { f.cluster.Nodes[4].Kubelet = "v1.34.3" }},
		}, want: []string{"authentication-config: /srv/api/authn.yaml", "!imported-authentication"}},
		{name: "two control planes and another obstacle", build: func(f *fixture) {
			f.cluster.Nodes = slices.Delete(f.cluster.Nodes, 2, 3)
			f.cluster.Nodes[0].Ready = false
		}, remedies: []remedy{
			{"add or remove control plane",
				func(f *fixture) { f.cluster.Nodes = slices.Delete(f.cluster.Nodes, 1, 2) }},
			{repairAdvice, func(f *fixture) { f.cluster.Nodes[0].Ready = true }},
		}},
	}
}

func TestCommonSetupsAreImportedAtOnceOrAfterTheirRemedies(t *testing.T) {
	for _, s := range slices.Concat(hostSetups(), runtimeSetups(), networkSetups(), controlPlaneSetups()) {
		t.Run(s.name, func(t *testing.T) {
			f := newFixture(t, allHosts)
			s.build(f)
			left := lists.Filter(f.imported().Findings, plan.Finding.Blocks)
			for _, r := range s.remedies {
				expect(t, describe(left, true), r.advice)
				left = slices.DeleteFunc(left,
					func(o plan.Finding) bool { return strings.Contains(o.Remedy, r.advice) })
				r.follow(f)
			}

			if len(left) > 0 {
				t.Fatalf("unexpected obstacles:\n%s", describe(left, true))
			}
			expect(t, f.importWithoutObstacles(), s.want...)
		})
	}
}

func TestCiliumsPoolIsValidOnlyInAnAdoptedCluster(t *testing.T) {
	f := newFixture(t, allHosts)
	f.useCilium()
	r := f.imported()
	r.Content = f.replaced(r.Content, "10.0.0.0/16", "10.0.0.0/8")
	if obstacles := describe(f.check(r, "v1.34.4"), true); obstacles != "" {
		t.Errorf("obstacles to adopting Cilium's pool 10.0.0.0/8 = %q; want none", obstacles)
	}
	rules := []string{"overlaps with network.podRanges", "is within 10.0.0.0/8"}
	expect(t, describe(validationFindings(r.File, r.Content), false), rules...)
	_, err := v1alpha1.Parse(r.File, []byte(f.replaced(r.Content, "adopted: true\n", "")))
	expect(t, fmt.Sprint(err), rules...)
}

func TestRemovalKeepsTheRoutesOfAHostInThePodCIDR(t *testing.T) {
	f := newFixture(t, allHosts)
	for _, want := range []string{"[[10.244.0.0/16]]", "[[]]"} {
		if want == "[[]]" {
			f.putHostsInPodCIDR()
		}
		spec, err := v1alpha1.Parse("", []byte(f.imported().Content))
		noError(t, err)
		o := observed{hosts: map[string]host{"w1": {facts: f.facts["w1"]}}}
		var removed [][]string
		for _, r := range o.render(desired{Cluster: &cluster.Cluster{Cluster: spec}}, "v1.34.4").resources["w1"] {
			if leftovers, is := r.(podnetwork.Leftovers); is {
				removed = append(removed, leftovers.Ranges)
			}
		}

		expect(t, fmt.Sprint(removed), want)
	}
}

func TestImportNamesTheBundleOfANewerPatch(t *testing.T) {
	f := newFixture(t, "cp1 w1")
	f.facts["cp1"].Kubernetes.Manifests[apiServer+".yaml"] = "registry.k8s.io/kube-apiserver:v1.34.9"
	expect(t, describe(f.imported().Findings, false), "bundle pull --kubernetes v1.34.9", "!--mirror")
}
