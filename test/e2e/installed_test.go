package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestLikeDebian makes a whole cluster, on cgroup v2, of one host as Debian's installer leaves it, and cuts its power.
func TestLikeDebian(t *testing.T) {
	c := newInstalledCluster(t, "debian")
	c.must(t, "init", "vm=ops@"+c.vm.address)
	c.followReadme(t, importIntoContainerd, part{"power cut", c.cutPowerDuringWrites})
}

// TestLikeUbuntu joins an imitation of Ubuntu Server as a worker with Docker.
func TestLikeUbuntu(t *testing.T) {
	c := newInstalledCluster(t, "ubuntu")
	c.initWithWorker(t, "runtime: {name: docker}\n")
	c.followReadme(t, "docker load", part{"confinement", c.isConfined})
}

// TestLikeRocky joins an imitation of a hardened Rocky Linux as a worker.
func TestLikeRocky(t *testing.T) {
	c := newInstalledCluster(t, "rocky")
	c.initWithWorker(t, "")
	c.followReadme(t, importIntoContainerd)
}

const importIntoContainerd = "ctr --namespace k8s.io images import -"

// installedCluster is a cluster whose only worker, named vm, is an installedVM.
type installedCluster struct {
	operator
	// shell has kubectl in its PATH.
	shell operator
	vm    *installedVM
}

func newInstalledCluster(t *testing.T, layout string) installedCluster {
	_, o := newHosts(t, layout, 1)
	must(t, "rm", filepath.Join(o.dir, "cluster.yaml"))
	return installedCluster{operator: o, shell: o.asReader(t), vm: newInstalledVM(t, o, layout)}
}

// initWithWorker writes a cluster file with a local machine as the control plane, because emulation is slow.
func (c installedCluster) initWithWorker(t *testing.T, more string) {
	c.must(t, "init", "m1=admin@"+c.address(t, "m1"), "vm=ops@"+c.vm.address)
	c.writeFile(t, "cluster.yaml", must(t, "cat", filepath.Join(c.dir, "cluster.yaml"))+more)
}

// withSudo runs a command that needs the password of sudo.
func (c installedCluster) withSudo(t *testing.T, args ...string) output {
	t.Helper()
	return c.run(t, append(args, "--sudo-password-command", "echo "+opsPassword)...)
}

// succeeds is like withSudo, but fails the test unless the command succeeds. It logs the output.
func (c installedCluster) succeeds(t *testing.T, args ...string) {
	t.Helper()
	r := c.withSudo(t, args...)
	if r.code != 0 {
		t.Fatalf("kubewright %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	testlog.Print(t, r.stdout+r.stderr)
}

// followReadme creates, uses, reboots and removes the cluster. Nothing prepares the host, and no command gets a second
// try. The extra parts run while the application is served.
func (c installedCluster) followReadme(t *testing.T, loadImage string, extra ...part) {
	c.must(t, "authorize", "--accept-new-host-keys", "--password-command", "echo "+opsPassword)
	asInstalled := c.vm.must(t, hostState)

	c.check(t)
	c.succeeds(t, "apply", "--yes")
	c.succeeds(t, "kubeconfig", "--merge")

	c.vm.loadImage(t, loadImage)
	c.writeFile(t, "served.yaml", servedByVM)
	c.shell.must(t, "-c", "kubectl apply -f served.yaml")
	c.isServed(t)
	for _, p := range extra {
		if !t.Run(p.name, p.run) {
			return
		}
	}

	boot := c.vm.must(t, "cat /proc/sys/kernel/random/boot_id")
	c.succeeds(t, "node", "reboot", "vm", "--yes")
	if c.vm.must(t, "cat /proc/sys/kernel/random/boot_id") == boot {
		t.Error("the host has not rebooted")
	}
	c.isServed(t)
	if swap := c.vm.must(t, "tail -n +2 /proc/swaps"); swap != "" {
		t.Errorf("after the reboot, the host swaps to %s; want no swap", swap)
	}
	c.succeeds(t, "plan", "--detailed-exitcode")

	c.succeeds(t, "reset", "--all", "--yes")
	if got := c.vm.must(t, hostState); got != asInstalled {
		t.Errorf("after reset, the host differs from the installed one:\n%s",
			strings.Join(difference(snapshotOf(asInstalled), snapshotOf(got)), "\n"))
	}
}

// hostState prints the settings of an installed host that apply changes, and that reset must restore.
const hostState = `uname -n
grep -H . /etc/hostname /etc/hosts /etc/fstab
awk 'NR > 1 {print "swap", $2, $3}' /proc/swaps
systemctl --failed --plain --no-legend
systemctl list-unit-files --state=enabled,masked --no-legend | tr -s ' '
ip -o link | awk '{print "link", $2}'
find /etc/kubernetes /opt /usr/local/bin /var/lib/kubelet /var/lib/etcd /var/lib/containerd /var/lib/docker -maxdepth 1
if command -v firewall-cmd; then firewall-cmd --permanent --list-all; fi
true`

// check expects "kubewright check" to pass, except for the latency of this computer's disk.
func (c installedCluster) check(t *testing.T) {
	t.Helper()
	r := c.withSudo(t, "check", "--output", "json")
	var report struct {
		Checks []struct{ Name, Host, Outcome, Reason, Message string }
	}
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil || len(report.Checks) == 0 {
		t.Fatalf("check printed no checks (%v):\n%s%s", err, r.stdout, r.stderr)
	}

	for _, check := range report.Checks {
		switch {
		case check.Outcome == "pass":
		case check.Outcome == "warn" || check.Reason == "SlowDisk":
			testlog.Printf(t, "check: %+v", check)
		default:
			t.Errorf("check reports %+v; want it to pass", check)
		}
	}
}

// servedByVM is an application behind a NodePort. Its probe allows for emulation.
const servedByVM = `apiVersion: apps/v1
kind: Deployment
metadata: {name: served}
spec:
  selector: {matchLabels: {app: served}}
  template:
    metadata: {labels: {app: served}}
    spec:
      containers:
      - name: served
        image: "` + testImage + `"
        args: [serve, "8080"]
        resources: {limits: {memory: 128Mi}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, timeoutSeconds: 10}
---
apiVersion: v1
kind: Service
metadata: {name: served}
spec: {type: NodePort, selector: {app: served}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
`

// isServed waits until the application answers the workstation, and its Pod reaches a Service by name.
func (c installedCluster) isServed(t *testing.T) {
	t.Helper()
	start := time.Now()
	wait(t, "the application", func(context.Context) error {
		page, err := fetchURL(t, "http://"+c.vm.address+":30080/hostname", "")
		if err == nil && !strings.Contains(page, "served-") {
			err = fmt.Errorf("the page is %q; want the name of the Pod", page)
		}
		return err
	})

	wait(t, "a Pod to reach a Service by its name", func(context.Context) error {
		if r := c.shell.run(t, "-c", "kubectl exec deployment/served -- /testserver connect served:80"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	testlog.Printf(t, "%5.1fs  until the application is served", time.Since(start).Seconds())
}

// isConfined checks that Docker applies AppArmor, and the Pod's memory limit in cgroup v2.
func (c installedCluster) isConfined(t *testing.T) {
	got := c.vm.must(t, "cd "+webProcess+" && cat attr/current /sys/fs/cgroup$(cut -d: -f3 cgroup)/memory.max")
	if want := fmt.Sprint("docker-default (enforce)\n", 128<<20); got != want {
		t.Errorf("the Pod's AppArmor profile and memory limit are %q; want %q", got, want)
	}
}

// cutPowerDuringWrites expects the cluster to return by itself, with every write that the API has acknowledged.
func (c installedCluster) cutPowerDuringWrites(t *testing.T) {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(c.home, ".kube", "config"))
	noError(t, err)
	config.QPS = -1
	config.Timeout = time.Minute
	client, err := dynamic.NewForConfig(config)
	noError(t, err)
	configMaps := client.Resource(corev1.SchemeGroupVersion.WithResource("configmaps")).Namespace("default")

	acknowledged := writeUntil(t, configMaps, 200, c.vm.cutPower)
	start := time.Now()
	c.vm.powerOn(t)

	var stored *unstructured.UnstructuredList
	wait(t, "the API", func(ctx context.Context) (err error) {
		stored, err = configMaps.List(ctx, metav1.ListOptions{})
		return err
	})
	testlog.Printf(t, "%5.1fs  from the power cut until the API responds", time.Since(start).Seconds())
	for _, name := range acknowledged {
		if !slices.ContainsFunc(stored.Items, func(o unstructured.Unstructured) bool { return o.GetName() == name }) {
			t.Errorf("the ConfigMap %s was acknowledged, and is lost", name)
		}
	}

	c.isServed(t)
	wait(t, "a healthy cluster", func(context.Context) error {
		if r := c.withSudo(t, "status"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	testlog.Printf(t, "%5.1fs  from the power cut until the cluster is healthy", time.Since(start).Seconds())
}

// writeUntil creates ConfigMaps from several clients. After count of them, it calls interrupt while the clients go on.
// It returns the names of all that the API acknowledged.
func writeUntil(t *testing.T, configMaps dynamic.ResourceInterface, count int, interrupt func()) []string {
	ctx, stop := context.WithTimeout(t.Context(), hangs)
	defer stop()

	created := make(chan string)
	var clients sync.WaitGroup
	for client := range 4 {
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				o := &unstructured.Unstructured{}
				o.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
				o.SetName(fmt.Sprintf("write-%d-%d", client, n))
				if _, err := configMaps.Create(ctx, o, metav1.CreateOptions{}); err == nil {
					created <- o.GetName()
				}
			}
		})
	}
	go func() {
		clients.Wait()
		close(created)
	}()

	var names []string
	for name := range created {
		names = append(names, name)
		if len(names) == count {
			interrupt()
			stop()
		}
	}
	if len(names) < count {
		t.Fatalf("the API acknowledged %d writes within %s; want %d", len(names), hangs, count)
	}
	return names
}
