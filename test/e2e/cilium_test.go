package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// ciliumOnMachines holds the values for local machines. The lists are the chart's, without SYS_MODULE, which machines
// never have, and SYS_RESOURCE, which this computer may lack. As in Cilium's own CI, changed labels take effect at
// once, because the upstream cases wait for only 20 seconds.
const ciliumOnMachines = ciliumWithoutEnvoy + `identityChangeGracePeriod: 0s
extraConfig: {identity-max-jitter: 0s}
securityContext:
  capabilities:
    ciliumAgent: [CHOWN, KILL, NET_ADMIN, NET_RAW, IPC_LOCK, SYS_ADMIN, DAC_OVERRIDE, FOWNER, SETGID, SETUID, SYSLOG]
    cleanCiliumState: [NET_ADMIN, SYS_ADMIN]
`

// ciliumCgroupLinks lists the programs that Cilium has attached to a cgroup.
const ciliumCgroupLinks = "find /sys/fs/bpf/cilium -path '*/links/cgroup/*' -printf '%f\\n'"

// webOnEveryNode serves a page from one Pod per node.
const webOnEveryNode = `apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: quay.io/test/busybox:1
        command: [sh, -c, "mkdir -p /pages && echo hello >/pages/index.html && exec httpd -f -p 8080 -h /pages"]
        securityContext: {runAsUser: 0}
        ports: [{containerPort: 8080, hostPort: 8088}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 8080}]}
`

// fetchBetweenPods fetches the page in every Pod, from every Pod and from the Service.
const fetchBetweenPods = `set -e
pods=$(` + kubectl + `get pods -l app=web -o name)
addresses=$(` + kubectl + `get pods -l app=web -o jsonpath='{.items[*].status.podIP}')
[ $(echo $addresses | wc -w) = $(` + kubectl + `get nodes -o name | wc -l) ]
for pod in $pods; do
  ` + kubectl + `exec $pod -- sh -exc "for to in $addresses web; do timeout 5 wget -qO- http://\$to:8080; done"
done`

// describeCilium prints the agents' state and their last warnings.
const describeCilium = `exec 2>&1
k() { KUBECONFIG=/etc/kubernetes/admin.conf timeout 30 kubectl -n kube-system "$@"; }
for pod in $(k get pods -l k8s-app=cilium -o name); do
  echo "--- $pod"
  k exec $pod -- sh -c 'cilium-dbg status; cilium-dbg endpoint list'
  for previous in true false; do
    k logs $pod --previous=$previous | grep -v level=info | tail -n 30 | cut -c -1500
  done
done`

// ciliumCluster is a cluster of local machines whose network comes from Cilium's chart.
type ciliumCluster struct {
	operator
	// original is the cluster file with m1 and m2.
	original string
}

// TestCilium creates a cluster on Cilium's own chart from an exported file, and operates it. It keeps kube-proxy,
// because the machines share this computer's kernel.
func TestCilium(t *testing.T) {
	globalSysctls := func() string { // the agent tries to write these
		return run(t, "sysctl", "net.core.bpf_jit_enable", "kernel.unprivileged_bpf_disabled",
			"kernel.timer_migration").stdout
	}

	before := globalSysctls()
	f := newFixture(t, "cilium")
	f.machines(t, "up", "--count", "3")
	c := prepareCiliumSite(t, newOperator(t, f, ""))
	defer func() {
		if after := globalSysctls(); after != before {
			t.Errorf("this computer's sysctls changed from\n%sto\n%s", before, after)
		}
		if t.Failed() {
			testlog.Print(t, c.try(t, "m1", describeCilium).Stdout)
		}
	}()
	if !c.runParts(t, part{"create", c.create}) && c.try(t, "m1", fetchBetweenPods).ExitCode != 0 {
		return
	}

	c.runParts(t, part{"policy", c.enforcePolicy}, part{"dropped entry", c.dropEntry},
		part{"wrong value", c.breakAndRepair}, part{"new worker", c.addWorker}, part{"reboot", c.rebootWorker},
		part{"upstream", c.runPolicyCases})
}

// prepareCiliumSite writes the cluster file with init. It then switches to a store that holds only what an exported
// file contained, and stops the server that the chart and images came from.
func prepareCiliumSite(t *testing.T, o operator) ciliumCluster {
	t.Helper()
	upstream := newOrigin(t)
	defer upstream.Close()
	upstream.publishImage(t, "library/busybox", "test/busybox:1")
	file := upstream.publishCilium(t, o.must(t, "init", "-", "--network", "cilium", "--name", "e2e", "--user", "admin",
		"m1="+o.address(t, "m1"), "m2="+o.address(t, "m2"))) +
		withoutAddons + "manifests:\n- {name: web, path: web.yaml, namespace: default}\n"
	file = strings.Replace(file, "timeout: 10m", "timeout: 5m", 1)
	o.writeFile(t, "cluster.yaml", file)
	o.writeFile(t, "cilium.yaml", ciliumOnMachines)
	o.writeFile(t, "web.yaml", webOnEveryNode)

	usePrivateStore(t)
	o.must(t, "bundle", "collect", "--mirror", "quay.io="+upstream.URL)
	o.must(t, "bundle", "export", "--out", "site.tar.zst")
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	o.must(t, "bundle", "import", "site.tar.zst")
	return ciliumCluster{o, file}
}

// applyAndCheck applies the cluster file once, after which all nodes and CoreDNS must be ready.
func (c ciliumCluster) applyAndCheck(t *testing.T) {
	t.Helper()
	testlog.Print(t, "\n"+c.must(t, "apply", "--yes"))
	c.kube(t, "wait --for=condition=Ready nodes --all --timeout=5s")
	c.kube(t, "-n kube-system rollout status deployment/coredns --timeout=5s")
	c.succeedsSoon(t, "m1", fetchBetweenPods)
	c.nothing(t, "after apply")
}

func (c ciliumCluster) create(t *testing.T) {
	c.applyAndCheck(t)
	c.statusSays(t, "e2e is healthy")
	mentions(t, c.kube(t, "get ciliumendpoints -o wide"), "web-", "10.244.")
	c.succeedsSoon(t, "m1", "exec 3<>/dev/tcp/"+c.address(t, "m2")+
		`/8088 && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && grep hello <&3`)
	if links := c.on(t, "m2", ciliumCgroupLinks); links != "" {
		t.Errorf("Cilium attached programs to the machine's cgroup: %s", links)
	}
}

func (c ciliumCluster) enforcePolicy(t *testing.T) {
	c.kube(t, `create -f - <<END
{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"},
 "spec": {"podSelector": {}, "policyTypes": ["Ingress"]}}
END`)
	c.succeedsSoon(t, "m1", kubectl+"exec daemonset/web -- sh -c '! timeout 5 wget -qO- http://web:8080'")
	c.kube(t, "delete networkpolicy deny")
	c.succeedsSoon(t, "m1", fetchBetweenPods)
}

func (c ciliumCluster) dropEntry(t *testing.T) {
	defer c.writeFile(t, "cluster.yaml", c.original)
	head, rest, _ := strings.Cut(c.original, "\ncharts:\n")
	_, tail, _ := strings.Cut(rest, "\n\n")
	c.writeFile(t, "cluster.yaml", head+"\n"+tail)
	r := c.run(t, "apply", "--yes")
	if mentions(t, r.stdout+r.stderr, "drops chart kube-system/cilium"); r.code == 0 {
		t.Error("apply accepts a cluster file without the network's chart")
	}
	c.kube(t, "-n kube-system get daemonset cilium")
}

// breakAndRepair sets a value with which the agents stay ready, but drop all traffic that no policy allows.
func (c ciliumCluster) breakAndRepair(t *testing.T) {
	c.writeFile(t, "cilium.yaml", ciliumOnMachines+"policyEnforcementMode: always\n")
	r := c.run(t, "apply", "--yes")
	c.writeFile(t, "cilium.yaml", ciliumOnMachines)
	testlog.Print(t, "\n"+r.stdout+r.stderr)
	if r.code != 1 {
		t.Errorf("apply with the wrong value exits with %d, want 1", r.code)
	}
	if c.try(t, "m1", fetchBetweenPods).ExitCode == 0 {
		t.Error("the wrong value did not break the network")
	}

	// New CoreDNS Pods cannot reach the API server, so they stay unready until the repair.
	c.kube(t, "-n kube-system delete pods -l k8s-app=kube-dns --wait=false")
	c.applyAndCheck(t)
}

func (c ciliumCluster) addWorker(t *testing.T) {
	c.writeFile(t, "cluster.yaml", strings.Replace(c.original, "\nnetwork:",
		"\n- {name: m3, address: "+c.address(t, "m3")+", roles: [worker]}\nnetwork:", 1))
	c.applyAndCheck(t)
	c.kube(t, "get ciliumnode m3")
}

func (c ciliumCluster) rebootWorker(t *testing.T) {
	const bootID = "cat /proc/sys/kernel/random/boot_id"
	before := c.on(t, "m2", bootID)
	c.must(t, "node", "reboot", "m2", "--yes", "--timeout", "5m")
	if c.on(t, "m2", bootID) == before {
		t.Error("m2 did not reboot")
	}
	c.succeedsSoon(t, "m1", fetchBetweenPods)
	c.statusSays(t, "e2e is healthy")
	c.nothing(t, "after the reboot")
}

func (c ciliumCluster) runPolicyCases(t *testing.T) {
	c.kube(t, "get node m3")
	bin := buildUpstream(t)
	cases := slices.DeleteFunc(upstreamCases(t, must(t, filepath.Join(bin, "upstream"), "-list-tests")),
		func(name string) bool { return !strings.Contains(name, "Netpol ") })
	reasons := knownFailures(t, "Known Cilium failures", cases)
	c.installUpstream(t, bin)
	// Cilium loads BPF programs for each Pod, so fewer cases fit on the CPUs.
	c.runUpstreamCases(t, cases, reasons, upstreamAtOnce/2, "-ginkgo.timeout=8m")
}

// TestVirtualCilium replaces kube-proxy with Cilium, which then attaches programs to the root cgroup. Its only node is
// therefore a virtual machine; the control plane is a local machine without a Node.
func TestVirtualCilium(t *testing.T) {
	f, o := newHosts(t, "vmcilium", 1)
	vm := o.virtualMachine(t)
	serveTime(t, f.network(), vm.gateway, time.Now)
	file := o.file(t, `- {name: vm, ssh: {user: root}, address: `+vm.address+`, roles: [worker]}
controlPlane: {standalone: true}
timeSync: {servers: [`+vm.gateway+`]}
network: {plugin: none}
kubeProxy: {disabled: true}
`+withoutAddons)
	parsed, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	noError(t, err)
	section, err := draft.Cilium.Section(parsed)
	noError(t, err)
	upstream := newOrigin(t)

	// Under emulation, clang takes minutes for each BPF program.
	file += strings.Replace(section, "timeout: 10m", "timeout: 25m", 1)
	o.writeFile(t, "cluster.yaml", upstream.publishCilium(t, file, lastingClangLayer(t)))
	o.writeFile(t, "cilium.yaml", ciliumWithoutEnvoy+`nodeSelector: {kubernetes.io/hostname: vm}
hubble: {enabled: false}
startupProbe: {failureThreshold: 750}
extraArgs: [--hive-start-timeout=25m]
`)
	usePrivateStore(t)
	o.must(t, "bundle", "collect", "--mirror", "quay.io="+upstream.URL)
	if !o.runParts(t, part{"create", o.applyWithVM}) {
		testlog.Print(t, o.try(t, "m1", describeCilium).Stdout)
		o.kube(t, "-n kube-system rollout status daemonset/cilium --timeout=5s")
	}

	vm.must(t, "ctr --namespace k8s.io images import /work-in/testserver.tar")
	o.on(t, "m1", kubectl+"apply -f - <<'END'\n"+confinedWorkload+"END")
	vm.waitForWeb(t)
	mentions(t, vm.must(t, ciliumCgroupLinks), "cil_sock4_connect")
	if got := o.kube(t, "get daemonsets -A -o name"); got != "daemonset.apps/cilium" {
		t.Errorf("the DaemonSets are %q, want only Cilium's", got)
	}
	o.planEmpty(t)
}
