package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// flagsWithFiles is inserted into the hardened cluster file, whose apiServer section ends with extraArgs. The audit
// webhook points to a closed local port: the test checks only that the API server starts, which requires it to read the
// CA.
const flagsWithFiles = `    authentication-config: /etc/mine/authentication.yaml
    audit-webhook-config-file: /etc/mine/webhook.conf
    audit-webhook-initial-backoff: 1ms
  eventRateLimit: 1
  extraMounts: [{path: /run/mine, writable: true}]
scheduler: {extraArgs: {config: /etc/mine/profiles.yaml}}
files:
- {source: authentication.yaml, path: /etc/mine/authentication.yaml, mode: "0600", roles: [control-plane]}
- {source: webhook.conf, path: /etc/mine/webhook.conf}
- {source: webhook-ca.pem, path: /etc/mine/webhook-ca.pem}
- {source: profiles.yaml, path: /etc/mine/profiles.yaml}
`

// anonymousPaths is an authentication configuration. The test later appends one more path to it.
const anonymousPaths = `apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
anonymous:
  enabled: true
  conditions:
  - path: /livez
  - path: /readyz
`

const webhookConfig = `apiVersion: v1
kind: Config
clusters: [{name: a, cluster: {server: "https://127.0.0.1:1", certificate-authority: webhook-ca.pem}}]
contexts: [{name: a, context: {cluster: a}}]
current-context: a
`

const schedulerProfiles = `apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}
enableProfiling: false
profiles: [{schedulerName: default-scheduler}, {schedulerName: mine}]
`

// hostSettings only lowers hard limits, because local machines may be unable to raise them.
const hostSettings = `hostPreparation:
  hostAliases: [{ip: 192.0.2.50, hostnames: [nfs.example.com, nfs]}]
  ulimits: {softOpenFiles: 2048, memlock: 1Mi, core: 0}
`

// TestSettings runs kube-bench on a default and a hardened cluster, and checks that settings take effect: admission,
// the audit log, host aliases, ulimits, CoreDNS replicas, and adding, changing and removing files that flags refer to.
func TestSettings(t *testing.T) {
	bench := buildKubeBench(t)
	page := readCISPage(t)
	_, o := newHosts(t, "settings", 2)
	// keepalived validates its configuration before it starts, and has special rules for one without peers.
	base := o.fileWith(t, map[string]string{"control-plane": "m1", "worker": "m2"}) +
		fmt.Sprintf("endpoint: {kind: keepalived, address: %s}\n", o.virtualIP(t))
	write := func(name, content string) { o.write(t, filepath.Join(o.dir, name), content) }
	write("cluster.yaml", base)
	o.must(t, "apply", "--yes")
	o.waitForVIP(t, "m1")
	for _, m := range []string{"m1", "m2"} {
		o.copyTo(t, m, bench, "/root/bench")
	}
	o.checkBenchmark(t, page, false)
	o.execIsAudited(t)
	const privileged = "run p --image=none --privileged --dry-run=server"
	if r := o.try(t, "m1", kubectl+privileged); r.ExitCode != 0 || !strings.Contains(r.Stderr, "violate PodSecurity") {
		t.Errorf("a privileged Pod was not admitted with a warning: %+v", r)
	}

	write("cluster.yaml", base+"scheduler: {extraArgs: {config: /etc/nowhere.yaml}}\n")
	before := o.containers(t, "m1")
	if r := o.run(t, "apply", "--yes"); r.code != 1 || !strings.Contains(r.stdout+r.stderr, "neither on the host") ||
		o.containers(t, "m1") != before {
		t.Errorf("with a missing file, apply exited with %d or restarted something:\n%s%s", r.code,
			r.stdout, r.stderr)
	}

	write("authentication.yaml", anonymousPaths)
	write("webhook.conf", webhookConfig)
	write("webhook-ca.pem", o.on(t, "m1", "cat /etc/kubernetes/pki/ca.crt"))
	write("profiles.yaml", schedulerProfiles)
	const runtimeLimits = "cat /proc/$(pgrep -xo containerd)/limits"
	hostsBefore := o.on(t, "m2", "cat /etc/hosts")
	limitsBefore := o.on(t, "m2", runtimeLimits)
	hardened := base + hostSettings +
		strings.Replace(page.hardened, "controllerManager:", flagsWithFiles+"controllerManager:", 1)
	write("cluster.yaml", hardened+"addons: {coreDNS: {replicas: 1, nodesPerReplica: 1}}\n")
	said := o.must(t, "apply", "--yes")
	o.planEmpty(t)
	o.checkBenchmark(t, page, true)
	if r := o.try(t, "m1", kubectl+privileged); r.ExitCode == 0 || !strings.Contains(r.Stderr, "violates PodSecurity") {
		t.Errorf("a privileged Pod is not rejected: %+v", r)
	}
	o.kube(t, privileged+" -n kube-system")
	o.eventsAreLimited(t)
	o.on(t, "m1", "grep -q ' /run/mine rw' /proc/$(pidof kube-apiserver)/mountinfo")
	o.kube(t, `run placed --image=none --image-pull-policy=Never --overrides='{"spec":{"schedulerName":"mine"}}'`)
	o.eventually(t, "the custom scheduler profile to place the Pod",
		kubectl+"get pod placed -o jsonpath={.spec.nodeName}", "m2")
	o.checkHostSettings(t)
	o.checkDNSReplicas(t, "2")

	// API servers ignore basic authentication, so this request is anonymous. Without it, kubectl would prompt.
	anonymous := o.kubectlWith(t, "--username=a --password=b") + "get --raw /version"
	if r := o.try(t, "m1", anonymous); !strings.Contains(r.Stderr, "must be logged in") {
		t.Errorf("an anonymous request is not refused: %+v", r)
	}
	write("authentication.yaml", anonymousPaths+"  - path: /version # s3cret\n")
	write("cluster.yaml", hardened+"addons: {coreDNS: {replicas: 1}}\n")
	said += o.must(t, "apply", "--yes")
	o.checkDNSReplicas(t, "1")
	o.on(t, "m1", anonymous)
	if strings.Contains(said, "s3cret") {
		t.Errorf("the content of a file that only root can read was shown:\n%s", said)
	}

	write("cluster.yaml", base)
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	o.on(t, "m1", "! ls /etc/mine/*")
	if got := o.on(t, "m2", "cat /etc/hosts"); got != hostsBefore {
		t.Errorf("without hostAliases, /etc/hosts is\n%s\nwant\n%s", got, hostsBefore)
	}
	if got := o.on(t, "m2", runtimeLimits); got != limitsBefore {
		t.Errorf("without ulimits, containerd has\n%s\nwant\n%s", got, limitsBefore)
	}
}

// checkHostSettings checks that hostSettings apply to m2, to a new service there, and to its newest Pod, which must
// have been scheduled after the settings were applied.
func (o operator) checkHostSettings(t *testing.T) {
	t.Helper()
	mentions(t, o.on(t, "m2", "getent -s files hosts nfs"), "192.0.2.50 nfs.example.com nfs")
	limits := []string{"Max open files 2048 ", "Max locked memory 1048576 1048576 ", "Max core file size 0 0 "}
	mentions(t, o.on(t, "m2", "systemd-run --quiet --pipe --wait cat /proc/self/limits"), limits...)
	const podLimits = "cat /proc/$(pgrep -xn pause)/limits"
	o.succeedsSoon(t, "m2", podLimits+" | grep 'locked memory *1048576 ' || { "+podLimits+"; false; }")
	mentions(t, o.on(t, "m2", podLimits), limits...)
}

func (o operator) checkDNSReplicas(t *testing.T, want string) {
	t.Helper()
	if got := o.kube(t, "-n kube-system get deployment coredns -o jsonpath={.spec.replicas}"); got != want {
		t.Errorf("CoreDNS has %s replicas, want %s", got, want)
	}
}

// kubectlWith returns a kubectl command line for m1's API server that has only the credentials in flags.
func (o operator) kubectlWith(t *testing.T, flags string) string {
	t.Helper()
	return "kubectl --kubeconfig=/dev/null --certificate-authority=/etc/kubernetes/pki/ca.crt --server=https://" +
		o.address(t, "m1") + ":6443 " + flags + " "
}

// execIsAudited checks that a Pod exec request sent as GET is audited, even from a kube-system service account, whose
// reads are otherwise not logged.
func (o operator) execIsAudited(t *testing.T) {
	t.Helper()
	o.try(t, "m1", o.kubectlWith(t, "--token=$("+kubectl+"create token coredns -n kube-system)")+
		"get --raw /api/v1/namespaces/default/pods/entered/exec")
	o.eventually(t, "the request to appear in the audit log",
		"grep pods/entered/exec /var/log/kubernetes/audit/audit.log",
		`"verb":"get","user":{"username":"system:serviceaccount:kube-system:coredns"`)
}

// eventsAreLimited sends more events than the burst allows when the limit is one per second, and checks that some are
// rejected.
func (o operator) eventsAreLimited(t *testing.T) {
	t.Helper()
	r := o.try(t, "m1", `for i in $(seq 60); do echo "{apiVersion: v1, kind: Event, metadata: {name: e$i},`+
		` involvedObject: {namespace: kube-public}}" | sed '1i ---'; done | `+kubectl+"create -n kube-public -f -")
	if !strings.Contains(r.Stdout, "event/e10 created") || !strings.Contains(r.Stderr, "limit reached") {
		t.Errorf("of 60 events, want the first ten accepted and some rejected:\n%s%s", r.Stdout, r.Stderr)
	}
}
