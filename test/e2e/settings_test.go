package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// flagsWithFiles go into the hardened cluster file, whose apiServer ends with extraArgs. The audit webhook leads to a
// closed port of the machine itself: what counts is that the API server starts, for which it must read the CA.
const flagsWithFiles = `    token-auth-file: /etc/mine/tokens.csv
    audit-webhook-config-file: /etc/mine/webhook.conf
    audit-webhook-initial-backoff: 1ms
  eventRateLimit: 1
  extraMounts: [{path: /run/mine, writable: true}]
scheduler: {extraArgs: {config: /etc/mine/profiles.yaml}}
files:
- {source: tokens.csv, path: /etc/mine/tokens.csv, mode: "0600", roles: [control-plane]}
- {source: webhook.conf, path: /etc/mine/webhook.conf}
- {source: webhook-ca.pem, path: /etc/mine/webhook-ca.pem}
- {source: profiles.yaml, path: /etc/mine/profiles.yaml}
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
profiles: [{schedulerName: default-scheduler}, {schedulerName: mine}]
`

// TestSettings has kube-bench judge a default and a hardened cluster, and sees that settings take effect: admission,
// the audit log, and files that flags name, when they come, change and go.
func TestSettings(t *testing.T) {
	bench, page := buildKubeBench(t), readCISPage(t)
	f := newFixture(t, "settings")
	f.machines(t, "up", "--count", "2")
	o := newOperator(t, f, "")
	// keepalived checks its configuration before it starts, and has rules of its own for one without peers.
	base := o.fileWith(t, map[string]string{"control-plane": "m1", "worker": "m2"}) +
		fmt.Sprintf("endpoint: {kind: keepalived, address: %s}\n", o.virtualIP(t))
	write := func(name, content string) { o.write(t, filepath.Join(o.dir, name), content) }
	write("cluster.yaml", base)
	o.must(t, "apply", "--yes")
	o.holds(t, "m1")
	for _, m := range []string{"m1", "m2"} {
		o.copyTo(t, m, bench, "/root/bench")
	}
	o.benchmarked(t, page, false)
	o.execIsAudited(t)
	const privileged = "run p --image=none --privileged --dry-run=server"
	if r := o.try(t, "m1", kubectl+privileged); r.ExitCode != 0 || !strings.Contains(r.Stderr, "violate PodSecurity") {
		t.Errorf("a privileged Pod is not admitted with a warning: %+v", r)
	}

	write("cluster.yaml", base+"scheduler: {extraArgs: {config: /etc/nowhere.yaml}}\n")
	before := o.containers(t, "m1")
	if r := o.run(t, "apply", "--yes"); r.code != 1 || !strings.Contains(r.stdout+r.stderr, "neither on the host") ||
		o.containers(t, "m1") != before {
		t.Errorf("with a file that is nowhere, apply exits with %d or restarts something:\n%s%s", r.code,
			r.stdout, r.stderr)
	}

	write("tokens.csv", "first-s3cret,jane,1\n")
	write("webhook.conf", webhookConfig)
	write("webhook-ca.pem", o.on(t, "m1", "cat /etc/kubernetes/pki/ca.crt"))
	write("profiles.yaml", schedulerProfiles)
	write("cluster.yaml", base+
		strings.Replace(page.hardened, "controllerManager:", flagsWithFiles+"controllerManager:", 1))
	said := o.must(t, "apply", "--yes")
	o.planEmpty(t)
	o.benchmarked(t, page, true)
	if r := o.try(t, "m1", kubectl+privileged); r.ExitCode == 0 || !strings.Contains(r.Stderr, "violates PodSecurity") {
		t.Errorf("a privileged Pod is not rejected: %+v", r)
	}
	o.kube(t, privileged+" -n kube-system")
	o.eventsAreLimited(t)
	o.on(t, "m1", "grep -q ' /run/mine rw' /proc/$(pidof kube-apiserver)/mountinfo")
	o.kube(t, `run placed --image=none --image-pull-policy=Never --overrides='{"spec":{"schedulerName":"mine"}}'`)
	o.eventually(t, "the profile to schedule", kubectl+"get pod placed -o jsonpath={.spec.nodeName}", "m2")

	admits := func(token string) bool { return o.try(t, "m1", o.byToken(t, token)+"auth whoami").ExitCode == 0 }
	if !admits("first-s3cret") || admits("second-s3cret") {
		t.Error("the API server does not go by the file of tokens")
	}
	write("tokens.csv", "second-s3cret,jane,1\n")
	said += o.must(t, "apply", "--yes")
	if admits("first-s3cret") || !admits("second-s3cret") {
		t.Error("the API server does not go by the changed file of tokens")
	}
	if strings.Contains(said, "s3cret") {
		t.Errorf("a token was shown:\n%s", said)
	}

	write("cluster.yaml", base)
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	o.on(t, "m1", "! ls /etc/mine/*")
}

// byToken is kubectl on m1 with a token for all its credentials.
func (o operator) byToken(t *testing.T, token string) string {
	t.Helper()
	return "kubectl --kubeconfig=/dev/null --certificate-authority=/etc/kubernetes/pki/ca.crt --server=https://" +
		o.address(t, "m1") + ":6443 --token=" + token + " "
}

// execIsAudited has an account of kube-system, whose reads are not recorded, try to enter a Pod by a GET.
func (o operator) execIsAudited(t *testing.T) {
	t.Helper()
	o.try(t, "m1", o.byToken(t, "$("+kubectl+"create token coredns -n kube-system)")+
		"get --raw /api/v1/namespaces/default/pods/entered/exec")
	o.eventually(t, "the audit log to have it", "grep pods/entered/exec /var/log/kubernetes/audit/audit.log",
		`"verb":"get","user":{"username":"system:serviceaccount:kube-system:coredns"`)
}

// eventsAreLimited sends more events at once than the burst of a limit of one a second.
func (o operator) eventsAreLimited(t *testing.T) {
	t.Helper()
	r := o.try(t, "m1", `for i in $(seq 60); do echo "{apiVersion: v1, kind: Event, metadata: {name: e$i},`+
		` involvedObject: {namespace: kube-public}}" | sed '1i ---'; done | `+kubectl+"create -n kube-public -f -")
	if !strings.Contains(r.Stdout, "event/e10 created") || !strings.Contains(r.Stderr, "limit reached") {
		t.Errorf("of 60 events, the first are not taken or none is refused:\n%s%s", r.Stdout, r.Stderr)
	}
}
