package v1alpha1

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"go.yaml.in/yaml/v3"
)

// Each text is valid, and causes the given warning in its line, or none.
func TestWarnings(t *testing.T) {
	const mirror = ", mirrors: ['https://m.example"
	for _, c := range [][2]string{
		{"kubernetesVersion: v1.29.7", "v1.29.7 is not supported"},
		{"kubernetesVersion: v1.99.0", "v1.99.0 is not supported"},
		{"kubernetesVersion: v1.37.99", ""},
		{"kubelet: {config: {containerLogMaxSize: 10Ki, readOnlyPort: 0}}", ""},
		{nodePorts + "20000-40000}}", ""},
		{"network: {podRanges: [100.64.0.0/10], serviceRanges: [172.16.0.0/12]}", ""},
		{"network: {plugin: routed, podRanges: [11.0.0.0/16]}", ""},
		{"kubelet: {clusterDNS: [10.96.0.2]}", "CoreDNS keeps the address 10.96.0.10"},
		{"kubelet: {clusterDNS: [10.96.0.2]}\naddons: {coreDNS: {disabled: true}}", ""},
		{"kubelet: {clusterDNS: [10.96.0.2]}\naddons: {coreDNS: {serviceAddress: 10.96.0.2}}", ""},
		{"etcd: {metricsAddress: 0.0.0.0}", ""},
		{"kubeProxy: {metricsAddress: '::'}", ""},
		{"kubelet: {clusterDNS: [169.254.20.10]}", ""},
		{"pools: [{name: gpu}]", "the pool has no hosts"},
		{"timeSync: {servers: [0.pool.ntp.org, 1.2.3.lan, 1.2.3.k8s, 10.1.dc1.k8s, 192.0.2.1.nip.io, 192.0.2.1]}", ""},
		{"  labels: {release: 1.2.3.rc1, empty: }", ""},
		{"apiServer: {extraArgs: {request-timeout: ''}}", ""},
		{"addons: {localStorage: {enabled: false}, coreDNS: }", ""},
		{"backup: {heartbeatURL: {command: [sh, -c, $URL]}}", ""},
		{"registries: [{host: r.example, credentials: {username: robot$CI, passwordCommand: [sh, -c, $P]}}]", ""},
		{"patches: [{target: {kind: a, name: b}, jsonPatch: [{op: replace, path: /a, value: null}]}]", ""},
		{"patches: [{target: {kind: a, name: b}, patch: '{\"a\": null}'}]", ""},
		{"kubeProxy: false\nnetwork: {plugin: none}", ""},
		{"hostPreparation: {kernelModules: [nf_conntrack, nf_conntrack_ipv4]}", "removed in Linux 4.19"},
		{"hostPreparation: {sysctls: {fs/may_detach_mounts: 1}}", "RHEL 7"},
		{"hostPreparation: {sysctls: {net.ipv4.ip_conntrack_max: 65536, net.ipv4.tcp_tw_recycle: ''}}", "Linux 2.6"},
		{"hostPreparation: {packages: [vim, xfsprogs, jq]}", "bundles do not offer vim, jq;"},
		{"hostPreparation: {packageManagers: {apt: {packages: [vim]}}}", "bundles do not offer vim;"},
		{"hostPreparation: {packages: [vim], packageManagers: {apt: {source: host}}}", ""},
		{"hostPreparation: {packages: [vim], packageManagers: {dnf: {source: host}}}", ""},
		{"registries: [{host: k8s.io" + mirror + "/google_containers']}]\nruntime: {name: cri-o}", "CRI-O ignores"},
		{"registries: [{host: k8s.io" + mirror + "/v2/hub']}]\nruntime: {name: cri-o}", ""},
		{"registries: [{host: k8s.io" + mirror + "']}]\nruntime: {name: docker}", "Docker ignores"},
		{"registries: [{host: k8s.io" + mirror + "/google_containers']}]", ""},
		{"kubelet: {config: {imageGCHighThresholdPercent: 70, imageGCLowThresholdPercent: 60}}", ""},
		{"kubelet: {config: {evictionSoft: {pid.available: 9%}, evictionSoftGracePeriod: {pid.available: 1m}}}", ""},
		{"kubelet: {systemReserved: {cpu: 128000m}}", ""},
		{"controllerManager: {extraArgs: {controllers: -tokencleaner}}", "with -tokencleaner"},
		{chartValues + `{args: ['echo ${A}'], script: "a\n${B}", hash: $2y$10$ABC, c: }}]`, ""},
		{"network: {serviceRanges: [10.244.0.0/16]}\nadopted: true", "only because the cluster is adopted"},
		{"network: {serviceRanges: [10.244.0.0/16]}\nadopted: true\nacceptRisks: [AdoptedRanges]", ""},
	} {
		_, warnings, err := ParseWithWarnings("f", []byte(small+c[0]))
		expected := len(warnings) == 1 && warnings[0].Line == 8 && strings.Contains(warnings[0].String(), c[1])
		if err != nil || (c[1] == "" && len(warnings) > 0) || (c[1] != "" && !expected) {
			t.Errorf("%s: got %v and warnings %v, want %q", c[0], err, warnings, c[1])
		}
	}
}

// Each text is refused, with all of the given messages at once.
func TestHints(t *testing.T) {
	const sixMembers = `- {name: "E[1-6]", address: "10.0.0.[1-6]", roles: [etcd], colour: red}` + "\n"
	for _, c := range [][]string{
		{"network: {podRanges: [192.168.0.0/12]}", "public addresses; expected 192.168.0.0/16, or"},
		{"network: {podRanges: [10.244.1.0/16]}", "expected 10.244.0.0/16"},
		{"rollout: {drainTimeout: 5 min, canaryPause: 2d}", "d, h, m or s and no spaces", "48h is out of range"},
		{"upgrade: {soak: 99999d2000000h}", "not a duration"},
		{"rollout: {maxSkipped: -1}\npools: [{name: a, rollout: {maxSkipped: 1}}]",
			"a whole number from 0", "all pools"},
		{"rollout: {maxUnavailable: 12.5%, afterReady: a b}", "a whole number", "one entry for each word"},
		{"versions: {kubernetes: v1.37.1}\npools: [{name: a, hosts: [m1]}]", "kubernetesVersion", "hosts[].pool"},
		{"network: {plugin: cilium}", "init --network cilium"},
		{"patches: [{patch: [{op: remove}]}, {patch: ''}]", "belongs in jsonPatch", "0 YAML documents"},
		{"patches:\n- patch: |\n    a: b\n    c: d: e", ":11:1: patches[0].patch"},
		{"  taints: [a=b]", "effect: it is empty"},
		{`include: [d/*.yaml, d\a.yaml, $HOME/a.yaml]`, "wildcards are not", "backslash", "variables are not"},
		{`include: ["C:\Users"]`, "single quotes"},
		{"include: [*.yaml]", "cannot have wildcards"},
		{"imageRepository: r.example", "come from the bundle"},
		{"controlPlaneEndpoint: lb.example:6443", "expected endpoint.address"},
		{"podSubnet: 10.0.0.0/16", "expected network.podRanges"},
		{"network: {podSubnet: 10.0.0.0/16}", "expected podRanges"},
		{"kubernetes_version: v1.37.3", "expected kubernetesVersion"},
		{"- {name: w, adress: 10.0.0.9, role: [worker], lables: {}}", "mean address?", "mean roles?", "mean labels?"},
		{"apiServer: {extraArgs: {enable-admission-plugins: A,B}}", "is invalid; expected NAME: VALUE, and quotes"},
		{"- name: w\n  address: 10.0.0.9\n   roles: [worker]", "the same indentation as the field above"},
		{"- name: w\n address: 10.0.0.9", "the same indentation for all fields"},
		{"sysctls: {}", "did you mean hostPreparation.sysctls?"},
		{"endpoint: {address: 'lb.example:6443'}", "kind: external", "with the port 6443 in endpoint.port"},
		{"endpoint: {kind: external, address: 'https://lb.example/'}", "only the host, lb.example"},
		{"endpoint: {kind: keepalived, address: '10.0.0.9:8443'}", "8443 in apiServer.port"},
		{"- {name: w, address: '10.0.0.9:2222', roles: [node]}", "2222 in ssh.port", `is invalid; expected worker`},
		{sixMembers + "- {name: m2, address: 'a b', roles: [master]}", "6 hosts have the role etcd", "etcd.events.hosts",
			`"E1" is invalid`, "colour: unknown field", `"a b" is invalid`, "expected control-plane"},
		{"  labels: {'a b': c}\netcd: {events: {hosts: [m9]}}", `"a b" is invalid`, `no host "m9"`},
		{"runtime: {name: “docker”}\napiServer: {port: 0}", "curly quote", "apiServer.port: 0 is invalid"},
		{"kubelet: {config: {rotateCertificates: false, maxPods: 111}}", "rotateCertificates: this", "maxPods: this"},
		{"scheduler: {extraArgs: {leader-elect: false}}", "managed by Kubewright"},
	} {
		_, err := Parse("f", []byte(small+c[0]))
		for _, want := range c[1:] {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: want %q in:\n%v", c[0], want, err)
			}
		}
	}
}

func TestMembersAreNotCountedIfRangesDisagree(t *testing.T) {
	_, err := Parse("f", []byte(small+`- {name: "e[1-2]", address: "10.0.0.[1-3]", roles: [etcd]}`))
	if err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want only the error about the ranges", err)
	}
}

func TestRedundantSettingsAreRemoved(t *testing.T) {
	c, warnings, err := ParseWithWarnings("f", []byte(small+`
kubelet: {maxPods: 50, config: {rotateCertificates: true, serverTLSBootstrap: true, maxPods: 50, podPidsLimit: 9}}
kubeProxy: {mode: ipvs, config: {mode: ipvs}}
etcd: {quota: 2Gi, extraArgs: {quota-backend-bytes: 2147483648}}
scheduler: {extraArgs: {leader-elect: True}}
`))
	if err != nil || len(warnings) > 0 {
		t.Fatalf("parsing settings that repeat their fields = %v, %v; want no error or warning", err, warnings)
	}
	if len(c.Kubelet.Config) != 1 || len(c.KubeProxy.Config)+len(c.Etcd.ExtraArgs)+len(c.Scheduler.ExtraArgs) > 0 {
		t.Errorf("kubelet config = %v, kube-proxy config = %v, etcd args = %v, scheduler args = %v; want only one "+
			"kubelet entry", c.Kubelet.Config, c.KubeProxy.Config, c.Etcd.ExtraArgs, c.Scheduler.ExtraArgs)
	}
}

type memoryWorkstation struct{ fstest.MapFS }

func (memoryWorkstation) LookupEnv(name string) (string, bool) { return "", name == "SET" }

func TestMissingFilesAreWarnings(t *testing.T) {
	w := memoryWorkstation{fstest.MapFS{"present": {}, "folder": {Mode: fs.ModeDir}}}
	_, warnings, err := Validate(w, "f", []byte(small+`  ssh: {key: id}
  taints: [{key: a, effect: NoSchedule}]
  labels: {example.ca: a}
ssh: {key: id}
registries:
- {host: a.example, ca: ca.pem, credentials: {username: u, passwordFile: hunter2}}
- {host: b.example, ca: present, credentials: {username: u, passwordEnv: hunter3}}
- {host: c.example, credentials: {username: u, passwordEnv: SET}}
files: [{source: folder, path: /a}]
audit: {policy: policy.yaml}
certificates: {authorities: {etcd: {certificate: etcd.crt, key: etcd.key}}}
backup: {s3: [{bucket: backups, credentials: {username: u, passwordEnv: SET}, sessionToken: {file: hunter4}}]}
`))
	var got []string
	for _, w := range warnings {
		got = append(got, fmt.Sprint(w.Line, " ", w.Field))
	}

	want := []string{"8 hosts[0].ssh.key", "13 registries[0].ca", "13 registries[0].credentials.passwordFile",
		"14 registries[1].credentials.passwordEnv", "16 files[0].source", "17 audit.policy",
		"18 certificates.authorities.etcd.certificate", "18 certificates.authorities.etcd.key",
		"19 backup.s3[0].sessionToken.file"}
	if err != nil || !slices.Equal(got, want) || strings.Contains(fmt.Sprint(warnings), "hunter") {
		t.Errorf("got %v and warnings %v, want %q", err, warnings, want)
	}
}

func TestWarningsFollowTheDistribution(t *testing.T) {
	var debian struct{ Hosts []string }
	content, err := os.ReadFile("../../distro/debian-12.yaml")
	if err != nil || yaml.Unmarshal(content, &debian) != nil || !reflect.DeepEqual(debian.Hosts, bundledPackages) {
		t.Errorf("bundledPackages differs from the bundle's %q (%v)", debian.Hosts, err)
	}
	releases, _ := filepath.Glob("../../distro/v1.??.yaml") // the pattern is valid
	var want []string
	for minor := oldestMinor; minor <= newestMinor; minor++ {
		want = append(want, fmt.Sprintf("../../distro/v1.%d.yaml", minor))
	}

	if !slices.Equal(releases, want) {
		t.Errorf("oldestMinor and newestMinor differ from the releases %q", releases)
	}
	text := fmt.Sprintf("Kubernetes 1.%d to 1.%d", oldestMinor, newestMinor)
	if !strings.Contains(string(Schema()), text) {
		t.Errorf("the description of kubernetesVersion lacks %q", text)
	}
}

func TestExamplesCauseNoWarnings(t *testing.T) {
	files, err := filepath.Glob("../../docs/examples/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples: %v", err)
	}

	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, warnings, err := ParseWithWarnings(file, content); err != nil || len(warnings) > 0 {
			t.Errorf("got %v and warnings %v", err, warnings)
		}
	}
}
