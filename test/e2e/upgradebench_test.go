package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// BenchmarkUpgrade compares a patch upgrade with one by a well-written kubeadm script. Both upgrade three control
// planes and two workers from the same bundles, including the transfer of binaries and images, until all nodes are
// ready at the new version. The script copies binaries and images to all machines in parallel, and upgrades the workers
// in parallel. It drains no node, does not wait for components to stay healthy, and leaves etcd and the container
// runtime unchanged, which Kubewright also upgrades.
func BenchmarkUpgrade(b *testing.B) {
	f := newFixture(b, "upgrade-bench")
	f.machines(b, "up", "--count", "5")
	o := newOperator(b, f, "kubeProxy: {mode: nftables}\n")
	older, newer := patches(b)
	before := newKubeadmScript(b, o, older)
	after := newKubeadmScript(b, o, newer)
	var ours, theirs []time.Duration
	for b.Loop() {
		f.machines(b, "reset", "--all")
		o.must(b, "apply", "--yes", "--kubernetes", older)
		o.answers(b)
		before.copySettings(b)
		start := time.Now()
		o.must(b, "apply", "--yes", "--kubernetes", newer)
		o.upgradedTo(b, newer)
		ours = append(ours, time.Since(start))
		testlog.Printf(b, "kubewright: %.1f s\n%s", time.Since(start).Seconds(), o.must(b, "runs", "show"))

		f.machines(b, "reset", "--all")
		before.run(b)
		o.answers(b)
		start = time.Now()
		after.upgrade(b)
		o.upgradedTo(b, newer)
		theirs = append(theirs, time.Since(start))
		after.mark("all nodes ready")
		testlog.Printf(b, "kubeadm: %.1f s\n%s", time.Since(start).Seconds(), strings.Join(after.marks, "\n"))
	}

	slices.Sort(ours)
	slices.Sort(theirs)
	mine := ours[len(ours)/2].Seconds()
	other := theirs[len(theirs)/2].Seconds()
	b.ReportMetric(mine, "kubewright-median-s")
	b.ReportMetric(other, "kubeadm-median-s")
	b.ReportMetric(mine/other, "kubewright/kubeadm")
}

// BenchmarkMinorUpgrade counts the failed requests while a cluster under load is upgraded to the next minor version, by
// Kubewright and by kubeadm following its documentation. Kubewright builds the cluster in both cases, so kubeadm has
// the same load balancers and the same flags for graceful API server shutdown. The tools take turns.
func BenchmarkMinorUpgrade(b *testing.B) {
	f := newFixture(b, "minor-bench")
	f.machines(b, "up", "--count", "5")
	o := newOperator(b, f, "")
	older, newer := minors(b, 1)
	script := newKubeadmScript(b, o, newer)
	tools := []struct {
		name    string
		upgrade func(*testing.B)
	}{
		{"kubeadm", script.upgradeMinor},
		{"kubewright", func(b *testing.B) { o.must(b, "apply", "--yes", "--kubernetes", newer) }},
	}

	times := map[string][]time.Duration{}
	failed := map[string]int{}
	for b.Loop() {
		for _, tool := range tools {
			f.machines(b, "reset", "--all")
			o.must(b, "apply", "--yes", "--kubernetes", older)
			l := o.loaded(b)
			start := time.Now()
			tool.upgrade(b)
			o.upgradedTo(b, newer)
			times[tool.name] = append(times[tool.name], time.Since(start))
			failed[tool.name] += l.failed(b, tool.name)
			l.end(b)
		}
	}

	reportMedians(b, times)
	for name, total := range failed {
		b.ReportMetric(float64(total)/float64(b.N), name+"-failed-requests/op")
	}
}

// upgradeMinor upgrades a cluster from the previous minor version, one node at a time.
func (k *kubeadmScript) upgradeMinor(b *testing.B) {
	b.Helper()
	k.distribute(b)
	k.do(b, "m1", kubectl+"-n kube-system get configmap kubeadm-config -o yaml | "+
		`sed -E 's/imageTag: 3\.[0-9.-]+/imageTag: `+k.etcd+`/; s/imageTag: v[0-9.]+/imageTag: `+k.coredns+`/' | `+
		kubectl+"replace -f -")

	command := "apply " + k.version + " --yes"
	for _, m := range []string{"m1", "m2", "m3", "m4", "m5"} {
		// Keep each kubelet's configuration, which has the settings that local test machines need. Keep
		// CoreDNS too, which is newer than kubeadm can migrate from.
		k.do(b, m, "kubeadm upgrade "+command+
			" --skip-phases=kubelet-config,addon/coredns --ignore-preflight-errors=all 2>&1")
		k.do(b, "m1", kubectl+"drain "+m+" --ignore-daemonsets --delete-emptydir-data --timeout=10m")
		k.do(b, m, "systemctl restart kubelet")
		k.o.eventually(b, "the new kubelet of "+m, kubectl+"get node "+m+" --no-headers | awk '{print $5}'", k.version)
		k.o.eventually(b, "the control planes", kubectl+"-n kube-system wait pod -l tier=control-plane "+
			"--for=condition=Ready >/dev/null && "+kubectl+"uncordon "+m+" >/dev/null && echo ready", "ready")
		command = "node"
	}
}

// distribute copies binaries and images to all machines in parallel.
func (k *kubeadmScript) distribute(b *testing.B) {
	b.Helper()
	k.begun = time.Now()
	k.marks = nil
	var all errgroup.Group
	for m, role := range map[string]string{"m1": "control-plane", "m2": "control-plane", "m3": "control-plane",
		"m4": "worker", "m5": "worker"} {
		all.Go(func() error {
			if err := k.pipe(b.Context(), m, k.programs, "tar -C / -xz --no-same-owner"); err != nil {
				return err
			}
			return k.pipe(b.Context(), m, k.images[role], "ctr --namespace k8s.io images import - >/dev/null")
		})
	}

	if err := all.Wait(); err != nil {
		b.Fatal(err)
	}
	k.mark("binaries and images copied")
}

// upgrade upgrades a cluster from an older patch.
func (k *kubeadmScript) upgrade(b *testing.B) {
	b.Helper()
	k.distribute(b)
	var all errgroup.Group
	// The bundle's CoreDNS is newer than kubeadm can migrate from.
	const restart = " --skip-phases=addon/coredns --ignore-preflight-errors=all 2>&1 && systemctl restart kubelet"
	k.do(b, "m1", "kubeadm upgrade apply "+k.version+" --yes"+restart)
	k.mark("m1 upgraded")
	for _, m := range []string{"m2", "m3"} {
		k.do(b, m, "kubeadm upgrade node"+restart)
		k.mark(m + " upgraded")
	}

	for _, m := range []string{"m4", "m5"} {
		all.Go(func() error { return k.try(b.Context(), m, "kubeadm upgrade node"+restart) })
	}

	if err := all.Wait(); err != nil {
		b.Fatal(err)
	}
	k.mark("workers upgraded")
}
