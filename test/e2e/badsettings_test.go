package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// badSetting is a setting that makes a program exit at startup, or soon after.
type badSetting struct {
	program string
	file    string // the lines to add to the cluster file
	// says is a substring of the program's error, which apply's message must include.
	says string
	// has is a command that succeeds on a host with the bad setting. It is empty for add-ons.
	has string
	// For add-ons, others is a kubectl command that prints the number of ready Pods, and ready lists the acceptable
	// values.
	others string
	ready  []string
}

// badSettings has one setting for each program of a cluster. The scheduler stands for the controller manager.
var badSettings = []badSetting{
	{program: "kube-scheduler", file: "scheduler: {extraArgs: {kube-api-qps: many}}\n",
		says: `invalid argument "many" for "--kube-api-qps" flag`,
		has:  "grep -q qps=many /etc/kubernetes/manifests/kube-scheduler.yaml"},
	{program: "kubelet", file: "kubelet: {config: {cpuManagerPolicy: static}}\n",
		says: "static policy", has: "grep -q 'cpuManagerPolicy: static' /var/lib/kubelet/config.yaml"},
	{program: "kube-apiserver", file: "apiServer: {extraArgs: {event-ttl: often}}\n",
		says: `invalid argument "often" for "--event-ttl" flag`,
		has:  "grep -q ttl=often /etc/kubernetes/manifests/kube-apiserver.yaml"},
	{program: "etcd", file: "etcd: {extraArgs: {election-timeout: \"100\"}}\n",
		says: "--election-timeout[100ms] should be at least as 5 times as",
		has:  "grep -q timeout=100 /etc/kubernetes/manifests/etcd.yaml"},
	{program: "kube-proxy", file: "kubeProxy: {config: {bindAddress: nowhere}}\n", says: "nowhere",
		others: "get ds kube-proxy -n kube-system -o jsonpath={.status.numberReady}", ready: []string{"4", "5"}},
	{program: "coredns", file: "addons: {coreDNS: {corefile: Corefile}}\n", says: "Unknown directive 'nosuch'",
		others: "get deploy coredns -n kube-system -o jsonpath={.status.readyReplicas}", ready: []string{"1", "2"}},
}

// TestBadSettings gives each program of a cluster a setting that makes it exit. Only one host is affected, and the API,
// DNS and scheduling keep working. The message names the program, the host and the program's error. Applying the last
// healthy cluster file rolls the change back.
func TestBadSettings(t *testing.T) {
	f := newFixture(t, "bad")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	file := filepath.Join(o.dir, "cluster.yaml")
	good, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	o.write(t, filepath.Join(o.dir, "Corefile"), ".:53 {\n    errors\n    nosuch\n}\n")
	if r := o.run(t, "apply", "--yes"); r.code != 0 ||
		strings.Contains(r.stdout+r.stderr, "checking that it stays healthy") {
		t.Fatalf("for a new cluster, apply exits with %d, or waits for stability although nothing was disrupted:\n%s%s", r.code,
			r.stdout, r.stderr)
	}

	image := o.testserver(t, "m4", "m5")
	for _, bad := range badSettings {
		t.Run(bad.program, func(t *testing.T) {
			o.write(t, file, string(good)+bad.file)
			r := o.run(t, "apply", "--yes")
			if r.code != 1 || !strings.Contains(r.lastError(), bad.program) ||
				!strings.Contains(r.lastError(), bad.says) ||
				!strings.Contains(r.lastError(), "kubewright rollback") {
				t.Errorf("apply exits with %d and says:\n%s", r.code, r.lastError())
			}
			testlog.Printf(t, "%s", r.lastError())
			hit := o.hitBy(t, bad)
			well := "m1"
			if slices.Contains(hit, well) {
				well = "m2"
			}
			o.serves(t, well, image)

			back := o.must(t, "recover-config", "--last-healthy")
			if back != string(good) {
				t.Fatalf("the last healthy cluster file is\n%s\nwant\n%s", back, good)
			}
			o.write(t, file, back)
			o.must(t, "apply", "--yes")
			if r := o.run(t, "plan", "--detailed-exitcode"); r.code != 0 {
				t.Errorf("after the rollback, plan exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
			}
		})
	}
}

// hitBy returns the hosts that have a bad setting, and expects exactly one. For an add-on it checks instead that the
// other Pods are still ready.
func (o operator) hitBy(t *testing.T, bad badSetting) []string {
	t.Helper()
	if bad.others != "" {
		if got := o.kube(t, bad.others); !slices.Contains(bad.ready, got) {
			t.Errorf("%q Pods of %s are ready, want one of %q", got, bad.program, bad.ready)
		}
		return nil
	}

	var hit []string
	for _, m := range o.names(t) {
		if o.try(t, m, bad.has).ExitCode == 0 {
			hit = append(hit, m)
		}
	}

	if len(hit) != 1 {
		t.Errorf("the setting of %s is on %q, want one host", bad.program, hit)
	}
	return hit
}

// serves checks that a new Pod reaches the API by name, which requires scheduling, DNS and Services to work.
func (o operator) serves(t *testing.T, by, image string) {
	t.Helper()
	o.on(t, by, kubectl+"run asks --image="+image+
		" --image-pull-policy=Never --restart=OnFailure --command -- /testserver connect kubernetes.default:443")
	o.eventuallyOn(t, by, "a new Pod to reach the API by its name", kubectl+"get pod asks -o jsonpath={.status.phase}",
		"Succeeded")
	o.on(t, by, kubectl+"delete pod asks")
}
