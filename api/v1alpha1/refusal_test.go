package v1alpha1

import (
	"errors"
	"strings"
	"testing"
)

const (
	nodePorts   = "apiServer: {extraArgs: {service-node-port-range: "
	chartValues = "charts: [{name: a, chart: a, values: "
)

// refusedValues has texts that are refused once, in their first line, with the given message. If a third text is given,
// it lifts the refusal.
var refusedValues = [][3]string{
	{chartValues + `{password: "${DB_PASSWORD}"}}]`, "values.password: environment", "literalVariables: [DB_PASSWORD]"},
	{chartValues + `{a: 'Bearer ${A} ${b}'}}]`, "not expanded", "literalVariables: [A, b]"},
	{chartValues + "{a: '${A}-${B}'}}]\nliteralVariables: [A]", "not expanded"},
	{chartValues + `{a: $DB}}]`, "not expanded", "literalVariables: [DB]"},
	{chartValues + `{password: tiger}}]`, "written inline", "acceptRisks: [InlinePasswords]"},
	{"etcd: {dataDir: '/data/${DISK}/etcd'}", "not expanded", "literalVariables: [DISK]"},
	{"backup: {directory: '/data/${DISK}/backups'}", "not expanded", "literalVariables: [DISK]"},
	{"registries: [{host: r.example, credentials: {username: $USER_ID, passwordEnv: P}}]", "not expanded"},
	{"ssh: {key: '/home/${USER}/id'}", "not expanded"},
	{"kubelet: {config: {resolvConf: $RESOLV}}", "not expanded"},
	{"rollout: {afterReady: [./a.sh, '${KUBEWRIGHT_HOST}']}", "no shell", "literalVariables: [KUBEWRIGHT_HOST]"},

	{"network: {podRanges: [192.160.0.0/12]}", "includes public addresses", "acceptRisks: [PublicRanges]"},
	{"network: {serviceRanges: [172.32.0.0/16]}", "add PublicRanges to acceptRisks", "adopted: true"},
	{"network: {podRanges: [11.0.0.0/16]}\nacceptRisks: [NoKubeProxy]", "includes public addresses"},
	{"registries: [{host: docker.io, mirrors: ['https://m.example'], credentials: {username: u, passwordEnv: P}}]\n" +
		"runtime: {name: docker}", "sends the password", "acceptRisks: [DockerMirrorLogin]"},
	{"kubeProxy: false", "flannel needs kube-proxy", "acceptRisks: [NoKubeProxy]"},
	{"kubeProxy: {disabled: true}\nnetwork: {plugin: calico}", "calico needs kube-proxy"},
	{nodePorts + "'30000:32767'}}", "not a port range"},
	{nodePorts + "1-65535}}", "port 22 of sshd", "acceptRisks: [HostPortsAsNodePorts]"},
	{nodePorts + "80-443}}", "ports below 1024"},
	{nodePorts + "3000+4000}}", "port 6443 of API servers"},

	{"kubelet: {kubeReserved: {memory: 512m, cpu: 500m}}", "expected 512Mi"},
	{"kubelet: {systemReserved: {cpu: 500, pid: 500}}", "500 is 500 CPUs; expected 500m for millicores, or 500000m"},
	{"kubelet: {evictionHard: {nodefs.available: 10, imagefs.available: 10%}}", "only 10 bytes"},
	{"kubelet: {config: {containerLogMaxSize: 1g}}", "not a quantity"},
	{"kubelet: {config: {containerLogMaxSize: 300m}}", "0.3 bytes, because m means milli; expected 300Mi"},
	{"kubelet: {config: {containerLogMaxSize: 100}}", "only 100 bytes"},
	{"kubelet: {config: {evictionMinimumReclaim: {memory.available: 500m, pid.available: 100}}}", "0.5 bytes"},
	{"kubelet: {config: {reservedMemory: [{numaNode: 0, limits: {memory: 512m}}]}}", "0.512 bytes"},
	{"kubelet: {config: {imageGCHighThresholdPercent: 70}}", "low threshold 80 is not below the high threshold 70"},
	{"kubelet: {config: {imageGCLowThresholdPercent: 85}}", "imageGCLowThresholdPercent: the low threshold 85"},
	{"kubelet: {config: {evictionSoft: {memory.available: 1Gi, nodefs.available: 0%}}}", "no grace period"},
	{"kubelet: {config: {podPidLimit: 9}}", "ignored; expected podPidsLimit", "kubernetesVersion: v1.99.0"},
	{"kubelet: {config: {readOnlyPort: 10255}}", "without authentication", "acceptRisks: [KubeletReadOnlyPort]"},
	{"pools: [{name: a, kubelet: {config: {readOnlyPort: 1}}}]", "pools[0].kubelet",
		"acceptRisks: [KubeletReadOnlyPort]"},
	{"kubelet: {kubeReserved: {memory: 1m}}\npools: [{name: a, kubelet: {maxPods: 9}}]", "expected 1Mi"},

	{"apiServer: {extraArgs: {authorization-mode: AlwaysAllow}}", "can do anything", "acceptRisks: [NoAuthorization]"},
	{"apiServer: {extraArgs: {disable-admission-plugins: NodeRestriction}}", "other nodes",
		"acceptRisks: [NoNodeRestriction]"},
	{"etcd: {extraArgs: {feature-gates: InitialCorruptCheck=false}}", "corrupt", "acceptRisks: [NoCorruptionCheck]"},
	{"- {name: kubernetes, address: 198.18.0.12, roles: [worker]}", "kubernetes also",
		"acceptRisks: [WorkerWithAPIName]"},

	{"addons: {localStorage: }", "would stay off; expected {enabled: true}"},
	{"apiServer: {extraArgs: {request-timeout: }}", "the flag has no value"},
	{"controllerManager: {extraArgs: {controllers: ttl,job}}", "quotes around a value that has commas"},
	{"hostPreparation: {sysctls: {net.ipv4.ip_forward: }}", "would not manage it"},
	{"patches: [{target: {kind: a, name: b}, patch: {a: [{b: , c: null}]}}]", "patch.a[0].b: the key has no value"},
	{"patches: [{target: {kind: a, name: b}, jsonPatch: [{op: replace, path: /a, value: }]}]",
		"jsonPatch[0].value: the key has no value"},
	{"files: [{source: a, path: /a, mode: 420}]", "0644 if the number is decimal"},
	{"ssh: {port: 022}", "022 is octal"},

	{"- {name: w, address: 192.0.2.2l, roles: [worker]}", "DNS name; expected an IP address, such as 192.0.2.21"},
	{"- {name: 'w[1-2]', address: '192.O.2.[21-22]', roles: [worker]}", "such as 192.0.2.21"},
	{"- {name: w, address: 192.0.2.O11, roles: [worker]}", `"192.0.2.O11" has a letter`},
	{"ssh: {bastion: 'gate.example,admin@192.0.2.7x:2222'}", `"192.0.2.7x" has a letter`},
	{"timeSync: {servers: [l92.0.2.1]}", "such as 192.0.2.1"},
	{"registries: [{host: k8s.io, mirrors: ['https://192.0.2.1o:5000/v2']}]", "such as 192.0.2.10"},
}

func TestRefusedValuesFailValidationButStayReadable(t *testing.T) {
	for _, c := range refusedValues {
		text := c[0]
		want := c[1]
		lift := c[2]
		_, _, err := Validate(nil, "f", []byte(small+text))
		invalid, _ := errors.AsType[InvalidError](err)
		if len(invalid.Problems) != 1 || invalid.Problems[0].Line != 8 || !strings.Contains(err.Error(), want) {
			t.Errorf("Validate(%q) = %v; want one error in line 8 with %q", text, err, want)
		}
		if _, err := Parse("f", []byte(small+text)); err != nil {
			t.Errorf("Parse(%q) = %v; want no error, because a cluster may have stored this file", text, err)
		}

		if lift == "" {
			continue
		}
		if _, _, err := Validate(nil, "f", []byte(small+text+"\n"+lift)); err != nil {
			t.Errorf("Validate(%q) with %q = %v; want no error", text, lift, err)
		}
	}
}

func TestRefusalsNameTheirIncludedFile(t *testing.T) {
	files := includable{"base": "\nnetwork: {podRanges: [11.0.0.0/16]}\nssh: {key: “id”}"}
	packed, err := Pack("f", []byte(small+"include: base"), files.read)
	if err != nil {
		t.Fatal(err)
	}
	review, err := ReviewFile(nil, "f", packed)
	got := InvalidError{review.Refusals}.Error()
	if err != nil || len(review.Refusals) != 2 || !strings.HasPrefix(got, "base:2:") ||
		!strings.Contains(got, "\nbase:3:") {
		t.Errorf("ReviewFile() = %q, %v; want one refusal in each of the lines 2 and 3 of base", got, err)
	}
}

func TestMisspeltAcceptancesAreErrors(t *testing.T) {
	for text, want := range map[string]string{
		"acceptRisks: [PublicRange]": "PublicRanges", "literalVariables: [$POD_IP]": "without $",
	} {
		if _, err := Parse("f", []byte(small+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) = %v; want an error with %q", text, err, want)
		}
	}
}
