package fromcluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
)

// scenario changes the fixture, and lists phrases for expect.
type scenario struct {
	name   string
	change func(f *fixture)
	want   []string
}

// adoptable returns changes that an import keeps, in any combination.
func adoptable() []scenario {
	return []scenario{
		{"nothing", func(*fixture) {}, []string{"deletionProtection: true", "kubernetesVersion: v1.34.4",
			"plugin: none", "- 10.96.0.0/12", "kubeProxy: mode: iptables", "provider: none", "audit: disabled: true",
			"algorithm: RSA-2048", "['/usr/lib/cni', '/opt/cni/bin']", "LimitNOFILE=1048576:1048576", "!pools:",
			"!patches:", "!kubelet:", "!etcd:", "!endpoint:", "!extraMounts", "!extraSANs", "!Corefile", "!stays on"}},
		{"Debian's short configuration", func(f *fixture) {
			f.files["w1"][configTOML] = testdata(f.t, "containerd/config.toml") + criTable +
				"containerd.runtimes.runc.options]\nSystemdCgroup = true\n"
		}, []string{"!pools:"}},
		{"flags and a mount", func(f *fixture) {
			f.write(allPlanes, "/srv/api/tokens.csv", testSecret)
			f.mount("/srv/api", "/srv/api")
			f.flags(allPlanes, apiServer, "--token-auth-file=/srv/api/tokens.csv",
				"--enable-admission-plugins=PodNodeSelector")
			f.flags(allPlanes, etcd, "--quota-backend-bytes=4294967296", "--auto-compaction-retention=2",
				"--auto-tls=false")
		}, []string{"- path: /srv/api", "plugins: NodeRestriction,PodNodeSelector", `quota: "4294967296"`,
			"compactionRetention: 2h", "cp3: /srv/api/tokens.csv stays on the host"}},
		{"encryption", (*fixture).encrypt, []string{"provider: aescbc resources: - secrets - configmaps", "!/enc"}},
		{"audit and OIDC", func(f *fixture) {
			f.write(allPlanes, "/srv/policy", "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [level: Request]\n")
			f.mount("/srv/policy", "/srv/policy")
			f.flags(allPlanes, apiServer, "--audit-policy-file=/srv/policy", "--audit-log-maxage=7",
				"--oidc-issuer-url=https://id.example", "--oidc-client-id=k8s")
		}, []string{"maxAge: 7 policy: cluster-files/audit-policy.yaml", "level: Request", "https://id.example#"}},
		{"load balancer", func(f *fixture) { f.setFact(facts.Endpoint, "https://10.0.0.100:8443") },
			[]string{"address: 10.0.0.100 kind: external local: true port: 8443"}},
		{"named load balancer", func(f *fixture) { f.setFact(facts.Endpoint, "https://api.example.com:6443") },
			[]string{"address: api.example.com kind: external", "!local:"}},
		{"common and differing kubelets", func(f *fixture) {
			f.write(allHosts, configYAML, "serializeImagePulls: false\n")
			f.write("w1 w2", configYAML, "maxPods: 50\nevictionHard: {memory.available: 1Gi}\n")
		}, []string{"name: w1 pool: pool1", "name: w2 pool: pool1", "!pool2", "maxPods: 50 name: pool1",
			"mergeDefaultEvictionSettings: false", "kubelet: config: serializeImagePulls: false"}},
		{"kubelet flags", func(f *fixture) {
			f.replace("w2", kubeletEnv, "--pod-infra", "--v 4 --root-dir=/data/kubelet --pod-infra")
			f.write("w2", debianKubeletFlags, "KUBELET_EXTRA_ARGS=--node-ip=10.0.0.15 --max-pods=9\n")
		}, []string{`pool1-kubelet.env:KUBELET_EXTRA_ARGS="--max-pods=9"`, `extraArgs: v: "4"`,
			"rootDir: /data/kubelet"}},
		{"another runtime and root", func(f *fixture) {
			f.replace("w2", configTOML, `"/var/lib/containerd"`, `"/data/containerd"`)
			f.replace("w2", configTOML, "imports = []", `imports = ["gpu/*.toml"]`)
			f.write("w2", "/etc/containerd/gpu/a.toml",
				criTable+"containerd.runtimes.nvidia]\nruntime_type = 'io.containerd.runc.v2'\n")
		}, []string{"root: /data/containerd", "'" + runtimePlugin + "'.containerd.runtimes.nvidia]"}},
		{"mirrors in order, with a CA", func(f *fixture) {
			f.write(allHosts, registriesDir+"/docker.io/ca.pem", f.files["cp1"]["/etc/kubernetes/pki/apiserver.crt"])
			f.write(allHosts, registriesDir+"/docker.io/hosts.toml", `server = "https://registry-1.docker.io"
				[host."https://z.example"]
				ca = "ca.pem"
				[host."http://a.example:5000"]
				capabilities = ["pull", "resolve"]`)
		}, []string{"mirrors: - https://z.example - http://a.example:5000 - ca: cluster-files/ca-", "!registry-1"}},
		{"legacy mirror and login", func(f *fixture) {
			f.write(allHosts, configTOML, criTable+"registry.mirrors.'quay.io']\nendpoint = ['https://m.example']"+
				criTable+"registry.configs.'m.example'.auth]\nusername = 'u'\npassword = '"+testSecret+"'\n")
			f.t.Setenv("REGISTRY_PASSWORD_M_EXAMPLE", testSecret)
		}, []string{"host: quay.io mirrors: - https://m.example", "passwordEnv: REGISTRY_PASSWORD_M_EXAMPLE"}},
		{"settings that stay on one host", func(f *fixture) {
			f.write("w1", registriesDir+"/ghcr.io/hosts.toml", `[host."https://own.example"]`)
			f.write("w1", "/etc/systemd/system/containerd.service.d/proxy.conf", "Environment=HTTP_PROXY="+testSecret)
		}, []string{"!registries:", "w1: registry: ghcr.io.mirrors", "Environment.HTTP_PROXY stays on the host"}},
		{"add-ons", func(f *fixture) {
			f.editObject("        ready\n", "        ready\n        log\n")
			f.editObject("replicas: 2", "replicas: 3\n  revisionHistoryLimit: 10")
			f.editObject("170Mi", "1Gi")
			f.editObject("maxPerCore: null", "maxPerCore: 0")
		}, []string{"corefile: cluster-files/Corefile replicas: 3", "ready log", "maxPerCore: 0",
			"- name: coredns resources: limits: memory: 1Gi", "!revisionHistoryLimit"}},
		{"no kube-proxy", func(f *fixture) { f.editObject("kind: DaemonSet", "kind: Other") },
			[]string{"kubeProxy: disabled: true"}},
		{"labels and taints", func(f *fixture) {
			f.cluster.Nodes[3].Labels["disk"] = "ssd"
			f.cluster.Nodes[3].Taints = []corev1.Taint{{Key: "gpu", Effect: "NoSchedule"},
				{Key: corev1.TaintNodeUnschedulable, Effect: "NoSchedule"},
				{Key: "DeletionCandidateOfClusterAutoscaler", Effect: "PreferNoSchedule"},
				{Key: "ebs.csi.aws.com/agent-not-ready", Effect: "NoExecute"}}
		}, []string{"labels: disk: ssd name: w1", "key: gpu", "!unschedulable", "!Autoscaler", "!agent-not-ready"}},
	}
}

// importWithoutObstacles returns the files and warnings of an import that both commands must accept.
func (f *fixture) importWithoutObstacles() string {
	f.t.Helper()
	r := f.imported()
	if obstacles := describe(slices.Concat(r.Findings, f.check(r, "v1.34.4")), true); obstacles != "" {
		f.t.Errorf("unexpected obstacles:\n%s\n%s", obstacles, r.Content)
	}
	return fmt.Sprintln(r.Content, r.Attachments, describe(r.Findings, false))
}

func TestImportKeepsSettings(t *testing.T) {
	for _, s := range adoptable() {
		t.Run(s.name, func(t *testing.T) {
			f := newFixture(t, allHosts)
			s.change(f)
			expect(t, f.importWithoutObstacles(), s.want...)
		})
	}
}

func TestCombinedSettingsAreImportedRepeatably(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 4 {
		f := newFixture(t, allHosts)
		for _, s := range adoptable() {
			if random.IntN(3) > 0 {
				s.change(f)
			}
		}
		first := f.importWithoutObstacles()
		slices.Reverse(f.cluster.Nodes)
		if second := f.importWithoutObstacles(); first != second {
			t.Errorf("two imports differ:\n%s\n%s", first, second)
		}
	}
}

func TestEndpointThatCannotBeEndpointNameKeepsWorking(t *testing.T) {
	for endpoint, want := range map[string]string{
		"k8s-master:6443":     "extraSANs: - k8s-master",
		"k8s-vip:16443":       "extraSANs: - k8s-vip",
		"cp1:6443":            "extraSANs: - cp1",
		"lb.example.com:8443": "address: lb.example.com kind: external local: true port: 8443",
	} {
		f := newFixture(t, allHosts)
		name, _, _ := strings.Cut(endpoint, ":")
		f.certify(name)
		f.setFact(facts.Endpoint, "https://"+endpoint)
		expect(t, f.importWithoutObstacles(), want)
	}
}

func TestOneHostWithoutPodCIDRGetsTheRangeOfItsPods(t *testing.T) {
	f := newFixture(t, "cp1")
	f.cluster.Nodes[0].Taints = nil
	f.cluster.FirstPod = netip.MustParseAddr("172.20.9.1")
	f.cluster.LastPod = netip.MustParseAddr("172.21.0.7")
	f.replace("cp1", manifestPath(controllerManager), "    - --cluster-cidr=10.244.0.0/16\n", "")
	f.editObject("clusterCIDR: 10.244.0.0/16", `clusterCIDR: ""`)
	expect(t, f.importWithoutObstacles(), "- control-plane - worker", "podRanges: - 172.20.0.0/15", "replicas: 2",
		"was given no Pod CIDR")
	r := f.imported()
	r.Content = f.replaced(r.Content, "/15", "/16")
	expect(t, describe(f.check(r, "v1.34.4"), true), "outside 172.20.0.0/16")
}

func TestSSHAddressesFollowTheOptions(t *testing.T) {
	f := newFixture(t, "cp1 w1")
	o := testOptions()
	o.First.Address = "cp.example.com"
	o.Logins = []v1alpha1.Host{{Name: "w1", Address: "192.0.2.21", SSH: v1alpha1.SSH{Port: 2222}}}
	r, err := Import(t.Context(), f, o)
	noError(t, err)
	expect(t, r.Content, "address: cp.example.com internalAddresses: - 10.0.0.11",
		"address: 192.0.2.21 internalAddresses: - 10.0.0.12", "port: 2222")

	f.facts["cp1"].Kubernetes.Settings[facts.Endpoint] = "https://cp.example.com:6443"
	r, err = Import(t.Context(), f, o)
	noError(t, err)
	expect(t, r.Content, "address: 10.0.0.11 name: cp1")

	o.Logins[0].Name = "w9"
	_, err = Import(t.Context(), f, o)
	expect(t, fmt.Sprint(err), `no Node "w9"`)
}

func FuzzHostFilesCannotEscapeTheAttachmentDirectory(f *testing.F) {
	files := planeFiles(f)
	files[registriesDir+"/docker.io/hosts.toml"] = "ca = '/etc/kubernetes/pki/apiserver.crt'\n[host.'../..']"
	names := slices.Sorted(maps.Keys(files))
	for i, name := range names {
		f.Add(uint(i), files[name])
	}

	f.Fuzz(func(t *testing.T, i uint, content string) {
		changed := maps.Clone(files)
		changed[names[i%uint(len(names))]] = content
		all := readSettings(changed, survey.Details{}).sorted()
		for _, s := range all {
			if strings.ContainsAny(s.String(), "\n\x1b") {
				t.Errorf("%q has control characters", s)
			}
		}

		for name := range newDraft("test", "dir").with("", editsFor(all, "apt")...).attachments {
			if strings.Count(name, "/") != 1 || strings.Contains(name, "..") {
				t.Errorf("attachment %q", name)
			}
		}
	})
}
