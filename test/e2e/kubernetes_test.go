package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// kubectl is the command prefix that runs kubectl on a control plane with its admin.conf.
const kubectl = "KUBECONFIG=/etc/kubernetes/admin.conf kubectl --request-timeout=20s "

// kube runs kubectl on m1, and fails the test if it fails.
func (o operator) kube(t testing.TB, args string) string {
	t.Helper()
	return o.on(t, "m1", kubectl+args)
}

// eventually waits until a command on m1 succeeds and its output contains want.
func (o operator) eventually(t testing.TB, what, command, want string) {
	t.Helper()
	o.eventuallyOn(t, "m1", what, command, want)
}

// eventuallyOn waits until a command on a machine succeeds and its output contains want.
func (o operator) eventuallyOn(t testing.TB, machine, what, command, want string) {
	t.Helper()
	start := time.Now()
	wait(t, what, func(ctx context.Context) error {
		r, err := o.Run(ctx, machine, command)
		if err != nil {
			return err
		}
		if r.ExitCode != 0 || !strings.Contains(r.Stdout, want) {
			return fmt.Errorf("exit code %d: %s%s", r.ExitCode, r.Stdout, r.Stderr)
		}
		return nil
	})
	testlog.Printf(t, "%5.1fs  until %s", time.Since(start).Seconds(), what)
}

// containers returns the IDs of the running containers and Pods on a machine. The IDs change on a restart.
func (o operator) containers(t testing.TB, machine string) string {
	t.Helper()
	return o.on(t, machine, "crictl ps -q --no-trunc | sort; crictl pods -q --no-trunc --state ready | sort")
}

// testImage is the image of test/testserver.
const testImage = "kubewright.dev/testserver:1"

// testserver loads the image of test/testserver on the machines, and returns its name.
func (o operator) testserver(t testing.TB, machines ...string) string {
	t.Helper()
	program := buildProgram(t, "../testserver")
	dir := t.TempDir()
	o.write(t, filepath.Join(dir, "testserver.tar"), must(t, program, "image"))
	for _, m := range machines {
		o.copyTo(t, m, dir, "/root/image")
		const archive = "/root/image/testserver.tar"
		load := "ctr --namespace k8s.io images import " + archive
		switch version := o.on(t, m, "crictl version"); {
		case strings.Contains(version, "docker"):
			load = "docker load --input " + archive
		case strings.Contains(version, "cri-o"):
			load = "crio-import docker-archive:" + archive + " " + testImage
		}
		o.on(t, m, load+" >/dev/null && rm -r /root/image")
		// containerd's CRI plugin learns of the image asynchronously.
		o.eventuallyOn(t, m, "the image to be known",
			"crictl inspecti -q "+testImage+" >/dev/null && echo known", "known")
	}
	return testImage
}

// TestCluster covers the life cycle of a cluster on five fresh machines behind a bastion: creation, use, a no-op apply,
// manual changes, a power failure, and reset.
func TestCluster(t *testing.T) {
	f, o := newHosts(t, "cluster", 5)
	if err := os.Remove(filepath.Join(o.dir, "cluster.yaml")); err != nil {
		t.Fatal(err)
	}
	o.must(t, "init", "--name", "e2e", "--from-machines", "--set", f.Name())
	o.useAgentAndSudo(t)
	o.useBastion(t)
	o.runFileCommands(t)
	o.runBundleCommands(t, versions(t)[0])
	names := o.names(t)
	before := o.snapshotAll(t)
	o.checkInitLook(t)
	o.checkPreflight(t)
	o.checkPortConflict(t)
	saved := filepath.Join(o.dir, "saved.plan")
	said := o.must(t, "plan", "-o", saved)
	traffic := o.traffic(t)
	made := o.run(t, "apply", "--yes", saved)
	if made.code != 0 {
		t.Fatalf("apply exits with %d and says:\n%s%s", made.code, made.stdout, made.stderr)
	}
	mentions(t, o.on(t, "m1", "journalctl -u ssh"), "Accepted publickey for admin from "+o.address(t, o.bastion)+" ")
	o.checkSharing(t, traffic, made)
	o.checkNoJoinTokenIsLeft(t, made.stdout+made.stderr)
	o.ready(t)
	running := map[string]string{}
	for _, m := range names {
		running[m] = o.running(t, m) + "\n" + o.containers(t, m)
	}
	if got := o.must(t, "apply", "--yes"); !strings.Contains(got, "nothing to do") {
		t.Errorf("a second apply says:\n%s", got)
	}
	for _, m := range names {
		if now := o.running(t, m) + "\n" + o.containers(t, m); now != running[m] {
			t.Errorf("a second apply restarted something on %s:\n%s\n%s", m, running[m], now)
		}
	}
	o.checkPolicyProof(t, "enforced on 5 of 5 nodes")
	o.checkDamagedRecords(t)
	o.secrets(t, said+made.stdout+made.stderr)
	o.workloads(t, "m4", "m5")
	o.kube(t, "delete -f /root/workload.yaml --wait=false")
	o.checkDrain(t)
	o.checkUserAccess(t)
	o.checkPlanHidesSecrets(t)
	o.checkBackup(t)
	o.runBackupCommands(t)
	o.runClusterCommands(t)
	o.checkKubeadm(t)
	o.clusterDrift(t)
	o.resetLiveWorker(t, "m5")
	o.checkFlannelToken(t, "m5", "m1")
	o.checkRemovedWorker(t, "m5")

	o.checkPowerFailureAndReset(t, before)
	o.runAuthorize(t, "m5")
	o.runMachineCommands(t, "m5")
	o.checkEveryCommandRan(t)
}

// snapshotAll returns a snapshot of each machine.
func (o operator) snapshotAll(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, m := range o.names(t) {
		all[m] = o.snapshot(t, m)
	}
	return all
}

// checkPowerFailureAndReset checks that the cluster recovers by itself from a power failure of all machines, and that a
// reset then returns them to their snapshots.
func (o operator) checkPowerFailureAndReset(t *testing.T, before map[string][]string) {
	t.Helper()
	o.machines(t, "kill", "--all")
	o.machines(t, "start", "--all")
	o.ready(t)

	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m1", "rm -rf /root/.kube /root/workload.yaml") // created by the test
	for _, m := range o.names(t) {
		after := o.snapshot(t, m)
		for _, line := range difference(before[m], after) {
			// the kubelet's unit activated this target, and it stays active
			if line != "new: unit network-online.target loaded active active" {
				t.Errorf("%s after reset: %s", m, line)
			}
		}
	}
}

// checkBackup takes a backup and runs a restore test on it.
func (o operator) checkBackup(t *testing.T) {
	t.Helper()
	o.must(t, "backup", "now")
	if got := o.must(t, "backup", "test"); !strings.Contains(got, "Restore test passed") {
		t.Errorf("backup test says %s", got)
	}
}

// workload holds a typical first application: a Deployment on different nodes behind a Service, and a StatefulSet.
const workload = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: web}}}
      containers:
      - name: web
        image: IMAGE
        args: [serve, "8080"]
        ports: [{containerPort: 8080}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
---
apiVersion: v1
kind: Service
metadata: {name: numbered}
spec: {clusterIP: None, selector: {app: numbered}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: numbered}
spec:
  serviceName: numbered
  replicas: 2
  selector: {matchLabels: {app: numbered}}
  template:
    metadata: {labels: {app: numbered}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: IMAGE
        args: [serve, "8080"]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
`

// connected deploys the workload on two workers, and checks that a Pod reaches the others by Pod address, Service
// address and DNS name. It returns the name, address and node of each Pod of the Deployment.
func (o operator) connected(t *testing.T, workers ...string) (pods []string) {
	t.Helper()
	image := o.testserver(t, workers...)
	o.on(t, "m1", "cat >/root/workload.yaml <<'END'\n"+strings.ReplaceAll(workload, "IMAGE", image)+"END\n"+kubectl+
		"apply -f /root/workload.yaml")
	o.kube(t, "rollout status deployment/web --timeout=10m")
	o.kube(t, "rollout status statefulset/numbered --timeout=10m")

	// The EndpointSlice controller can publish a ready Pod a second after the rollout has ended.
	for _, service := range []string{"web", "numbered"} {
		o.eventually(t, "the endpoints of "+service, kubectl+"get endpointslices -l kubernetes.io/service-name="+
			service+" -o jsonpath='{.items[*].endpoints[*].conditions.ready}'", "true true")
	}

	pods = strings.Fields(o.kube(t,
		`get pods -l app=web -o jsonpath='{range .items[*]}{.metadata.name}{" "}{.status.podIP}{" "}{.spec.nodeName}{"\n"}{end}'`))
	if len(pods) != 6 || pods[2] == pods[5] {
		t.Fatalf("the Pods are %q; want two on different nodes", pods)
	}

	service := o.kube(t, "get service web -o jsonpath={.spec.clusterIP}")
	from := func(pod, url string) string {
		return o.kube(t, "exec "+pod+" -- /testserver connect "+url+" && echo reached")
	}
	for what, target := range map[string]string{
		"the other Pod's address": pods[4] + ":8080", "the Service's address": service + ":80",
		"the Service's name": "web.default.svc.cluster.local:80",
		"a short name":       "web:80", "a numbered Pod's name": "numbered-1.numbered:8080",
		"the API": "kubernetes.default:443",
	} {
		if got := from(pods[0], target); !strings.Contains(got, "reached") {
			t.Errorf("a Pod does not reach %s: %s", what, got)
		}
	}
	return pods
}

// workloads checks the features that users rely on: Pod connectivity, Services, DNS, logs, exec, port-forward, metrics
// and rollouts.
func (o operator) workloads(t *testing.T, workers ...string) {
	t.Helper()
	pods := o.connected(t, workers...)
	for _, m := range o.names(t) {
		wait(t, "the NodePort of "+m, func(ctx context.Context) error {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+o.address(t, m)+":30080/hostname",
				nil)
			if err != nil {
				return err
			}
			reply, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
			if err != nil {
				return err
			}
			defer func() { _ = reply.Body.Close() }()

			if said, err := io.ReadAll(reply.Body); err != nil || !strings.HasPrefix(string(said), "web-") {
				return fmt.Errorf("got %q, %v", said, err)
			}
			return nil
		})
	}
	if got := o.kube(t, "logs "+pods[0]); !strings.Contains(got, "8080") {
		t.Errorf("the logs are %q", got)
	}
	o.on(t, "m1", kubectl+"port-forward pod/"+pods[0]+
		" 18080:8080 >/dev/null & p=$!; for i in $(seq 50); do (exec 3<>/dev/tcp/127.0.0.1/18080) 2>/dev/null && "+
		"break; sleep 0.1; done; exec 3<>/dev/tcp/127.0.0.1/18080 && printf 'GET /hostname HTTP/1.0\\r\\n\\r\\n' >&3 && "+
		"grep -q web- <&3; r=$?; kill $p; exit $r")
	o.eventually(t, "kubectl top", kubectl+"top nodes", "m1")
	o.eventually(t, "kubectl top of Pods", kubectl+"top pods -n kube-system", "coredns")

	// etcd has the highest I/O priority, however it was started.
	if got := o.on(t, "m1",
		`for t in /proc/$(pgrep -xo etcd)/task/*; do ionice -p "${t##*/}"; done | sort -u`); got != "best-effort: prio 0" {
		t.Errorf("the I/O priority of etcd's threads is %s", got)
	}

	// A Deployment rolls out, and a StatefulSet Pod is re-created under its name.
	before := o.kube(t, "get pods -l app=web -o name")
	o.kube(t, "rollout restart deployment/web")
	o.kube(t, "rollout status deployment/web --timeout=10m")
	if now := o.kube(t, "get pods -l app=web -o name"); now == before {
		t.Errorf("after a rollout the Pods are still %s", now)
	}
	uid := o.kube(t, "get pod numbered-0 -o jsonpath={.metadata.uid}")
	o.kube(t, "delete pod numbered-0")
	o.kube(t, "wait --for=condition=Ready pod/numbered-0 --timeout=10m")
	if now := o.kube(t, "get pod numbered-0 -o jsonpath={.metadata.uid}"); now == uid {
		t.Error("numbered-0 was deleted, and is the same Pod")
	}
}

// address returns the IP address of a machine.
func (o operator) address(t testing.TB, machine string) string {
	t.Helper()
	list, err := o.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		if m.Name == machine {
			return m.Address.String()
		}
	}
	t.Fatalf("there is no machine %s", machine)
	return ""
}

// clusterDrift changes parts of the cluster manually. The plan must list exactly those changes, and apply must repair
// nothing else.
func (o operator) clusterDrift(t *testing.T) {
	t.Helper()
	// makes the API server crash-loop
	o.on(t, "m2", `sed -i 's/--audit-log-maxage=30/--no-such-flag=1/' /etc/kubernetes/manifests/kube-apiserver.yaml`)
	o.on(t, "m3", "rm /etc/kubernetes/scheduler.conf")
	o.kube(t, "-n kube-system delete deployment coredns --wait=false")
	o.kube(t, `-n kube-system patch configmap kube-proxy --type merge -p '{"data":{"config.conf":"broken"}}'`)

	p := o.plan(t)
	want := []string{
		"m1 object ConfigMap kube-system/kube-proxy", "m1 object Deployment kube-system/coredns",
		"m1 objects dns", // records the UID of the new Deployment
		"m2 file /etc/kubernetes/manifests/kube-apiserver.yaml", "m3 kubeconfig /etc/kubernetes/scheduler.conf",
		"m3 pod-restart kube-scheduler",
	}
	if got := p.changes(); !slices.Equal(got, want) {
		t.Errorf("after manual changes, the plan lists\n%s\nwant\n%s", strings.Join(got, "\n"),
			strings.Join(want, "\n"))
	}
	o.checkDoctor(t)

	// Leave out CoreDNS: it was deleted, and may have run on m1.
	const unhurt = "crictl ps -q --no-trunc --name '^(kube-|etcd)' | sort"
	m1 := o.on(t, "m1", unhurt)
	o.must(t, "apply", "--yes")
	o.nothing(t, "after repairing the cluster")
	if now := o.on(t, "m1", unhurt); now != m1 {
		t.Errorf("repairing other hosts restarted something on m1:\n%s\n%s", m1, now)
	}
	o.eventually(t, "the API server of m2", kubectl+"--server=https://"+o.address(t, "m2")+":6443 get --raw /readyz",
		"ok")
}

// keysScript lists the private keys and the encryption key on a machine, as "FILE TEXT". One line of each key is enough
// to search for it.
const keysScript = `
find /etc/kubernetes /var/lib/kubelet -type f \( -name '*.key' -o -name '*.pem' \) -exec awk '/BEGIN.* PRIVATE KEY/ {getline; print FILENAME, $1}' {} \;
find /etc/kubernetes /var/lib/kubelet -type f -name '*.conf' -exec awk '/client-key-data:/ {print FILENAME, substr($2, 100, 64)}' {} \;
[ ! -e /etc/kubernetes/encryption.yaml ] || awk '/secret:/ {print FILENAME, $2}' /etc/kubernetes/encryption.yaml`

// sharedKeys lists the keys that control planes share: the CA keys, the service account signing key, and the encryption
// key.
var sharedKeys = []string{
	"/etc/kubernetes/pki/ca.key", "/etc/kubernetes/pki/etcd/ca.key", "/etc/kubernetes/pki/front-proxy-ca.key",
	"/etc/kubernetes/pki/sa.key", "/etc/kubernetes/encryption.yaml",
}

// checkNoJoinTokenIsLeft searches for a join token in the API, on the hosts, and in the output of a run.
func (o operator) checkNoJoinTokenIsLeft(t *testing.T, output string) {
	t.Helper()
	o.kubeEquals(t, "-n kube-system get secrets --field-selector type=bootstrap.kubernetes.io/token -o name", "")

	const token = `\b[a-z0-9]{6}\.[a-z0-9]{16}\b`
	if found := regexp.MustCompile(token).FindString(output); found != "" {
		t.Errorf("the output has the join token %s", found)
	}
	for _, m := range o.names(t) {
		if found := o.on(t, m, "grep -rIlE 'token: "+token+"' /etc/kubernetes /var/lib/kubewright; true"); found != "" {
			t.Errorf("%s keeps a join token in %s", m, found)
		}
	}
}

// secrets searches for every private key and the encryption key in places where they must not be: on other hosts, in
// journals, in the arguments and environments of processes, on the workstation's disk, and in the output said.
func (o operator) secrets(t *testing.T, said string) {
	t.Helper()
	where := map[string][]string{} // the locations of each secret, as "MACHINE FILE"
	for _, m := range o.names(t) {
		for line := range strings.Lines(o.on(t, m, keysScript)) {
			file, secret, _ := strings.Cut(strings.TrimSpace(line), " ")
			if len(secret) < 32 {
				t.Fatalf("%s: cannot parse a key in %s", m, file)
			}
			where[secret] = append(where[secret], m+" "+file)
		}
	}

	leaves := 0
	for _, files := range where {
		_, first, _ := strings.Cut(files[0], " ")
		switch shared := slices.Contains(sharedKeys, first); {
		case shared && len(files) != 3:
			t.Errorf("a key that control planes share is in %q", files)
		case !shared && len(files) != 1:
			t.Errorf("a key that must stay on its host is in %q", files)
		case !shared:
			leaves++
		}
	}

	if len(where)-leaves != len(sharedKeys) || leaves < 3*10+2 {
		t.Fatalf("found %d shared keys and %d other keys to search for; want %d, and 32 or more", len(where)-leaves,
			leaves, len(sharedKeys))
	}

	o.unpackSupportBundle(t)
	patterns := t.TempDir() // use a file, so that the secrets do not appear in grep's arguments
	o.write(t, filepath.Join(patterns, "patterns"), strings.Join(slices.Sorted(maps.Keys(where)), "\n")+"\n")
	o.write(t, filepath.Join(o.dir, "said"), said)
	if r := run(t, "grep", "--recursive", "--fixed-strings", "--files-with-matches", "--devices=skip",
		"--file="+filepath.Join(patterns, "patterns"), o.home, o.dir); r.code != 1 {
		t.Errorf("secrets are on the workstation's disk:\n%s%s", r.stdout, r.stderr)
	}

	for _, m := range o.names(t) {
		o.copyTo(t, m, patterns, "/root/looking")
		found := o.on(t, m,
			"cd /root/looking; grep -rlFD skip -f patterns /etc /var/lib/kubewright /var/lib/kubelet /var/log /tmp "+
				"/var/tmp /run/kubewright 2>/dev/null | sort; journalctl --no-pager -q | grep -cFf patterns; "+
				"for p in /proc/[0-9]*; do tr '\\0' '\\n' <$p/cmdline 2>/dev/null; tr '\\0' '\\n' <$p/environ "+
				"2>/dev/null; done | grep -cFf patterns; rm -r /root/looking")
		for line := range strings.Lines(found) {
			line = strings.TrimSpace(line)
			known := slices.ContainsFunc(slices.Collect(maps.Values(where)),
				func(files []string) bool { return slices.Contains(files, m+" "+line) })
			// The key record is allowed on control planes only.
			record := line == "/etc/kubernetes/keys.json" && slices.Contains([]string{"m1", "m2", "m3"}, m)
			if line != "0" && !known && !record {
				t.Errorf("%s has a secret where it must not be: %s", m, line)
			}
		}
	}

	// Users' Secrets are encrypted in etcd.
	o.kube(t, "create secret generic hidden --from-literal=word=xyzzyplugh")
	mentions(t, o.etcdctl(t, "m1", "etcd", "get /registry/secrets/default/hidden"), "k8s:enc:")
	o.on(t, "m1", `grep -rqF xyzzyplugh /var/lib/etcd; [ $? = 1 ] && `+kubectl+`delete secret hidden`)
}

// ready waits until the cluster is healthy without any intervention, for example after a power failure: all API servers
// are ready, then all nodes, and the plan is empty.
func (o operator) ready(t *testing.T) {
	t.Helper()
	o.readyWith(t, len(o.names(t)))
}

// readyWith is like ready, for a cluster in which not every machine is a node.
func (o operator) readyWith(t *testing.T, nodes int) {
	t.Helper()
	start := time.Now()
	for _, m := range []string{"m1", "m2", "m3"} {
		o.eventuallyOn(t, m, "the API server of "+m, kubectl+"--server=https://"+o.address(t, m)+
			":6443 get --raw /readyz", "ok")
	}
	o.eventually(t, "all nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", fmt.Sprint(nodes))
	o.planEmpty(t)
	testlog.Printf(t, "%5.1fs  until the cluster is healthy", time.Since(start).Seconds())
}

// planEmpty waits until the plan is empty.
func (o operator) planEmpty(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangs)
	defer cancel()
	if err := machines.Wait(ctx, "the plan to be empty", func(context.Context) error {
		if r := o.run(t, "plan", "--detailed-exitcode"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}
